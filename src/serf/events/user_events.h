/* User events (Serf specification, section 4): accepting, delivering and sending them.
 *
 * Every event takes the same path, whether it is local, broadcast or part of a push/pull:
 *
 * 1. The window (event_window.h) drops it if it has arrived before, and otherwise keeps it.
 * 2. The cutoff (event_cutoff.h) skips it if it was sent before this member joined.
 * 3. A coalescible event is skipped if there is a newer one with its name, and otherwise held
 *    briefly in case one follows (held_events.h).
 * 4. It is delivered, and stays unfinished until its handlers have run (event_progress.h).
 *
 * Events that do not arrive are fetched (event_exchange.h) or reported (event_gaps.h). */
#ifndef SERF_USER_EVENTS_H
#define SERF_USER_EVENTS_H

#include "event_window.h"
#include "serf_message.h"

struct command;

enum event_source {
    EVENT_FRESH,       /* local, or broadcast by its sender just now */
    EVENT_REBROADCAST, /* broadcast later, with its age */
    EVENT_FROM_STATE,
};

enum event_outcome {
    EVENT_ACCEPTED,  /* it is new to this member, whether or not it is delivered */
    EVENT_RELEARNED, /* a previous instance had received it */
    EVENT_IGNORED,   /* a duplicate, or beyond a limit */
};

/* Takes an event through the steps above. */
enum event_outcome user_event_accept(struct serf *serf, const struct user_event *event,
                                     enum event_source source);

/* Accepts a local or broadcast event. Returns true if it should be forwarded. */
bool handle_user_event(struct serf *serf, const struct user_event_message *message);

/* Delivers an event that is due, unless it has been superseded meanwhile. */
void user_event_deliver(struct serf *serf, const struct user_event *event);

/* Finishes an event without delivering it, because there is a newer one with its name. */
void user_event_supersede(struct serf *serf, struct event_id id);

/* Appends the message for a dated event, with its age unless it is fresh. */
void user_event_write(const struct serf *serf, const struct user_event *event, struct buffer *out);

/* Broadcasts a dated event with its age, unless the send queue is half full. */
void user_event_rebroadcast(struct serf *serf, const struct user_event *event);

/* Convert between an event's send time and its age on the wire, in microseconds. Only an undated
 * event has the age 0. */
uint64_t user_event_age(const struct serf *serf, const struct user_event *event);
int64_t user_event_sent_at(const struct serf *serf, uint64_t age);

/* Implements serf_user_event. If `command` is not NULL and some members depend on gossip, the
 * command is made to wait for that broadcast. */
bool user_event_send(struct serf *serf, struct span name, struct span payload, bool coalesce,
                     struct command *command, struct buffer *error);

/* Returns EVENT_RESULT_ABSENT, _RUNNING or _SKIPPED, for an event without a recorded result. */
enum event_result user_event_progress(const struct serf *serf, struct event_id id);

#endif
