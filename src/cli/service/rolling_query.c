/* Chooses the next instance, queries it, and waits for it to recover (see rolling_query.h). */
#include "rolling_query.h"

#include "agent_view.h"
#include "duration.h"
#include "loop.h"
#include "readable_text.h"
#include "responders.h"
#include "service_instance.h"

#include <poll.h>

#define POLL_INTERVAL_NS (200 * NANOSECONDS_PER_MS)
/* How long an instance must stay healthy. A response can overtake the update that says otherwise,
 * and a release can crash just after its start. */
#define SETTLE_NS (2 * NANOSECONDS_PER_S)
/* A member without a handler stays silent, which would otherwise go unexplained for minutes. */
#define ADVISE_AFTER_NS (15 * NANOSECONDS_PER_S)

struct rollout {
    const struct rolling_query *rolling;
    struct rpc_client *client;
    struct responders members; /* all of them, as last fetched */
    struct text_map queried;   /* a set of names */
    struct buffer *error;
};

/* The turn of one instance. */
struct step {
    struct rollout *rollout;
    struct span name;
    const char *label; /* the name, escaped */
    bool was_standby;
    uint64_t deadline, advise_at;
    bool has_acked, has_finished, is_lost;
    uint8_t status;          /* of the handler, once it has finished */
    bool has_recovered;      /* these two describe the instance as last seen */
    const char *description; /* from instance_phrase */
};

/* --- the instances --- */

static bool refresh(struct rollout *rollout)
{
    responders_fini(&rollout->members);
    if (client_read_members(rollout->client, &rollout->members.list, rollout->error) &&
        responders_select(&rollout->members, rollout->rolling->query, rollout->error))
        return true;
    responders_fini(&rollout->members);
    return buffer_introduce(rollout->error, 0, "cannot list the instances: ");
}

/* Marks the members that have had their turn, in a list that was just fetched. */
static void mark_queried(struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->queried.count; i++)
        responders_mark(&rollout->members, span_text(rollout->queried.pairs[i].key),
                        RESPONDER_ANSWERED);
}

static bool is_remaining(const struct rollout *rollout, size_t index, struct service *instance)
{
    const struct responders *members = &rollout->members;
    return index < members->list.count && members->states[index] == RESPONDER_PENDING &&
           instance_find(&members->list.members[index], rollout->rolling->service, instance);
}

static bool is_skipped(const struct rpc_member *member, const struct service *instance)
{
    return !member_is_alive(member) || instance->state == HEALTH_MAINTENANCE;
}

struct choice {
    const struct rpc_member *member; /* NULL if none remains */
    enum health_state state;
    size_t remaining; /* including this one */
};

/* Chooses the instance in the worst state, and among equals the first by name. */
static struct choice choose_next(struct rollout *rollout)
{
    struct choice choice = {0};
    struct service instance;
    mark_queried(rollout);
    for (size_t i = 0; i < rollout->members.list.count; i++) {
        const struct rpc_member *member = &rollout->members.list.members[i];
        if (!is_remaining(rollout, i, &instance) || is_skipped(member, &instance))
            continue;
        choice.remaining++;
        if (!choice.member || instance.state > choice.state) {
            choice.member = member;
            choice.state = instance.state;
        }
    }
    return choice;
}

static void print_skipped(struct rollout *rollout)
{
    struct service instance;
    mark_queried(rollout);
    for (size_t i = 0; i < rollout->members.list.count; i++) {
        const struct rpc_member *member = &rollout->members.list.members[i];
        if (!is_remaining(rollout, i, &instance) || !is_skipped(member, &instance))
            continue;
        put_text(rollout->rolling->progress, "Skipped ", member->name, ", which ");
        fprintf(rollout->rolling->progress, "%s\n", instance_phrase(member, &instance));
    }
}

/* --- one step --- */

