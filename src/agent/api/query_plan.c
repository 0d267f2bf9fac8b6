/* Reads the parameters of a query, and builds its filters (see query_plan.h). */
#include "query_plan.h"

#include "api_request.h"
#include "array.h"
#include "duration.h"
#include "time_units.h"
#include "view_health.h"

#include <stdio.h>
#include <stdlib.h>

#define API_QUERY_TIMEOUT_MAX_NS NANOSECONDS_PER_HOUR /* the longest that members keep a query */

static bool read_timeout(const struct api_arguments *arguments, uint64_t *timeout,
                         struct buffer *error)
{
    struct span text;
    int64_t nanoseconds;
    if (!api_arguments_single(arguments, "timeout", &text, error))
        return false;
    if (!text.data)
        return true;
    if (!duration_parse((const char *)text.data, &nanoseconds) || nanoseconds <= 0 ||
        (uint64_t)nanoseconds > API_QUERY_TIMEOUT_MAX_NS) {
        buffer_append_text(error, "invalid timeout ");
        buffer_append_quoted(error, text);
        return buffer_refuse(error, ": expected a duration of up to 1h, such as 500ms or 2s");
    }
    *timeout = (uint64_t)nanoseconds;
    return true;
}

static bool read_nodes(struct query_plan *plan, const struct api_arguments *arguments,
                       struct buffer *error)
{
    size_t *count = &plan->node_count;
    struct span name;
    for (size_t at = 0; api_arguments_next(arguments, "node", &at, &name);) {
        if (name.size == 0)
            return buffer_refuse(error, "the parameter \"node\" needs the name of a member");
        size_t same = 0;
        while (same < *count && !span_equal(plan->nodes[same], name))
            same++;
        if (same == *count)
            plan->nodes[(*count)++] = name;
    }
    return true;
}

/* Members search a tag for the expression of a query, so it is sent with its anchors. */
static bool add_tag_filters(struct query_plan *plan, const struct peer_selection *selection,
                            struct buffer *error)
{
    for (size_t i = 0; i < selection->tag_count; i++) {
        size_t start = plan->expressions.size;
        expression_append_grouped(&plan->expressions, selection->tags[i].pattern);
        size_t size = plan->expressions.size - start;
        if (size > EXPRESSION_SIZE_MAX)
            return buffer_refuse(error, "a tag filter is longer than %d bytes with its anchors",
                                 EXPRESSION_SIZE_MAX);
        plan->tags[plan->parameters.tag_count++] =
            (struct tag){selection->tags[i].key, {.size = size}};
    }
    return !plan->expressions.failed || buffer_refuse(error, "out of memory");
}

/* The buffer no longer moves once all filters have been added. */
static void locate_expressions(struct query_plan *plan)
{
    size_t offset = 0;
    for (size_t i = 0; i < plan->parameters.tag_count; i++) {
        plan->tags[i].value.data = plan->expressions.data + offset;
        offset += plan->tags[i].value.size;
    }
}

/* --- services --- */

static bool is_named(const struct query_plan *plan, struct span name)
{
    for (size_t i = 0; i < plan->node_count; i++)
        if (span_equal(plan->nodes[i], name))
            return true;
    return plan->node_count == 0;
}

/* Lists the members to ask, and notes how they spell the service's tag. */
static bool list_instances(struct query_plan *plan, const struct serf *serf, struct buffer *error)
{
    struct member_view member;
    struct service service;
    for (uint32_t at = 0; serf_next_member(serf, &at, &member);) {
        if (!is_named(plan, member.name) || !peer_is_selected(&plan->selection, &member))
            continue;
        struct member_health health = member_health_of_view(&member);
        if (member_health_find_service(&health, plan->selection.service, &service))
            snprintf(plan->service_key, sizeof plan->service_key, SERVICE_TAG_PREFIX "%.*s",
                     SPAN_PRINT(service.name));
        if (!array_append(&plan->instances, &plan->instance_count, &member.name,
                          sizeof member.name))
            return buffer_refuse(error, "out of memory");
    }
    return true;
}

static bool select_alike(const struct serf *serf, const struct peer_selection *a,
                         const struct peer_selection *b)
{
    struct member_view member;
    for (uint32_t at = 0; serf_next_member(serf, &at, &member);)
        if (peer_is_selected(a, &member) != peer_is_selected(b, &member))
            return false;
    return true;
}

/* Expressions have no negation, and the keys of filters are case sensitive, so the filters only
 * cover health tags in their usual form. If some member has others, the instances are named. */
static bool add_service_filters(struct query_plan *plan, const struct serf *serf,
                                struct buffer *error)
{
    const struct peer_selection by_service = {.service = plan->selection.service};
    SCOPED(peer_selection_fini) struct peer_selection by_tags = {};
    if (!list_instances(plan, serf, error))
        return false;
    plan->selects_no_member = plan->instance_count == 0;
    if (plan->selects_no_member)
        return true;
    if (!peer_selection_add_tag(&by_tags, span_text(plan->service_key),
                                span_text(SERVICE_TAG_PASSING), error) ||
        !peer_selection_add_tag(&by_tags, span_text(HEALTH_TAG), span_text(HEALTH_TAG_NOT_FAILING),
                                error) ||
        !peer_selection_add_tag(&by_tags, span_text(MAINTENANCE_TAG), SPAN_EMPTY, error))
        return false;
    if (select_alike(serf, &by_service, &by_tags))
        return add_tag_filters(plan, &by_tags, error);
    plan->parameters.nodes = plan->instances;
    plan->parameters.node_count = plan->instance_count;
    return true;
}

/* --- the plan --- */

bool query_plan_init(struct query_plan *plan, const struct serf *serf,
                     const struct api_arguments *arguments, struct span payload,
                     struct buffer *error)
{
    buffer_init(&plan->expressions, API_REQUEST_SIZE_MAX);
    if (!peer_selection_init(&plan->selection, arguments, NULL, error) ||
        !read_nodes(plan, arguments, error))
        return false;
    plan->parameters = (struct serf_query_parameters){
        .name = arguments->name,
        .payload = payload,
        .nodes = plan->nodes,
        .node_count = plan->node_count,
        .tags = plan->tags,
        .acknowledge = true, /* lets the core retry with the members that missed the query */
        .statuses = true,
        .declines = true,
    };
    if (!read_timeout(arguments, &plan->parameters.timeout, error) ||
        !add_tag_filters(plan, &plan->selection, error) ||
        (plan->selection.service.size > 0 && !add_service_filters(plan, serf, error)))
        return false;
    locate_expressions(plan);
    return true;
}

void query_plan_fini(struct query_plan *plan)
{
    peer_selection_fini(&plan->selection);
    buffer_fini(&plan->expressions);
    free(plan->instances);
}
