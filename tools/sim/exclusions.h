/* Checks the promises of failover_time (src/swim/detection/reachability.h) in every scenario that sets it. A
 * member "excludes" another while it lists it as unreachable.
 *
 *   justified  A member excludes only a machine that is off, has moved, or is cut off from that very
 *              member. A paused, starved, crashed or restarting process is no reason, and neither
 *              is distance or another member's broken link. Packet loss or jitter is one only if
 *              it has hit every attempt: the network must just have lost or delayed five packets
 *              between the two, or two if only the kernel could answer.
 *   required   If machines of a calm cluster lose power, or it is partitioned, every member with
 *              the setting excludes those that it cannot reach: within failover_time and a few
 *              round trips for one machine, and a probe timeout later for each further one. Exempt
 *              are a member that has lost all of its peers, and one whose three alerts may have
 *              been lost. A failure ends an exclusion, so the time starts over for a member that
 *              gets a refutation through a one-way block.
 *   hold-down  An exclusion that recurs lasts at least the shortest hold-down.
 *   temporary  An exclusion ends soon after its cause, or after the longest hold-down if it
 *              recurred.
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

/* Notes a datagram, or a packet of a TCP handshake. Its `delay` is TIME_NEVER if it is lost. */
void exclusions_packet(struct simulation *simulation, uint32_t from, uint32_t to, uint64_t delay);

/* Adds the object "exclusions" to a run's result. Each member's verdict counts separately. */
void exclusions_record(const struct simulation *simulation, json_t *result);

#endif
