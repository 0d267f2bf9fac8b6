/* The events that wait for one handler, in order of arrival.
 *
 * A full queue drops its oldest user event, its oldest query or its expired queries, and under
 * overload it does so for every event that arrives. To make that cheap, each kind of event has its
 * own list, and the deadlines of queries are in a heap. No operation on a single event depends on
 * the length of the queue, apart from the heap's O(log n). */
#ifndef AGENT_PENDING_EVENTS_H
#define AGENT_PENDING_EVENTS_H

#include "handler_event.h"
#include "timer_heap.h"

struct pending_event {
    struct pending_event *next, *previous; /* within its list */
    struct handler_event *event;           /* holds a reference */
    uint64_t order;                        /* of arrival, across all lists */
    size_t size;                           /* what the event added to `bytes` */
    struct timer deadline;                 /* armed if the event is a query */
};

struct pending_list {
    struct pending_event *first, *last;
    size_t count;
};

/* A zeroed struct is an empty queue. Callers may read `lists`, `count` and `bytes`. */
struct pending_events {
    struct pending_list lists[EVENT_QUERY + 1]; /* by enum event_subject */
    size_t count;
    size_t bytes; /* the sum of handler_event_size */
    struct timer_heap deadlines;
    uint64_t next_order;
    struct pending_event *taken; /* the entry last taken, kept so that putting back cannot fail */
};

/* Releases all events. */
void pending_events_fini(struct pending_events *pending);

/* Appends the event and takes a new reference to it. Returns false if memory runs out. */
bool pending_events_append(struct pending_events *pending, struct handler_event *event);

/* Returns the oldest event without removing it. The queue must not be empty. */
const struct handler_event *pending_events_first(const struct pending_events *pending);

/* Removes the oldest event and passes its reference to the caller. The queue must not be empty. */
struct handler_event *pending_events_take(struct pending_events *pending);

/* Undoes the last pending_events_take, and takes the reference back. Nothing may have been appended
 * in between. */
void pending_events_put_back(struct pending_events *pending, struct handler_event *event);

/* Drops the oldest event of this kind. Returns false if there is none. */
bool pending_events_drop_oldest(struct pending_events *pending, enum event_subject subject);

/* Drops the queries whose deadline is `now` or earlier, and returns how many there were. */
size_t pending_events_drop_expired(struct pending_events *pending, uint64_t now);

/* Drops the events that no handler has started on. */
void pending_events_drop_unstarted(struct pending_events *pending);

#endif
