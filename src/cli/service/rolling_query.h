/* `serf query -rolling`: sends a query to the instances of a service, one at a time.
 *
 * There is no plan that could go stale. Each step chooses from a fresh member list, so an instance
 * that fails or is drained during the rollout is treated as such. Failing instances go first, which
 * makes a retry after a bad release start with the one that is already broken. */
#ifndef CLI_ROLLING_QUERY_H
#define CLI_ROLLING_QUERY_H

#include "client_options.h"
#include "query_run.h"

#define ROLLING_TIMEOUT_DEFAULT_NS (5 * NANOSECONDS_PER_MINUTE)

struct rolling_query {
    const struct client_options *options;
    const char *service;
    /* Its filters restrict the instances. Its timeout must be positive, and limits each instance's
     * handler and recovery together. */
    const struct rpc_query *query;
    const struct query_observer *observer; /* must have `ack`, `response` and `status` */
    FILE *progress;
};

/* Returns true if at least one instance was queried, and each has succeeded and recovered.
 * Otherwise stops at the first failure, with the reason in `error`. */
bool rolling_query_run(const struct rolling_query *rolling, struct rpc_client *client,
                       struct buffer *error);

#endif
