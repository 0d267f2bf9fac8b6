/* The warning that a catch-up would install a version which the service no longer runs.
 *
 * A deploy that reaches the healthy instances without being complete leaves the earlier mark in place
 * (deploy_stamp.h). After a bad release, that is what new machines need. After an interrupted rollback,
 * it gives them the withdrawn release. Only the operator can tell the two apart, so `serf deploy`,
 * `serf status` and the web UI all give this warning. */
#ifndef MODEL_CATCH_UP_WARNING_H
#define MODEL_CATCH_UP_WARNING_H

#include "buffer.h"
#include "installed_release.h"

enum { CATCH_UP_WARNING_SIZE_MAX = 512 };

struct observed_instance {
    struct installed_release release; /* its mark may lack a version */
    enum health_state state;
    bool alive; /* its member is */
};

/* Returns a release from the values in a member's tags. Either version may be empty. */
struct installed_release observed_release(uint64_t stamp, struct span version, uint64_t mark,
                                          struct span mark_version);

/* Takes all instances of a service, and appends a sentence that names the version of a catch-up, and
 * the deploy that changes it. Returns false if there is nothing to warn about, or memory runs out.
 *
 * Instances that have only missed the last complete deploy cause no warning, and nor does an outage
 * of instances that have its version. */
bool catch_up_warning_append(struct buffer *out, struct span service,
                             const struct observed_instance *instances, size_t count);

#endif
