/* An advisory is something that the status must mention, but that is no reason for an alert, because
 * it normally ends by itself or may be intended (docs/monitoring.md). Unlike a finding, it has no
 * metric, no entry in the history and no effect on an exit status. */
#ifndef DIAGNOSIS_ADVISORIES_H
#define DIAGNOSIS_ADVISORIES_H

#include "diagnose_input.h"

/* Adds the arrays of the advisories, such as "unreachable" and "outdated" (docs/protocol/agent.md), to
 * the open object, each only if it has entries. `now` is on the loop_now clock. Returns the number
 * of entries that are left out to keep the output buffer within `size_max` bytes. */
size_t advisories_write_json(const struct serf *serf, const struct local_health *local,
                             const struct service_census *census, uint64_t now, size_t size_max,
                             struct json_writer *json);

#endif
