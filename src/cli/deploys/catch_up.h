/* `serf deploy -catch-up`: deploys the last complete version to the outdated instances
 * (deploy_stamp.h), which inherit its stamp and its mark.
 *
 * It runs unattended on new machines, so it waits instead of guessing: for the agent to join, for
 * the reports of the instances, and for the rollouts that concern it (catch_up_plan.h). If one takes
 * over, it starts again.
 *
 * If nothing is left to do by then, it succeeds without verifying its instance, which the rollout
 * that took over has done or reported.
 *
 * If no healthy instance has the last complete deploy, as under overload, only a new instance
 * catches up, provided that a peer with the last mark is alive. Any other is skipped, or with
 * -no-skip waits for a healthy peer until the timeout.
 *
 * An instance loses its version when a script fails or its service is removed. It is not outdated
 * then, but -no-skip gives it a turn. If too few others are healthy, it first gets the timeout to
 * start, and keeps its release if it becomes healthy. */
#ifndef CLI_CATCH_UP_H
#define CLI_CATCH_UP_H

#include "rolling_query.h"

/* Waits up to `timeout` nanoseconds until the agent's member list is usable. Returns false with the
 * reason in `error`. */
bool catch_up_await_cluster(struct rpc_client *client, uint64_t timeout, struct buffer *error);

/* Like rolling_query_run, but chooses the query's payload, and narrows its selection. If there is
 * nothing to do, it succeeds and leaves the rollout empty. With -no-skip, it succeeds only if no
 * selected instance on a live member lacks the last complete deploy. That can take several
 * attempts, whose results are combined in `rollout` (see rollout_add_results). */
bool catch_up_run(const struct rolling_query *rolling, struct rollout *rollout,
                  struct rpc_client *client, struct buffer *error);

#endif
