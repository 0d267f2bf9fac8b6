/* Coalescing of user events (Serf specification, 4.4).
 *
 * Coalescible events are held until none has arrived for user_quiescent_period, or for
 * user_coalesce_period at most. Of the events with one name, only those with the newest Lamport
 * time are then delivered. */
#ifndef SERF_HELD_EVENTS_H
#define SERF_HELD_EVENTS_H

#include "event_window.h"
#include "timer_heap.h"

struct serf;

enum { HELD_EVENTS_MAX = 4096 };

struct held_events {
    struct held_event *events; /* owned; in order of arrival */
    uint32_t count;
    struct timer quantum, quiescent;
};

/* Holds an event that is due. Returns false if it must be delivered now instead: it is not
 * coalescible, coalescing is off, or memory ran out. */
bool held_events_add(struct serf *serf, const struct user_event *event);

/* Delivers all held events. */
void events_flush(struct serf *serf);

void held_events_fini(struct serf *serf);

#endif
