/* Coalescing of user events (Serf specification, 4.4).
 *
 * Coalescible events are held until none has arrived for user_quiescent_period, or for
 * user_coalesce_period at most. Of the events with one name, only the newest
 * (send_times.h) is then delivered. */
#ifndef SERF_EVENT_COALESCING_H
#define SERF_EVENT_COALESCING_H

#include "event_message.h"
#include "timer_heap.h"

struct serf;

enum { COALESCED_EVENTS_MAX = 4096 };

struct event_coalescer {
    struct held_event *events; /* owned; in order of arrival */
    uint32_t count;
    struct timer quantum, quiescent;
};

/* Holds an event that is due. Returns false if it must be delivered now instead: it is not
 * coalescible, coalescing is off, or memory ran out. */
bool event_coalescing_add(struct serf *serf, const struct user_event *event);

/* Delivers the held events, except those that a fetch in progress may still supersede. */
void event_coalescing_timer(struct serf *serf);

/* Delivers all held events. */
void event_coalescing_flush(struct serf *serf);

void event_coalescing_fini(struct serf *serf);

#endif
