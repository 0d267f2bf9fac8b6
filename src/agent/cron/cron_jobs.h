/* The agent's half of `serf run -if-owner`: it records the calls that this member makes as a job's
 * owner, and checks those of other owners (cron_protocol.h).
 *
 * The records are kept in a file beside the snapshot or the tags file. An agent that has neither gets
 * them back from its peers. A run is not tied to a connection, because it outlives a restart of the
 * agent. Its caller sends heartbeats instead, and the run counts as interrupted when they stop. */
#ifndef CRON_CRON_JOBS_H
#define CRON_CRON_JOBS_H

#include "config.h"
#include "cron_gossip.h"
#include "log.h"
#include "rpc_message.h"

/* All pointers are borrowed. */
struct cron_jobs_config {
    struct loop *loop;
    struct node *node;
    struct agent_log *log;
    const struct agent_config *settings;
    void *context;
    void (*changed)(void *context); /* a job is new, or its state may have changed */
};

struct cron_jobs {
    struct cron_jobs_config config;
    struct cron_table table;
    struct cron_gossip gossip;
    struct loop_timer upkeep; /* runs while there are jobs */
    bool has_upkeep;
    char *path;                   /* owned, or NULL */
    struct persistent_file *file; /* owned, or NULL */
    uint64_t unsaved_since;       /* on the loop_now clock, or 0 */
};

/* Loads the file. Returns false if memory runs out. */
bool cron_jobs_init(struct cron_jobs *cron, const struct cron_jobs_config *config);
/* Saves the file, waiting until `deadline` (loop_now time). It does not use the node, and accepts a
 * zeroed struct. */
void cron_jobs_fini(struct cron_jobs *cron, uint64_t deadline);

/* Handles the RPC command `cron`. Returns an error message, or NULL. */
const char *cron_jobs_handle_call(struct cron_jobs *cron, const struct rpc_cron *request,
                                  struct rpc_cron_response *response);

#endif
