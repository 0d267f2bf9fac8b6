/* Plans a catch-up from the reports of the instances, and runs it as a rollout (see catch_up.h). */
#include "catch_up.h"

#include "agent_view.h"
#include "loop.h"
#include "service_instance.h"
#include "stop_signals.h"
#include "survey.h"

#include <poll.h>
#include <stdlib.h>

enum {
    RETRY_MS = 500,
    BACKOFF_MAX_MS = 2000, /* so that two catch-ups which have collided do not collide again */
};

/* What keeps a catch-up from starting. A later value hides an earlier one. */
enum obstacle { OBSTACLE_NONE, OBSTACLE_SILENCE, OBSTACLE_TURN, OBSTACLE_ROLLOUT };

/* Everything is owned. */
struct plan {
    struct responders members;
    /* These two have an entry for each member. It stays zeroed if that has no instance. */
    struct survey survey;
    struct stamped_instance *instances;
    enum obstacle obstacle;
    struct span obstacle_member;
};

static void plan_fini(struct plan *plan)
{
    responders_fini(&plan->members);
    survey_fini(&plan->survey);
    free(plan->instances);
    *plan = (struct plan){0};
}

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

/* --- the plan --- */

static void note_obstacle(struct plan *plan, enum obstacle obstacle, struct span member)
{
    if (obstacle > plan->obstacle) {
        plan->obstacle = obstacle;
        plan->obstacle_member = member;
    }
}

static bool runs_a_deploy(const struct rpc_member *member, const char *service)
{
    struct tag_reader tags = member_health_of(member).tags;
    struct span key, value, deployed;
    while (member_is_alive(member) && tag_reader_next(&tags, &key, &value))
        if (deploy_tag_parse(key, &deployed) && service_name_equal(deployed, span_text(service)))
            return true;
    return false;
}

static bool is_selected(const struct plan *plan, size_t i)
{
    return plan->members.states[i] == RESPONDER_PENDING &&
           member_is_alive(&plan->members.list.members[i]);
}

static void read_report(struct plan *plan, size_t i)
{
    const struct surveyed_instance *surveyed = &plan->survey.instances[i];
    const struct turn_report *report = &surveyed->report;
    plan->instances[i] = (struct stamped_instance){.stamp = report->stamp,
                                                   .complete = *surveyed->complete_version != '\0',
                                                   .healthy = report->state == HEALTH_PASSING,
                                                   .saves_stamps = report->saves_stamps};
    if (report->busy)
        note_obstacle(plan, OBSTACLE_ROLLOUT, surveyed->name);
    if (report->running)
        note_obstacle(plan, OBSTACLE_TURN, surveyed->name);
}

/* An instance without a report gets no turn, but may still show the last complete deploy. */
static void read_tags(struct plan *plan, size_t i, const struct service *service)
{
    const struct member_health health = member_health_of(&plan->members.list.members[i]);
    const struct published_release release = published_release_of(&health, service->name);
    struct surveyed_instance *surveyed = &plan->survey.instances[i];
    plan->instances[i] = (struct stamped_instance){.stamp = release.tag.stamp,
                                                   .complete = release.tag.complete,
                                                   .healthy = fit_for_traffic(service->fitness)};
    if (release.tag.complete)
        release_version_copy(surveyed->complete_version, release.version);
    if (is_selected(plan, i) && service->state != HEALTH_MAINTENANCE &&
        (surveyed->is_due || release.tag.outdated))
        note_obstacle(plan, OBSTACLE_SILENCE, surveyed->name);
}

static bool survey_instances(struct plan *plan, const struct rolling_query *rolling,
                             struct rpc_client *client, struct buffer *error)
{
    const struct member_list *list = &plan->members.list;
    struct service service;
    plan->instances = calloc(list->count + 1, sizeof *plan->instances);
    for (size_t i = 0; i < list->count; i++) {
        const struct rpc_member *member = &list->members[i];
        if (!plan->instances || !survey_add(&plan->survey, member->name))
            return buffer_refuse(error, "out of memory");
        plan->survey.instances[i].is_due =
            member_is_alive(member) && instance_find(member, rolling->service, &service);
    }
    if (!survey_run(&plan->survey, rolling, (struct turn_request){0}, client, error))
        return false;
    for (size_t i = 0; i < plan->survey.count; i++) {
        if (plan->survey.instances[i].report.agent != 0)
            read_report(plan, i);
        else if (instance_find(&list->members[i], rolling->service, &service))
            read_tags(plan, i, &service);
    }
    return true;
}

static bool make_plan(struct plan *plan, const struct rolling_query *rolling,
                      struct rpc_client *client, struct buffer *error)
{
    const struct member_list *list = &plan->members.list;
    if (!client_read_members(client, &plan->members.list, error) ||
        !responders_select(&plan->members, rolling->query, error) ||
        !rolling_query_check_nodes(rolling, &plan->members, error))
        return false;
    for (size_t i = 0; i < list->count; i++)
        if (runs_a_deploy(&list->members[i], rolling->service))
            note_obstacle(plan, OBSTACLE_ROLLOUT, list->members[i].name);
    return plan->obstacle != OBSTACLE_NONE || survey_instances(plan, rolling, client, error);
}

