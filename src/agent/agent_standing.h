/* Connects standing_watch.h to the agent's clock, its log, its discovery and the network. */
#ifndef AGENT_AGENT_STANDING_H
#define AGENT_AGENT_STANDING_H

#include "kube_text.h"
#include "loop.h"
#include "standing_watch.h"

struct agent;

/* A zeroed struct is that of an agent that is joining. */
struct agent_standing {
    struct standing_watch watch;
    struct loop_timer round;
    struct kube_server witness;
    struct endpoint
        witness_address; /* the last that has accepted, which outlasts an outage of DNS */
    struct standing_probe {
        struct agent_standing *standing;
        struct http_call *pending; /* or NULL */
    } probes[STANDING_PROBES_MAX];
};

/* Needs the node and the lifecycle. Returns false with the reason in `error`. */
bool agent_standing_start(struct agent *agent, struct buffer *error);
void agent_standing_stop(struct agent *agent);

/* Call whenever the core has settled. */
void agent_standing_update(struct agent *agent);

/* `context` is the agent. */
struct standing agent_standing(void *context);

/* Returns the address of the API server if standing_watch_lacks_witness holds, and otherwise NULL. */
const char *agent_unreachable_witness(const struct agent *agent);

#endif
