/* Checks the promises of failover_time (src/swim/reachability.h) in every scenario that sets it. A
 * member "excludes" another while it lists it as unreachable.
 *
 *   justified  A member excludes only a machine that is off, has moved, or is cut off from that very
 *              member. A paused, starved, crashed or restarting process is no reason, and neither
 *              is distance or another member's broken link. Across a link with packet loss or
 *              heavy jitter, a false exclusion is a matter of chance, and is only counted.
 *   hold-down  An exclusion that recurs lasts at least the shortest hold-down.
 *   temporary  No exclusion outlasts its cause by much more than the longest hold-down.
 *   opt-in     A member without the setting excludes no other.
 *
 * All functions but the first do nothing if simulation->exclusions is NULL. */
#ifndef SIM_EXCLUSIONS_H
#define SIM_EXCLUSIONS_H

#include "simulation.h"

#include <jansson.h>

struct exclusions *exclusions_new(uint32_t member_count);
void exclusions_free(struct exclusions *exclusions);

/* Call these after a change of links or processes, after each call into a member's core, and at the
 * end of the run. */
void exclusions_network_changed(struct simulation *simulation);
void exclusions_check(struct simulation *simulation, const struct machine *machine);
void exclusions_finish(struct simulation *simulation);

/* Adds the object "exclusions" to a run's result. Each member's verdict counts separately. */
void exclusions_record(const struct simulation *simulation, json_t *result);

#endif