/* A running rollout has time limits of its own, so `timeout` does not apply to it. */
static bool await_plan(struct plan *plan, const struct rolling_query *rolling, uint64_t timeout,
                       struct rpc_client *client, struct buffer *error)
{
    static const char *const awaited[] = {[OBSTACLE_SILENCE] = "a report from the agent on ",
                                          [OBSTACLE_TURN] =
                                              "the turn of an earlier rollout to end on ",
                                          [OBSTACLE_ROLLOUT] = "another rollout to end on "};
    uint64_t deadline = loop_now() + timeout;
    do {
        enum obstacle previous = plan->obstacle;
        plan_fini(plan);
        if (!catch_up_await_cluster(client, timeout, error) ||
            !make_plan(plan, rolling, client, error))
            return false;
        if (plan->obstacle == OBSTACLE_NONE)
            return true;
        if (plan->obstacle != previous) {
            fputs("Waiting for ", stderr);
            put_text(stderr, awaited[plan->obstacle], plan->obstacle_member, "\n");
        }
        if (plan->obstacle == OBSTACLE_ROLLOUT)
            deadline = loop_now() + timeout;
        else if (loop_now() >= deadline)
            return buffer_refuse(error, "gave up waiting for %s%.*s (-timeout)",
                                 awaited[plan->obstacle], SPAN_PRINT(plan->obstacle_member));
    } while (pause_unless_stopped(RETRY_MS, error));
    return false;
}

static bool is_target(const struct plan *plan, size_t i)
{
    return is_selected(plan, i) &&
           instance_is_outdated(&plan->instances[i], plan->instances, plan->survey.count);
}

/* Returns NULL if no instance with that mark shows its version. */
static const char *version_of_stamp(const struct plan *plan, uint64_t stamp)
{
    for (size_t i = 0; i < plan->survey.count; i++)
        if (plan->instances[i].stamp == stamp && *plan->survey.instances[i].complete_version)
            return plan->survey.instances[i].complete_version;
    return NULL;
}

/* --- following it --- */

/* A rollout fails if it can only skip, but a catch-up then has nothing to do. */
static bool needs_rollout(const struct plan *plan, bool no_skip)
{
    for (size_t i = 0; i < plan->survey.count; i++)
        if (is_target(plan, i) &&
            (no_skip || plan->survey.instances[i].report.state != HEALTH_MAINTENANCE))
            return true;
    return false;
}

static void explain_idleness(const struct plan *plan, const struct rolling_query *rolling,
                             uint64_t stamp)
{
    for (size_t i = 0; i < plan->survey.count; i++) {
        const struct stamped_instance *instance = &plan->instances[i];
        if (!is_selected(plan, i) || plan->survey.instances[i].report.agent == 0 ||
            instance->stamp >= stamp)
            continue;
        put_text(rolling->progress, "Skipped ", plan->survey.instances[i].name, ", ");
        if (is_target(plan, i))
            fputs("which is in maintenance\n", rolling->progress);
        else if (instance->saves_stamps)
            fputs("because no instance with that version is healthy\n", rolling->progress);
        else
            fputs("whose agent needs cserf 0.10.0 and a snapshot_path to catch up\n",
                  rolling->progress);
    }
    if (stamp == 0)
        fprintf(rolling->progress, "No complete deploy of %s is known yet\n", rolling->service);
    fputs("Nothing to catch up\n", rolling->progress);
}

static void write_targets(const struct plan *plan, struct buffer *nodes)
{
    uint32_t count = 0;
    for (size_t i = 0; i < plan->survey.count; i++)
        count += is_target(plan, i);
    msgpack_write_array(nodes, count);
    for (size_t i = 0; i < plan->survey.count; i++)
        if (is_target(plan, i))
            msgpack_write_string(nodes, plan->survey.instances[i].name);
}

/* The rollout has its own connection, because that holds its tag, for which a retry would wait. */
static bool deploy_to_targets(const struct plan *plan, struct rolling_query rolling,
                              const char *version, struct rollout *rollout, struct buffer *error)
{
    struct rpc_query query = *rolling.query;
    struct rpc_open_failure failure;
    BUFFER(nodes, RPC_REQUEST_SIZE_MAX);
    write_targets(plan, &nodes);
    if (nodes.failed)
        return buffer_refuse(error, "out of memory");
    query.filter_nodes = buffer_span(&nodes);
    query.payload = span_text(version);
    rolling.query = &query;
    SCOPED(client_close)
    struct rpc_client *client =
        client_open(rolling.options, RPC_WAIT, &failure, error, IGNORED_ERROR);
    return client && rolling_query_run(&rolling, rollout, client, error);
}

static bool attempt(const struct rolling_query *rolling, struct rollout *rollout,
                    struct rpc_client *client, struct buffer *error)
{
    SCOPED(plan_fini) struct plan plan = {0};
    if (!await_plan(&plan, rolling, rollout->options.timeout, client, error))
        return false;
    uint64_t stamp = last_complete_stamp(plan.instances, plan.survey.count);
    const char *version = version_of_stamp(&plan, stamp);
    if (version)
        fprintf(rolling->progress, "The last complete version of %s is %s\n", rolling->service,
                version);
    if (!needs_rollout(&plan, rollout->options.no_skip)) {
        explain_idleness(&plan, rolling, stamp);
        return true;
    }
    if (!version)
        return buffer_refuse(
            error,
            "no reachable instance knows the last complete version; run \"serf deploy %s VERSION\"",
            rolling->service);
    rollout->options.inherited_stamp = stamp;
    return deploy_to_targets(&plan, *rolling, version, rollout, error);
}

bool catch_up_run(const struct rolling_query *rolling, struct rollout *rollout,
                  struct rpc_client *client, struct buffer *error)
{
    while (!attempt(rolling, rollout, client, error)) {
        const struct rollout_options options = rollout->options;
        if (rollout->status != ROLLOUT_SUPERSEDED)
            return false;
        fputs("Giving way to another rollout\n", stderr);
        buffer_reset(error);
        rollout_fini(rollout);
        *rollout = (struct rollout){.options = options};
        if (!pause_unless_stopped((int)(options.id % BACKOFF_MAX_MS), error))
            return false;
    }
    return true;
}
