/* The -agent-timeout option of the commands that outlive their agent: watch, render and
 * status -watch.
 *
 * By default they reconnect forever, so that they survive a restart of the agent. A script that
 * needs to notice when the agent is gone for good sets a limit. The limit applies to each outage
 * separately. */
#ifndef CLI_AGENT_OUTAGE_H
#define CLI_AGENT_OUTAGE_H

#include "client_options.h"

#define AGENT_TIMEOUT_NONE INT64_MAX /* the default of the option: no limit */

#define AGENT_TIMEOUT_HELP                                                                         \
    "  -agent-timeout=DURATION   Once connected, exit with status 1 if the agent is\n"             \
    "                            unavailable for this long. 0 exits at once. Default:\n"           \
    "                            keep reconnecting.\n"

#define AGENT_TIMEOUT_NEGATIVE "-agent-timeout must not be negative."

/* Set `timeout` and zero the rest. */
struct agent_outage {
    int64_t timeout;   /* nanoseconds, at least 0, or AGENT_TIMEOUT_NONE */
    bool active;       /* the connection is lost */
    uint64_t deadline; /* while active: when to give up, as a time of loop_now, or RPC_WAIT */
};

/* Records that the agent is unreachable. Returns true if that starts an outage, and false if one is
 * already in progress, whose deadline then stands. */
bool agent_outage_begin(struct agent_outage *outage);

/* Records that the agent has answered. */
void agent_outage_end(struct agent_outage *outage);

/* Returns true if an outage has reached the limit. */
bool agent_outage_is_expired(const struct agent_outage *outage);

/* Sleeps for `milliseconds` during an outage, or until its deadline if that is sooner. */
void agent_outage_pause(const struct agent_outage *outage, int milliseconds);

/* Makes one attempt to connect, which does not run long past the deadline of an outage. Returns
 * NULL with the reason in `error`. `*may_recover` then says whether another attempt could succeed;
 * the pointer may be NULL. */
struct rpc_client *agent_outage_connect(const struct agent_outage *outage,
                                        const struct client_options *options, bool *may_recover,
                                        struct buffer *error);

/* Reports on standard error that the limit was reached, with the last `error`. Returns 1, the exit
 * status. */
int agent_outage_give_up(const struct agent_outage *outage, struct buffer *error);

#endif