/* Updates the state of the step's instance. Returns false, with an error, if it is gone. */
static bool observe(struct step *step)
{
    struct rollout *rollout = step->rollout;
    const struct member_list *list = &rollout->members.list;
    struct service instance;
    if (!refresh(rollout))
        return false;
    size_t index = member_list_find(list, step->name);
    const struct rpc_member *member = index < list->count ? &list->members[index] : NULL;
    step->has_recovered = false;
    step->description = "no longer has the service";
    if (member && instance_find(member, rollout->rolling->service, &instance)) {
        bool is_standby = member_is_alive(member) && instance.state == HEALTH_STANDBY;
        step->has_recovered = instance.healthy || (step->was_standby && is_standby);
        step->description = instance_phrase(member, &instance);
        if (instance.state == HEALTH_MAINTENANCE) /* so there is a handler at work */
            step->advise_at = UINT64_MAX;
    }
    /* Once its handler has finished, a member may restart and come back. */
    return step->has_finished || (member && member_is_alive(member)) ||
           buffer_refuse(rollout->error, "%s %s, and has not responded", step->label,
                         step->description);
}

static void on_ack(void *context, struct span from)
{
    struct step *step = context;
    const struct query_observer *observer = step->rollout->rolling->observer;
    step->has_acked = true;
    observer->ack(observer->context, from);
}

static void on_response(void *context, struct span from, struct span payload)
{
    struct step *step = context;
    const struct query_observer *observer = step->rollout->rolling->observer;
    step->has_finished = true;
    observer->response(observer->context, from, payload);
}

static void on_status(void *context, struct span from, uint8_t status, struct span output)
{
    struct step *step = context;
    const struct query_observer *observer = step->rollout->rolling->observer;
    step->has_finished = true;
    step->status = status;
    observer->status(observer->context, from, status, output);
}

static bool is_over(void *context)
{
    struct step *step = context;
    step->is_lost = !step->has_finished && !observe(step);
    if (step->has_finished || step->is_lost)
        return true;
    if (loop_now() >= step->advise_at) {
        advise("still waiting for %s; it responds only if it has a handler for the query",
               step->label);
        step->advise_at = UINT64_MAX;
    }
    return false;
}

/* Each query has its own connection, because it stays open there until its timeout, and the agent
 * limits the open queries of a client. */
static bool run_handler(struct step *step)
{
    const struct rolling_query *rolling = step->rollout->rolling;
    const struct query_observer observer = {.context = step,
                                            .ack = on_ack,
                                            .response = on_response,
                                            .status = on_status,
                                            .satisfied = is_over,
                                            .poll_interval = POLL_INTERVAL_NS};
    struct buffer *error = step->rollout->error;
    struct rpc_query query = *rolling->query;
    struct rpc_open_failure failure;
    BUFFER(node, RPC_REQUEST_SIZE_MAX);
    msgpack_write_array(&node, 1);
    msgpack_write_string(&node, step->name);
    if (node.failed)
        return buffer_refuse(error, "out of memory");
    query.filter_nodes = buffer_span(&node);
    SCOPED(client_close) struct rpc_client *client = NULL;
    client = client_open(rolling->options, RPC_WAIT, &failure, error, IGNORED_ERROR);
    enum query_end end = client ? query_run(client, &query, &observer, error) : QUERY_REFUSED;
    if (end == QUERY_LOST)
        return buffer_introduce(error, 0, "lost the agent while waiting for %s: ", step->label);
    if (end == QUERY_REFUSED || step->is_lost)
        return false;
    if (!step->has_finished)
        return buffer_refuse(error, "no response from %s within %s (-timeout); %s", step->label,
                             DURATION_TEXT(query.timeout),
                             step->has_acked ? "its handler is missing or still running"
                                             : "it has not acknowledged the query either");
    return step->status == 0 || buffer_refuse(error, "the handler on %s exited with status %u",
                                              step->label, step->status);
}

static bool wait_for_recovery(struct step *step)
{
    const struct rolling_query *rolling = step->rollout->rolling;
    const char *shown = NULL;
    for (uint64_t settled_at = loop_now() + SETTLE_NS; observe(step);) {
        uint64_t now = loop_now();
        if (step->has_recovered && now >= settled_at) {
            fprintf(rolling->progress, "%s %s\n", step->label, step->description);
            return true;
        }
        if (!step->has_recovered && now >= step->deadline)
            return buffer_refuse(step->rollout->error, "%s %s after %s (-timeout)", step->label,
                                 step->description, DURATION_TEXT(rolling->query->timeout));
        if (!step->has_recovered)
            settled_at = now + SETTLE_NS;
        if (!step->has_recovered && shown != step->description) {
            shown = step->description;
            fprintf(rolling->progress, "Waiting for %s, which %s\n", step->label, shown);
            fflush(rolling->progress);
        }
        poll(NULL, 0, POLL_INTERVAL_NS / NANOSECONDS_PER_MS);
    }
    return false;
}

