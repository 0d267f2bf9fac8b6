/* `serf maint -run`: runs a command while a service, or the machine, is drained.
 *
 * The drain is a temporary maintenance entry (RPC_MAINTENANCE_TERMINATING). The agent never lets
 * such an entry replace an operator's, and replaces it as soon as an operator enables maintenance,
 * even without a reason. The entry is thus ours exactly while it is temporary. It is not saved
 * either, so a power cut cannot leave the service drained. */
#ifndef CLI_DRAINED_RUN_H
#define CLI_DRAINED_RUN_H

#include "client_options.h"

/* Why a deploy handler refuses an ordinary query. It takes the service's name. */
#define DEPLOY_WITHOUT_ROLLOUT_FORMAT                                                              \
    "this query is not part of a rollout, and would drain every instance at once; use \"serf "     \
    "deploy %s VERSION\""

struct drained_run {
    const struct client_options *options;
    const char *service; /* NULL for the whole machine */
    const char *command; /* for the shell */
    int64_t delay;       /* nanoseconds between the drain and the command */
    int64_t wait;        /* nanoseconds to wait for health after a success; 0 does not wait */

    /* The rest is optional. After `delay`, the command is held back while `is_busy` returns true,
     * until `busy_limit` nanoseconds after the start of the drain. */
    bool (*is_busy)(void *context);
    void *context;
    int64_t busy_limit;
    bool command_prints_errors;   /* so its exit status 1 needs no message */
    const char *unhealthy_prefix; /* starts the error if `wait` runs out */
    bool hides_check_output;      /* in that error */
};

/* Returns 0 if the command has succeeded, and the service is healthy or in an operator's
 * maintenance. Otherwise prints the reason, and returns the command's exit status, 128 + N after
 * signal N, or 1. If the agent restarts, `*client` is replaced; after a failure it may be NULL.
 * If the agent is stalled at the end, this waits until it answers or a signal arrives. */
int drained_run(const struct drained_run *run, struct rpc_client **client);

#endif
