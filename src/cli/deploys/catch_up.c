/* Waits until a catch-up's plan has no obstacle, and runs it as a rollout (see catch_up.h). */
#include "catch_up.h"

#include "agent_view.h"
#include "catch_up_plan.h"
#include "duration.h"
#include "loop.h"
#include "readable_text.h"
#include "stop_signals.h"

#include <poll.h>

enum {
    RETRY_MS = 500,
    RETRY_PER_INSTANCE_MS = 20, /* so that waiting costs at most 50 reports a second */
    BACKOFF_MAX_MS = 2000,      /* so that two catch-ups which have collided do not collide again */
};

static bool pause_unless_stopped(int milliseconds, struct buffer *error)
{
    poll(NULL, 0, milliseconds);
    return !stop_signal || buffer_refuse(error, "it was interrupted");
}

bool catch_up_await_cluster(struct rpc_client *client, uint64_t timeout, struct buffer *error)
{
    uint64_t deadline = loop_now() + timeout;
    enum member_list_state state;
    for (bool is_first = true; client_read_list_state(client, &state, error); is_first = false) {
        if (state == MEMBER_LIST_USABLE)
            return true;
        if (loop_now() >= deadline)
            return buffer_refuse(
                error,
                "the agent %s, so the last complete version is unknown; \"serf status\" says why",
                state == MEMBER_LIST_ISOLATED ? "is isolated from its cluster"
                                              : "has not joined its cluster yet");
        if (is_first)
            fputs("Waiting for the agent to join its cluster\n", stderr);
        if (!pause_unless_stopped(RETRY_MS, error))
            break;
    }
    return false;
}

/* --- waiting for a plan --- */

/* A running rollout has time limits of its own, so `timeout` does not apply to it. An instance that
 * is still starting after `timeout` would have failed a deploy too, so it then counts as broken. */
static bool await_plan(struct catch_up_plan *plan, const struct rolling_query *rolling,
                       const struct rollout_options *options, struct rpc_client *client,
                       struct buffer *error)
{
    static const char *const awaited[] = {
        [OBSTACLE_NO_HEALTHY_PEER] =
            "a healthy instance with the last complete version, which is missing on ",
        [OBSTACLE_STARTING] = "the application to start on ",
        [OBSTACLE_SILENCE] = "a report from the agent on ",
        [OBSTACLE_TURN] = "the turn of an earlier rollout to end on ",
        [OBSTACLE_ROLLOUT] = "another rollout to end on "};
    uint64_t timeout = options->timeout;
    uint64_t deadline = loop_now() + timeout;
    uint64_t min_healthy = options->min_healthy;
    do {
        enum obstacle previous = plan->obstacle;
        catch_up_plan_fini(plan);
        if (!catch_up_await_cluster(client, timeout, error) ||
            !catch_up_plan_make(plan, rolling, options->no_skip, min_healthy, client, error))
            return false;
        if (plan->obstacle == OBSTACLE_NONE)
            return true;
        if (plan->obstacle != previous) {
            fputs("Waiting for ", stderr);
            put_text(stderr, awaited[plan->obstacle], plan->obstacle_member, "\n");
            if (plan->obstacle == OBSTACLE_STARTING)
                advise("its release is replaced unless it becomes healthy within %s (-timeout); to "
                       "replace it now, use -min-healthy=0",
                       DURATION_TEXT((int64_t)timeout));
        }
        if (plan->obstacle == OBSTACLE_ROLLOUT)
            deadline = loop_now() + timeout;
        else if (loop_now() >= deadline && catch_up_plan_count(plan, VERDICT_STARTING) > 0)
            min_healthy = 0;
        else if (loop_now() >= deadline)
            return buffer_refuse(error, "gave up waiting for %s%s (-timeout)",
                                 awaited[plan->obstacle], READABLE_TEXT(plan->obstacle_member));
    } while (pause_unless_stopped(RETRY_MS + RETRY_PER_INSTANCE_MS * (int)plan->polled, error));
    return false;
}

/* --- following it --- */

/* A rollout fails if it can only skip, but a catch-up then has nothing to do. */
static bool needs_rollout(const struct catch_up_plan *plan, bool no_skip)
{
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->verdicts[i] == VERDICT_TARGET &&
            (no_skip || plan->survey.instances[i].report.state != HEALTH_MAINTENANCE))
            return true;
    return false;
}

static bool finish_without_rollout(const struct catch_up_plan *plan,
                                   const struct rolling_query *rolling, bool no_skip,
                                   struct buffer *error)
{
    static const char *const reasons[] = {
        [VERDICT_TARGET] = "which is in maintenance",
        [VERDICT_STARTING] = "which may still be starting",
        [VERDICT_NO_HEALTHY_PEER] = "because no instance with that version is healthy",
        [VERDICT_SAVES_NO_STAMPS] = "whose agent must be cserf with a snapshot_path to catch up",
        [VERDICT_ABSENT] = "which is down or has left the cluster"};
    for (size_t i = 0; i < plan->survey.count; i++) {
        struct span name = plan->survey.instances[i].name;
        if (plan->verdicts[i] == VERDICT_NOTHING_TO_DO)
            continue;
        if (no_skip)
            return buffer_refuse(error, "%s, %s, would be skipped (-no-skip)", READABLE_TEXT(name),
                                 reasons[plan->verdicts[i]]);
        put_text(rolling->progress, "Skipped ", name, ", ");
        fprintf(rolling->progress, "%s\n", reasons[plan->verdicts[i]]);
    }
    if (plan->stamp == 0)
        fprintf(rolling->progress, "No complete deploy of %s is known yet\n", rolling->service);
    fputs("Nothing to catch up\n", rolling->progress);
    return true;
}