static bool take_turn(struct rollout *rollout, struct choice choice)
{
    const struct rolling_query *rolling = rollout->rolling;
    size_t done = rollout->queried.count;
    BUFFER(name, RPC_STRING_SIZE_MAX);
    BUFFER(label, CLI_ERROR_SIZE_MAX);
    buffer_append_span(&name, choice.member->name);
    buffer_append_readable(&label, choice.member->name);
    struct step step = {.rollout = rollout,
                        .name = buffer_span(&name),
                        .label = buffer_text(&label),
                        .was_standby = choice.state == HEALTH_STANDBY,
                        .deadline = loop_now() + (uint64_t)rolling->query->timeout,
                        .advise_at = loop_now() + ADVISE_AFTER_NS};
    if (choice.state == HEALTH_PASSING &&
        instances_count_healthy(&rollout->members.list, rolling->service) == 1)
        return buffer_refuse(rollout->error,
                             "%s is the last healthy instance of %s; try again when another one "
                             "is healthy",
                             step.label, rolling->service);
    if (name.failed || !text_map_set(&rollout->queried, step.name, SPAN_EMPTY))
        return buffer_refuse(rollout->error, "out of memory");
    if (name.size > 0 && memchr(name.data, '\0', name.size)) /* it would never count as queried */
        return buffer_refuse(rollout->error, "the name %s contains a NUL byte", step.label);
    fprintf(rolling->progress, "Querying %s (%zu of %zu)\n", step.label, done + 1,
            done + choice.remaining);
    fflush(rolling->progress);
    return run_handler(&step) && wait_for_recovery(&step);
}

/* --- the rollout --- */

/* A mistyped -node must not pass for a finished rollout. */
static bool check_named_members(const struct rollout *rollout)
{
    struct rpc_walker walker;
    struct service instance;
    struct span name;
    if (rpc_list_open(&walker, rollout->rolling->query->filter_nodes))
        while (rpc_list_next(&walker, &name))
            if (!is_remaining(rollout, member_list_find(&rollout->members.list, name), &instance))
                return buffer_refuse(rollout->error, "-node=%.*s selects no instance of %s",
                                     SPAN_PRINT(name), rollout->rolling->service);
    return true;
}

/* A release that crashes only after a while must not reach the remaining instances. */
static bool check_queried_members(const struct rollout *rollout)
{
    const struct member_list *list = &rollout->members.list;
    struct service instance;
    for (size_t i = 0; i < rollout->queried.count; i++) {
        const char *name = rollout->queried.pairs[i].key;
        size_t index = member_list_find(list, span_text(name));
        if (index < list->count &&
            instance_find(&list->members[index], rollout->rolling->service, &instance) &&
            instance.state == HEALTH_FAILING) {
            buffer_append_readable(rollout->error, span_text(name));
            return buffer_refuse(rollout->error, " has started failing since its turn");
        }
    }
    return true;
}

static bool roll(struct rollout *rollout)
{
    const char *service = rollout->rolling->service;
    enum member_list_state state;
    if (!client_read_list_state(rollout->client, &state, rollout->error))
        return false;
    if (state == MEMBER_LIST_NOT_JOINED)
        return buffer_refuse(rollout->error, "the agent has not joined its cluster yet");
    if (!refresh(rollout) || !check_named_members(rollout))
        return false;
    for (struct choice next = choose_next(rollout); next.member; next = choose_next(rollout))
        if (!take_turn(rollout, next) || !refresh(rollout) || !check_queried_members(rollout))
            return false;
    if (rollout->queried.count > 0)
        return true;
    if (instances_count_healthy(&rollout->members.list, service) == 0)
        return instances_explain_outage(&rollout->members.list, service, rollout->error);
    return buffer_refuse(rollout->error, "no available instance of %s matches -node and -tag",
                         service);
}

bool rolling_query_run(const struct rolling_query *rolling, struct rpc_client *client,
                       struct buffer *error)
{
    struct rollout rollout = {.rolling = rolling, .client = client, .error = error};
    bool good = roll(&rollout);
    print_skipped(&rollout);
    responders_fini(&rollout.members);
    text_map_fini(&rollout.queried);
    return good;
}
