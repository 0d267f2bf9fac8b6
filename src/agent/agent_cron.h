/* Drives the state machine for cron jobs (cron.h) with the agent's clocks and node, and keeps its
 * file beside the snapshot or the tags file. An agent that has neither gets the records back from its
 * peers. */
#ifndef AGENT_AGENT_CRON_H
#define AGENT_AGENT_CRON_H

#include "cron.h"
#include "loop.h"

struct agent;

struct agent_cron {
    struct cron machine;
    struct loop_timer timer;
    char *path;                   /* owned, or NULL */
    struct persistent_file *file; /* owned, or NULL */
};

/* Loads the file. Returns false with the reason in `error`. */
bool agent_cron_start(struct agent *agent, struct buffer *error);
/* Saves the file, waiting until `deadline` (loop_now time). It does not use the node, and accepts a
 * zeroed struct. */
void agent_cron_stop(struct agent_cron *cron, uint64_t deadline);

/* See cron_handle_request and cron_handle_effect. `context` is the agent. */
const char *agent_cron_handle_request(void *context, const struct rpc_cron *request,
                                      struct rpc_cron_response *response);
void agent_cron_handle_effect(struct agent_cron *cron, const struct effect *effect);

#endif