static void write_targets(const struct catch_up_plan *plan, struct buffer *nodes)
{
    msgpack_write_array(nodes, (uint32_t)catch_up_plan_count(plan, VERDICT_TARGET));
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->verdicts[i] == VERDICT_TARGET)
            msgpack_write_string(nodes, plan->survey.instances[i].name);
}

/* The rollout has its own connection, because closing that removes its tag. */
static bool deploy_to_targets(const struct catch_up_plan *plan, struct rolling_query rolling,
                              struct rollout *rollout, struct buffer *error)
{
    struct rpc_query query = *rolling.query;
    struct rpc_open_failure failure;
    BUFFER(nodes, RPC_REQUEST_SIZE_MAX);
    write_targets(plan, &nodes);
    if (nodes.failed)
        return buffer_refuse(error, "out of memory");
    query.filter_nodes = buffer_span(&nodes);
    query.payload = span_text(plan->version);
    rolling.query = &query;
    SCOPED(client_close)
    struct rpc_client *client =
        client_open(rolling.options, RPC_WAIT, &failure, error, IGNORED_ERROR);
    return client && rolling_query_run(&rolling, rollout, client, error);
}

/* Moves the results of `rollout` into `total`, and leaves it ready for another attempt. */
static bool collect_results(struct rollout *total, struct rollout *rollout, struct buffer *error)
{
    if (!rollout_add_results(rollout, total))
        return buffer_refuse(error, "out of memory");
    rollout_fini(total);
    *total = *rollout;
    *rollout = (struct rollout){.options = total->options};
    return true;
}

static bool attempt(const struct rolling_query *rolling, struct rollout *rollout,
                    struct rpc_client *client, struct buffer *error)
{
    SCOPED(catch_up_plan_fini) struct catch_up_plan plan = {};
    if (!await_plan(&plan, rolling, &rollout->options, client, error))
        return false;
    if (plan.version)
        fprintf(rolling->progress, "The last complete version of %s is %s\n", rolling->service,
                plan.version);
    if (!needs_rollout(&plan, rollout->options.no_skip))
        return finish_without_rollout(&plan, rolling, rollout->options.no_skip, error);
    if (!plan.version)
        return buffer_refuse(
            error,
            "no reachable instance knows the last complete version; run \"serf deploy %s VERSION\"",
            rolling->service);
    rollout->options.inherited_stamp = plan.stamp;
    return deploy_to_targets(&plan, *rolling, rollout, error);
}

static bool attempt_until_undisturbed(const struct rolling_query *rolling, struct rollout *rollout,
                                      struct rollout *total, struct rpc_client *client,
                                      struct buffer *error)
{
    while (!attempt(rolling, rollout, client, error)) {
        if (rollout->status == ROLLOUT_SUPERSEDED)
            fputs("Giving way to another rollout\n", stderr);
        else if (rollout->status == ROLLOUT_SERVES_AGAIN)
            put_text(stderr, "Starting over, because ", buffer_span(error), "\n");
        else
            return false;
        buffer_reset(error);
        if (!collect_results(total, rollout, error))
            return false;
        if (!pause_unless_stopped((int)(rollout->options.id % BACKOFF_MAX_MS), error))
            return false;
    }
    return true;
}

/* Otherwise another attempt would run the same script again, and so on without end. */
static bool have_taken_the_stamp(const struct rollout *rollout, struct buffer *error)
{
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        if (rollout_outcome(rollout, instance) == OUTCOME_DONE &&
            (instance->report.stamp < rollout->stamp || instance->report.erased))
            return buffer_refuse(error,
                                 "the agent on %s has not recorded the release; its log says why",
                                 READABLE_TEXT(instance->name));
    }
    return true;
}

/* A rollout's success is not enough for -no-skip. A later deploy may have come into view meanwhile,
 * and an instance that had no healthy peer may have one now. */
static bool attempt_until_current(const struct rolling_query *rolling, struct rollout *rollout,
                                  struct rollout *total, struct rpc_client *client,
                                  struct buffer *error)
{
    while (attempt_until_undisturbed(rolling, rollout, total, client, error)) {
        SCOPED(catch_up_plan_fini) struct catch_up_plan plan = {};
        if (!rollout->options.no_skip || rollout->turns == 0)
            return true;
        if (!catch_up_await_cluster(client, rollout->options.timeout, error) ||
            !catch_up_plan_make(&plan, rolling, true, 0, client, error))
            return false;
        if (!plan.lacks_reports &&
            catch_up_plan_count(&plan, VERDICT_NOTHING_TO_DO) == plan.survey.count)
            return true;
        if (!have_taken_the_stamp(rollout, error))
            return false;
        if (!collect_results(total, rollout, error))
            return false;
    }
    return false;
}

bool catch_up_run(const struct rolling_query *rolling, struct rollout *rollout,
                  struct rpc_client *client, struct buffer *error)
{
    SCOPED(rollout_fini) struct rollout earlier = {};
    bool has_succeeded = attempt_until_current(rolling, rollout, &earlier, client, error);
    if (!rollout_add_results(rollout, &earlier))
        return buffer_refuse(error, "out of memory");
    return has_succeeded;
}
