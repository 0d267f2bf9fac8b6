/* Displays advisories: unreachable members, misplaced listeners, settings that await a restart, jobs
 * and deployed versions. They never affect an exit status. */
#ifndef CLI_STATUS_ADVISORIES_H
#define CLI_STATUS_ADVISORIES_H

#include "deploy_stamp.h"
#include "styled_text.h"

#include <jansson.h>

#define HOLD_DOWN_FIX                                                                              \
    "A held-down machine answers again, but has dropped out repeatedly. Check its link for "       \
    "packet loss."
#define EXPIRING_CERTIFICATE_FIX "Renew it, and run `systemctl reload 'serf-proxy@*'` there."
#define MISPLACED_LISTENER_FIX                                                                     \
    "Make the service listen on its published address, unless NAT forwards that port."
#define MIXED_VERSIONS_FIX "To bring all instances to one version, run: serf deploy SERVICE VERSION"
#define OUTDATED_FIX                                                                               \
    "To update the instances that missed a deploy, run `" CATCH_UP_COMMAND " SERVICE`. "           \
    "If a machine should have caught up at boot, read `journalctl -u serf-catch-up@SERVICE` "      \
    "there."
#define FULL_TAGS_FIX                                                                              \
    "A member's tags have no space for all its versions and their stamps. Use shorter versions, "  \
    "move services to another machine, or replace HashiCorp Serf with cserf."

/* Given the array "unreachable" of a report, or NULL, returns the seconds for which a member stays
 * held down. Returns 0 if it is not. */
uint32_t status_held_down_seconds(const json_t *unreachable, struct span member);

/* Writes "listens on ADDRESS, but is published at ADDRESS" for an entry of "misplaced_listeners". */
void status_write_listener(const json_t *listener, struct styled_text *text);

/* Writes "FILE expires at TIME" for an entry of "expiring_certificates". */
void status_write_certificate(const json_t *certificate, struct styled_text *text);

/* Writes the advisories in the result of status_all_fetch, each once, with the members that report
 * it. Returns whether there are any. */
bool status_all_write_advisories(json_t *members, struct styled_text *text);

#endif
