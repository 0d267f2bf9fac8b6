/* Drives the agent's half of a rollout (participant.h): connects it to the node, the handlers, the
 * checks and the versions file. */
#ifndef AGENT_LOCAL_TURNS_H
#define AGENT_LOCAL_TURNS_H

#include "agent_tags.h"
#include "diagnosis.h"
#include "event_handlers.h"
#include "handler_event.h"
#include "maintenance.h"
#include "participant.h"

/* Set the fields before `participant`, which are all borrowed. The node and the handlers are created
 * later, and a reload replaces the checks, so those are read through a pointer. */
struct local_turns {
    struct loop *loop;
    struct agent_log *log;
    const struct agent_config *settings;
    struct node *const *node;
    struct event_handlers *const *handlers;
    struct checks *const *checks;
    struct maintenance *maintenance;
    struct agent_tags *tags;
    struct deployed_versions *versions;
    struct diagnosis *diagnosis;

    void *context;
    struct standing (*standing)(void *context);
    /* Returns how specifically the clients of RPC and of the HTTP API have selected a query. */
    enum event_interest (*interest_of_clients)(void *context, const struct event_key *key);
    /* Logs the query of a turn, and sends it to those clients. */
    void (*publish)(void *context, const struct effect *query);

    struct participant participant; /* others may ask it questions */
    struct loop_timer timer;
    struct change_cursor changes;
};

/* Call it once the versions are loaded. Returns false if memory runs out. The struct must not move
 * afterward. */
bool local_turns_init(struct local_turns *local);
/* Accepts a zeroed struct. Call it before the handlers are freed. */
void local_turns_fini(struct local_turns *local);

/* Handles an EFFECT_QUERY that has a `turn`. */
void local_turns_handle(struct local_turns *local, const struct effect *query);

/* For the callback `turn_due` of the event handlers. */
void local_turns_scripts_due(struct local_turns *local, const struct handler_event *event);

/* Takes the exit status of the scripts that have handled a query, which may be that of a turn. */
void local_turns_scripts_ended(struct local_turns *local, uint32_t query, uint8_t status);

/* Call it whenever the member list may have changed. It does not call into the node. */
void local_turns_check_members(struct local_turns *local);

#endif
