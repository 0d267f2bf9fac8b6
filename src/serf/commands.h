/* The table of commands in progress.
 *
 * A command is a request from the driver that takes time, such as a leave. The call that starts it
 * returns an id, and exactly one EFFECT_COMMAND_DONE carries that id, even if the command is
 * refused. Joins and key commands take their ids from here but keep their own state. */
#ifndef SERF_COMMANDS_H
#define SERF_COMMANDS_H

#include "intern.h"
#include "number_map.h"
#include "timer_heap.h"

struct serf;

enum { COMMANDS_MAX = 4096 }; /* in progress at once */

enum command_kind {
    COMMAND_LEAVE,
    COMMAND_STOP, /* a shutdown without a leave */
    COMMAND_FORCE_LEAVE,
    COMMAND_SET_TAGS,
    COMMAND_USER_EVENT,
};

enum leave_stage {
    LEAVE_INTENT,    /* the leave intent is being gossiped */
    LEAVE_DEPARTURE, /* the SWIM layer is announcing the departure */
    LEAVE_PROPAGATE, /* the last messages are still in flight */
    LEAVE_EVENTS,    /* before all of these: local events are waiting for the cluster's clock */
};

struct command {
    struct timer timer; /* must be first: the command is found by a cast from its timer */
    uint32_t id;
    enum command_kind kind;
    enum leave_stage leave_stage;
    struct atom *message;  /* the broadcast that the command waits for (reference held), or NULL */
    uint64_t linger;       /* nanoseconds between the end of that broadcast and the timer */
    uint64_t serves_until; /* the end of a shutdown's wait for peers that are fetching events */
    uint64_t holds_until;  /* the end of its wait for local events that are held, or 0 */

    struct polled_event *event; /* for COMMAND_USER_EVENT; receipt_polling.c owns it */
};

struct commands {
    struct number_map by_id; /* id -> struct command, owned */
    uint32_t last_id;
    struct command *leave;      /* the leave in progress, or NULL */
    struct command *tag_change; /* the tag change in progress, or NULL */
};

/* Returns an id that is not 0 and that no command in the table uses. */
uint32_t command_next_id(struct serf *serf);

/* Adds a command, with its timer reserved but not set. Returns NULL when out of memory or if
 * COMMANDS_MAX are in progress; the caller then returns command_refuse_new. */
struct command *command_new(struct serf *serf, enum command_kind kind);

/* Queues EFFECT_COMMAND_DONE for `id`, unless that is 0. `error` is NULL on success. */
void command_done(struct serf *serf, uint32_t id, bool ok, uint32_t count, const char *error);

/* Reports the result of a command in the table, and frees it. */
void command_end(struct serf *serf, struct command *command, bool ok, const char *error);

/* Reports a command that failed before it could start, and returns its id. */
uint32_t command_refuse(struct serf *serf, const char *error);

/* Like command_refuse, with the reason why command_new has just returned NULL. */
uint32_t command_refuse_new(struct serf *serf);

/* Wakes the commands that wait for this broadcast, which has reached its retransmit limit. They
 * continue from their timers, because the caller is iterating over a gossip queue that must not
 * change. */
void command_broadcast_finished(struct serf *serf, const struct atom *message);

/* Frees all commands without reporting them. */
void commands_fini(struct serf *serf);

#endif
