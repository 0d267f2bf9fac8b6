/* Polls as many instances at a time as fit into one query (see survey.h). */
#include "survey.h"

#include "array.h"

#include <stdlib.h>

#define ANSWER_TIMEOUT_NS (2 * NANOSECONDS_PER_S)

enum { SURVEY_ID = 2 }; /* rollout_make_id never returns it */

struct group {
    struct surveyed_instance *instances[ROLLOUT_POLL_TARGETS_MAX];
    size_t count, names_size;
};

void survey_fini(struct survey *survey)
{
    free(survey->instances);
}

bool survey_add(struct survey *survey, struct span name)
{
    const struct surveyed_instance instance = {.name = name, .is_due = true};
    return array_append(&survey->instances, &survey->count, &instance, sizeof instance);
}

static void record(struct group *group, struct span from, const struct turn_report *report)
{
    for (size_t i = 0; i < group->count; i++) {
        struct surveyed_instance *instance = group->instances[i];
        if (!span_equal(instance->name, from))
            continue;
        instance->is_due = false;
        instance->has_answered = true;
        instance->report = turn_report_without_texts(*report);
        instance->release = installed_release_of_report(report);
    }
}

static void on_ack(void *group, struct span from)
{
    record(group, from, &(struct turn_report){});
}

static void on_response(void *group, struct span from, struct span payload)
{
    struct turn_report report;
    if (rpc_read(payload, &turn_report_structure, &report))
        record(group, from, &report);
}

static bool have_all_answered(void *context)
{
    const struct group *group = context;
    for (size_t i = 0; i < group->count; i++)
        if (group->instances[i]->is_due)
            return false;
    return true;
}

static bool poll_group(struct group *group, struct rpc_query ping, struct rpc_client *client,
                       struct buffer *error)
{
    const struct query_observer observer = {
        .context = group, .ack = on_ack, .response = on_response, .satisfied = have_all_answered};
    BUFFER(nodes, RPC_REQUEST_SIZE_MAX);
    msgpack_write_array(&nodes, (uint32_t)group->count);
    for (size_t i = 0; i < group->count; i++)
        msgpack_write_string(&nodes, group->instances[i]->name);
    if (nodes.failed)
        return buffer_refuse(error, "out of memory");
    ping.filter_nodes = buffer_span(&nodes);
    enum query_end end = query_run(client, &ping, &observer, error);
    return end == QUERY_DONE || end == QUERY_SATISFIED;
}

static struct group next_group(struct survey *survey, size_t *position)
{
    struct group group = {};
    while (*position < survey->count && group.count < ROLLOUT_POLL_TARGETS_MAX &&
           group.names_size < ROLLOUT_POLL_NAMES_SIZE) {
        struct surveyed_instance *instance = &survey->instances[(*position)++];
        if (!instance->is_due)
            continue;
        group.instances[group.count++] = instance;
        group.names_size += instance->name.size;
    }
    return group;
}

bool survey_run(struct survey *survey, const struct rolling_query *rolling,
                struct turn_request request, struct rpc_client *client, struct buffer *error)
{
    BUFFER(turn, TURN_REQUEST_SIZE_MAX);
    request.service = span_text(rolling->service);
    request.rollout = SURVEY_ID;
    msgpack_write_structure(&turn, &turn_request_structure, MSGPACK_GOSSIP, &request);
    if (turn.failed)
        return buffer_refuse(error, "out of memory");
    const struct rpc_query ping = {.name = span_text(SERF_PING_QUERY),
                                   .relay_factor = rolling->query->relay_factor,
                                   .request_ack = true,
                                   .timeout = ANSWER_TIMEOUT_NS,
                                   .turn = buffer_span(&turn)};
    for (size_t position = 0; position < survey->count;) {
        struct group group = next_group(survey, &position);
        if (group.count > 0 && !poll_group(&group, ping, client, error))
            return false;
    }
    return true;
}
