/* User events (Serf specification, section 4): sending, deduplication, coalescing and delivery.
 *
 * A new event is remembered in a ring indexed by Lamport time, so that it is delivered once however
 * many copies arrive. Push/pull carries the contents of that ring, which is how a member recovers
 * events that it missed. Events that predate this member are filtered by the cutoff in
 * event_cutoff.h. */
#ifndef SERF_USER_EVENTS_H
#define SERF_USER_EVENTS_H

#include "lamport.h"
#include "serf_message.h"
#include "snapshot.h"
#include "timer_heap.h"

struct command;

enum { EVENT_RING_BYTES_MAX = 4194304 };

/* The events of the last config.event_buffer Lamport times. */
struct event_ring {
    struct ring_slot *slots; /* owned; allocated for the first event */
    size_t bytes;            /* the total size of the events */
    uint64_t floor;          /* earlier times were evicted, and count as too old */
    /* The event clock at the last two queue checks. Push/pull in a cluster without legacy peers
     * includes every event from `recent` on. */
    uint64_t recent, latest;
};

/* Coalescible events, held until none has arrived for user_quiescent_period, or for
 * user_coalesce_period at most. Only the newest event of each name is delivered. */
struct held_events {
    struct held_event *events; /* owned */
    uint32_t count;
    struct timer quantum, quiescent;
    /* The events that the previous instance still held when it stopped (owned). They bypass the
     * cutoff when a peer sends them again. */
    struct snapshot_event *undelivered;
    uint32_t undelivered_count;
};

/* A range of Lamport times in which an event is missing. Every event takes the next time, so a
 * skipped time reveals a lost event. If it does not arrive late, a push/pull is requested early. */
struct event_gap {
    struct timer timer;
    uint64_t from, to;  /* `to` is excluded */
    uint32_t exchanges; /* push/pulls requested for this gap */
    uint64_t exchanged; /* when the last one was requested; 0 if never */
};

/* Implements serf_user_event. If `command` is not NULL and some members depend on gossip, the
 * command is made to wait for that broadcast. */
bool user_event_send(struct serf *serf, struct span name, struct span payload, bool coalesce,
                     struct command *command, struct buffer *error);

/* Accepts a local or remote event, and delivers or holds it. Returns true if it is new and should
 * be rebroadcast. */
bool handle_user_event(struct serf *serf, const struct user_event_message *event);

/* Appends the recent events as the "Events" field of a push/pull state. */
void write_event_ring(const struct serf *serf, struct buffer *out);
void event_ring_fini(struct serf *serf);

/* Requests a push/pull if the gap is still open. */
void gap_timer(struct serf *serf);

/* Delivers all held events. */
void events_flush(struct serf *serf);

/* Append the held events, or those of the previous instance, as snapshot lines. */
void write_events_held(const struct serf *serf, struct buffer *out);
void write_events_undelivered(const struct serf *serf, struct buffer *out);

/* Copies the snapshot's list of undelivered events. Returns false when out of memory. */
bool events_restore_undelivered(struct serf *serf, const struct snapshot *restored);
void events_held_fini(struct serf *serf);

/* Returns EVENT_RESULT_ABSENT, _RUNNING or _SKIPPED, for an event without a recorded result. */
enum event_result user_event_progress(const struct serf *serf, struct event_id id);

#endif
