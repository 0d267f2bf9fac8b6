/* Decides which user events are too old for this member to deliver.
 *
 * A push/pull state lists recent events, and some of them may predate this member. The rules are:
 *
 * - A new member delivers no event that was sent before it joined, unless the join asks for replay.
 * - A member that was away delivers what it missed, however it comes back.
 * - A member that joins another cluster delivers no event that was sent there before.
 *
 * A state comes from another cluster if this member has met none of the members in it. It has met a
 * member if it knows the Lamport time of that member's last join. That time comes from the member
 * itself or with the state of a cluster that it is in. An alive message does not count, because it
 * spreads a name before any push/pull has said how many events there have been.
 *
 * Members that start together next to an existing cluster may meet each other first. So while a new
 * member is settling in, it also skips the events of any state that lists members it has not met;
 * events that are broadcast meanwhile are new, and are delivered. It has settled one push/pull
 * interval after its first meeting, by when it has met every member that was there. */
#ifndef SERF_EVENT_CUTOFF_H
#define SERF_EVENT_CUTOFF_H

#include "serf_message.h"

struct serf;

struct event_cutoff {
    uint64_t min_ltime;           /* earlier events are dropped, however they arrive */
    uint64_t push_pull_min_ltime; /* earlier events are dropped if they arrive in a state */
    uint64_t settled_at;          /* UINT64_MAX until this member has met another */
    bool was_in_cluster;          /* see serf_was_in_cluster */
    /* This member has restarted and believes that it is returning to its cluster, so it wants the
     * events that it missed. */
    bool returning;
};

/* Raises the cutoff if the events of a state predate this member. Call it before anything else in
 * the state is merged. `stream` is the stream that the state arrived on. */
void event_cutoff_before_merge(struct serf *serf, uint32_t stream,
                               const struct serf_push_pull *state);

/* Starts the settling period at the first state that introduces another member. */
void event_cutoff_after_merge(struct serf *serf);

/* Notes that a member has departed. If that leaves a settled member alone, later joins replay. */
void event_cutoff_member_departed(struct serf *serf);

#endif
