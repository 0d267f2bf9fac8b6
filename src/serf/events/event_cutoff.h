/* Decides whether a user event is old, which means that it is not delivered here.
 *
 * An event is old if it was sent before this member joined the cluster in which it was sent. Its
 * Lamport time cannot tell: members that have been apart use the same times for different events.
 * So every holder tracks an event's age and sends it along, which needs no shared clock. The
 * receiver compares it with its own time of joining, which the snapshot keeps across restarts and
 * leaves. How and through whom the event arrives makes no difference.
 *
 * A member can join more than one cluster in its life. It is in a new one when a push/pull state
 * has another cluster id and lists no member that it knows. The event clock in that state then
 * bounds the events that had been sent there. The same bound stands in for the age of events that
 * come from HashiCorp Serf agents, whose states have no ages. */
#ifndef SERF_EVENT_CUTOFF_H
#define SERF_EVENT_CUTOFF_H

#include "event_window.h"
#include "serf_message.h"
#include "snapshot.h"

struct serf;

/* A cluster id is the start time of its oldest founder, followed by random bits. The lowest id wins
 * in every push/pull, so a cluster keeps its id when newcomers arrive that have met each other first.
 * This bit is set in the id that a member proposes until it has met another. */
#define CLUSTER_ID_PROPOSED (UINT64_C(1) << 63)

/* Times are on the core's clock, and INT64_MIN if they predate every event. */
struct event_cutoff {
    uint64_t cluster; /* the id of the cluster; not 0 */
    bool joined;      /* this member, or a previous instance, has met another */
    int64_t joined_at;

    /* When this member last met a cluster that was new to it, and that cluster's event clock. */
    int64_t met_at;
    uint64_t met_ltime;

    uint64_t unsettled_until; /* see is_new_cluster */
    bool found_known_peer;    /* a peer from the snapshot has appeared since the last state */
};

/* Starts as a newcomer, with a proposed cluster id that is derived from the member's seed. */
void event_cutoff_init(struct serf *serf, const uint8_t *seed);

/* Continues the membership of the previous instance, if the snapshot is this member's own and is
 * recent enough. */
void event_cutoff_restore(struct serf *serf, const struct snapshot *restored);

/* Returns what the snapshot must keep of a member that has joined. */
struct snapshot_membership event_cutoff_membership(const struct serf *serf);

/* Updates the cutoff for a state from another member, before anything else in it is merged. `reply`
 * is set if this member started the push/pull. `summary` is zero if the state has none. */
void event_cutoff_meet(struct serf *serf, const struct serf_push_pull *state,
                       const struct event_summary *summary, bool reply);

/* Returns whether a join in progress has asked for old events too. */
bool event_cutoff_is_lifted(const struct serf *serf);

/* Returns whether an event that did not come straight from its sender's broadcast is old. */
bool event_is_old(const struct serf *serf, const struct user_event *event);

#endif
