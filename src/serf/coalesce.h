/* Delivers member events to the application, coalesced (Serf specification, 4.4).
 *
 * Events are held until none has occurred for quiescent_period, or for coalesce_period at most, and
 * then delivered as one batch per type. Only the latest event of each member is kept, and it is
 * dropped if it repeats the last one delivered. So a member that fails and recovers within the
 * period produces no event.
 *
 * There are two differences from HashiCorp Serf. An update is delivered only once. And a change of
 * tags or address neither hides a join nor gets lost: a new member that changes produces a join and
 * an update, and a member that flaps and comes back changed produces an update. */
#ifndef SERF_COALESCE_H
#define SERF_COALESCE_H

#include "number_map.h"
#include "snapshot.h"
#include "timer_heap.h"

struct atom;
struct serf;

struct member_coalescer {
    struct pending_event *pending; /* owned; in order of arrival */
    uint32_t count;
    struct number_map by_member; /* member -> 1 + its index in `pending` */
    struct timer quantum;        /* fires coalesce_period after the first pending event */
    struct timer quiescent;      /* fires quiescent_period after the latest one */
    /* Owned. The previous instance's departures, whose members are not in the table. */
    struct snapshot_departure *restored;
    size_t restored_count;
};

/* Queues an event about a member, with its current status and the given identity, which is
 * borrowed. The event is delivered immediately if coalescing is off or memory ran out. */
void coalesce_member_event(struct serf *serf, uint32_t member, struct atom *identity,
                           enum member_event_type type);

/* Delivers all pending events. When out of memory, it tries again after quiescent_period. */
void coalesce_flush(struct serf *serf);

/* Appends the pending leave and failure events as snapshot lines. */
void coalesce_write_pending(const struct serf *serf, struct buffer *out);

/* Delivers the leave and failure events that were pending when the previous instance stopped. */
void coalesce_deliver_restored(struct serf *serf, const struct snapshot *restored);

void coalesce_fini(struct serf *serf);

#endif
