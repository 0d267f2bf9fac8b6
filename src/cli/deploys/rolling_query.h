/* `serf deploy` and `serf query -rolling`: drives a rollout (rollout.h) through the local agent,
 * and prints its progress. It makes no decisions of its own. */
#ifndef CLI_ROLLING_QUERY_H
#define CLI_ROLLING_QUERY_H

#include "client_options.h"
#include "query_run.h"
#include "responders.h"
#include "rollout.h"

struct rolling_query {
    const struct client_options *options;
    const char *service;
    const struct rpc_query *query;         /* its filters select the instances */
    const struct query_observer *observer; /* must have `response` and `status` */
    FILE *progress;
};

/* Runs a rollout whose options are set, except for the ID. Returns whether it has succeeded, and
 * otherwise puts the reason in `error`. SIGINT, SIGTERM, SIGHUP and SIGPIPE stop it; call
 * stop_signals_deliver after the last output. */
bool rolling_query_run(const struct rolling_query *rolling, struct rollout *rollout,
                       struct rpc_client *client, struct buffer *error);

/* Returns false with the reason in `error` if the query names a member that is no selected instance.
 * A mistyped -node must not pass for a finished rollout. */
bool rolling_query_check_nodes(const struct rolling_query *rolling,
                               const struct responders *members, struct buffer *error);

#endif
