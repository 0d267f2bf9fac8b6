/* Decides which handler runs next, and on which event. It starts no scripts and reads no clock.
 *
 * Each handler has its own queue and handles one event at a time. Among the idle handlers, the one
 * with the oldest event goes next, and ties go by configuration order. With a concurrency of 1,
 * that is the order of HashiCorp Serf.
 *
 * Queues are bounded. A full queue first merges its membership events, once enough of them have
 * accumulated. It then drops expired queries, the oldest user events and the oldest queries, in
 * that order. Membership changes are never dropped, because once merged they take no more space
 * than the member table. */
#ifndef AGENT_HANDLER_QUEUE_H
#define AGENT_HANDLER_QUEUE_H

#include "handler_event.h"
#include "handler_spec.h"

enum {
    HANDLER_QUEUE_EVENTS_MAX = 4096, /* both limits are per handler */
    HANDLER_QUEUE_BYTES_MAX = 16 * 1024 * 1024,
    MEMBER_EVENT_TYPES = MEMBER_EVENT_REAP + 1,
    FOLDED_EVENTS_MAX = 2 * MEMBER_EVENT_TYPES, /* the most events that a merge produces */
};

struct handler_queue;
struct handler;

/* Totals since the queue was created. */
struct handler_queue_counts {
    uint64_t dropped_user_events;
    uint64_t dropped_queries; /* dropped before their deadline */
    uint64_t late_queries;    /* not run because their deadline had passed */
    uint64_t lost;            /* lost because memory ran out */
    uint64_t coalesced;       /* how often membership events were merged */
};

/* Returns NULL if memory runs out. */
struct handler_queue *handler_queue_new(void);
void handler_queue_free(struct handler_queue *queue);

/* Replaces the handlers. Events that no handler has started on go to the new handlers. An event
 * that one has started on still goes to the remaining old handlers. A handler whose definition is
 * unchanged never runs twice at once. Returns false and changes nothing if a definition is invalid
 * or memory runs out. */
bool handler_queue_set(struct handler_queue *queue, const struct text_list *texts,
                       struct buffer *error);

/* Queues the event for every handler that matches it, and takes over the reference. NULL, from a
 * failed allocation, is counted as lost. */
void handler_queue_push(struct handler_queue *queue, struct handler_event *event, uint64_t now);

struct handler_run {
    struct handler *handler;     /* valid until handler_queue_finished */
    const char *script;          /* valid until handler_queue_finished */
    struct handler_event *event; /* the caller receives a reference */
    bool is_first;               /* no other handler has started on the event */
};

/* Returns the next run, or false if none can start. Its handler counts as running until
 * handler_queue_finished. */
bool handler_queue_next(struct handler_queue *queue, uint64_t now, struct handler_run *run);
void handler_queue_finished(struct handler_queue *queue, struct handler *handler);

/* Undoes handler_queue_next for a run that could not be started, and takes its reference back. No
 * event may have been pushed in between. */
void handler_queue_put_back(const struct handler_run *run);

/* Makes handler_queue_empty ignore this handler, whose script will not exit in time. */
void handler_queue_give_up(struct handler *handler);

/* Removes the events that no handler has started on. Returns them oldest first, each once and with
 * a reference, in an array of `*count` that the caller frees. Returns NULL if memory runs out. */
struct handler_event **handler_queue_take_unstarted(struct handler_queue *queue, size_t *count);

/* Returns whether no events are queued, ignoring the handlers that were given up. */
bool handler_queue_empty(const struct handler_queue *queue);
struct handler_queue_counts handler_queue_counts(const struct handler_queue *queue);
/* Return the number of queued runs, and of those that are for user events. */
size_t handler_queue_waiting(const struct handler_queue *queue);
size_t handler_queue_waiting_user_events(const struct handler_queue *queue);

/* Returns the most specific interest that a current handler has in the event. */
enum event_interest handler_queue_interest(const struct handler_queue *queue,
                                           const struct event_key *event);

/* Returns whether the event is a rollout's turn, and the handler's result counts for it. */
bool handler_decides(const struct handler *handler, const struct handler_event *event);

/* Implements event_handlers_describe. */
void handler_queue_describe(const struct handler_queue *queue, struct buffer *out);

#endif
