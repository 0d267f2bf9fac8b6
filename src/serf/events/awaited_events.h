/* Local user events whose sender waits for the outcome, as commands of the core.
 *
 * An awaited event first waits for the overlay or gossip to send it, so that a client cannot send
 * faster than events travel. Then a few random members are asked for a receipt (event_receipts.h),
 * until one of them has the event.
 *
 * A tracked event asks every live member, until each has a final result or is gone.
 *
 * Only the sender keeps state, and it polls. A lost packet therefore costs one interval, and a
 * member that restarts meanwhile still answers. Until a member has confirmed the event, each
 * question carries a copy of it. */
#ifndef SERF_AWAITED_EVENTS_H
#define SERF_AWAITED_EVENTS_H

#include "effect.h"
#include "number_map.h"

struct command;
struct serf;

struct awaited_events {
    struct number_map questions; /* ping sequence number -> struct question, borrowed */
};

/* Implements serf_user_event_awaited or, if `tracked`, serf_user_event_tracked. Returns the
 * command's id. */
uint32_t awaited_event_start(struct serf *serf, struct span name, struct span payload,
                             bool coalesce, bool tracked, uint64_t timeout);

/* Wakes the commands whose event has just been sent. Call it after overlay rounds. */
void awaited_events_check(struct serf *serf);

/* Follows a withheld event that has been given a new Lamport time (withheld_events.h). */
void awaited_events_moved(struct serf *serf, struct event_id id, uint64_t ltime);

/* Asks for receipts, or ends the command. */
void awaited_event_timer(struct serf *serf, struct command *command);

/* Takes a receipt. This is the `answered` hook of the SWIM layer. */
bool awaited_events_answered(void *context, uint32_t sequence, struct span answer);

/* Frees the state of all such commands. Call it before commands_fini. */
void awaited_events_fini(struct serf *serf);

#endif
