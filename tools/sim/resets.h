/* Checks which members get the reset "dropped" (docs/http-api.md), if the scenario expects it.
 *
 * A member's side consists of the running members that it can exchange messages with.
 *
 *   false    A member whose side has always been a majority gets no such reset.
 *   missing  If a member is declared failed from outside a side without a majority, and the instance
 *            that did so later lists it as alive again, it gets a reset. Reaping erases evidence,
 *            so after that this holds only if the peer's side is the majority, and the sides meet
 *            before another member starts or a new partition begins. Nor does it hold if the member's
 *            side becomes the majority while that peer is still unreachable.
 *
 * A reset is allowed, but not required, where a member cannot know that it was in the majority:
 *
 * - Its side is a majority only without the members that crashed just before or during the outage,
 *   or only since a paused member has resumed.
 * - Half of the members had crashed, and one of them restarts.
 * - An outage ended before the member had declared all unreachable members failed.
 * - A new outage began while the previous one was still healing, or packet loss made a probe fail
 *   in that time, which looks the same.
 * - A member that had left was running again on the other side, and so was never missed.
 * - TCP delivers a state from before the member's previous reset, which may repeat that reset.
 * - Packet loss alone has made a peer declare it failed.
 * - It has restarted, or its clock has jumped.
 * - Links were degraded or blocked in one direction, or a process was slow or stalled.
 *
 * That lasts until the network is healthy, all views agree, and dead members have been forgotten. */
#ifndef SIM_RESETS_H
#define SIM_RESETS_H

#include "serf.h"

struct simulation;

struct resets *resets_new(uint32_t member_count);
void resets_free(struct resets *resets);

/* The other functions do nothing unless the scenario expects this check. */

/* Notes that a member's process has started. Call it after checker_started. */
void resets_started(struct simulation *simulation, uint32_t member);

/* Allows a member to get resets until the cluster has recovered. */
void resets_allow(struct simulation *simulation, uint32_t member);

/* Works out the sides again. Call it after a process or link has changed. */
void resets_network_changed(struct simulation *simulation);

/* Call it before any member reads data from a stream. */
void resets_stream_data(struct simulation *simulation, uint64_t sent_at);

void resets_member_event(struct simulation *simulation, uint32_t viewer,
                         enum member_event_type type, uint32_t subject);

/* Looks for a new reset. Call it after every call into the member's core. */
void resets_check(struct simulation *simulation, uint32_t member);

/* Reports the resets that are missing at the end of a run. */
void resets_finish(struct simulation *simulation);

#endif
