/* The commands that read members and their coordinates (agent specification, 4.4). */

#include "coordinate.h"
#include "rpc_session.h"
#include "serf_message.h"

#include <stdlib.h>

/* --- filters --- */

/* The filters of one request, compiled once and then matched with each member. */

struct tag_filter {
    struct span key; /* borrowed */
    struct expression *value;
};

struct members_filter {
    struct expression *name, *status; /* NULL: any */
    size_t tag_count;
    struct tag_filter tags[];
};

static bool compile(struct span pattern, struct expression **expression, struct buffer *error)
{
    size_t start = error->size;
    *expression = expression_new(pattern, EXPRESSION_WHOLE, error);
    if (!*expression)
        buffer_introduce(error, start, "Failed to compile regex: ");
    return *expression != NULL;
}

static bool compile_all(struct members_filter *filter, struct span name, struct span status,
                        const struct tag *tags, size_t tag_count, struct buffer *error)
{
    if (name.size > 0 && !compile(name, &filter->name, error))
        return false;
    if (status.size > 0 && !compile(status, &filter->status, error))
        return false;
    for (; filter->tag_count < tag_count; filter->tag_count++) {
        struct tag_filter *tag = &filter->tags[filter->tag_count];
        tag->key = tags[filter->tag_count].key;
        if (!compile(tags[filter->tag_count].value, &tag->value, error))
            return false;
    }
    return true;
}

struct members_filter *members_filter_new(struct span name, struct span status,
                                          const struct tag *tags, size_t tag_count,
                                          struct buffer *error)
{
    if (tag_count > MEMBERS_FILTER_TAGS_MAX) {
        buffer_printf(error, "%zu tag filters are more than the limit of %d", tag_count,
                      MEMBERS_FILTER_TAGS_MAX);
        return NULL;
    }
    struct members_filter *filter =
        allocate_or_refuse(sizeof *filter + tag_count * sizeof filter->tags[0], error);
    if (filter && !compile_all(filter, name, status, tags, tag_count, error)) {
        members_filter_free(filter);
        return NULL;
    }
    return filter;
}

void members_filter_free(struct members_filter *filter)
{
    if (!filter)
        return;
    for (size_t i = 0; i < filter->tag_count; i++)
        expression_free(filter->tags[i].value);
    expression_free(filter->name);
    expression_free(filter->status);
    free(filter);
}

/* --- matching --- */

static enum expression_result match(const struct expression *expression, struct span text)
{
    return expression ? expression_match(expression, text) : EXPRESSION_YES;
}

enum expression_result members_filter_match(const struct members_filter *filter,
                                            const struct member_view *member)
{
    struct span status = span_text(member_status_name(member->status));
    enum expression_result result = match(filter->name, member->name);
    if (result == EXPRESSION_YES)
        result = match(filter->status, status);
    for (size_t i = 0; result == EXPRESSION_YES && i < filter->tag_count; i++)
        result = match(filter->tags[i].value, tag_find(member->meta, filter->tags[i].key));
    return result;
}

/* --- lists --- */

static void respond_no_members(struct rpc_session *session, const struct rpc_request *request,
                               struct span error)
{
    static const uint8_t none[] = {0x81, 0xa7, 'M', 'e', 'm', 'b', 'e', 'r', 's', 0x90};
    rpc_session_respond(session, request->header.seq, error, span_make(none, sizeof none));
}

/* Encodes the members that pass the filter into `items`. False when it is too costly. */
static bool collect_members(struct rpc_server *server, const struct members_filter *filter,
                            uint32_t *count)
{
    const struct serf *serf = node_serf(server->config.node);
    uint32_t position = 0;
    struct member_view member;
    *count = 0;
    agent_metrics_time(server->config.metrics); /* may move the times of the history */
    buffer_reset(&server->items);
    while (serf_next_member(serf, &position, &member)) {
        enum expression_result result = members_filter_match(filter, &member);
        if (result == EXPRESSION_TOO_COSTLY)
            return false;
        if (result == EXPRESSION_NO)
            continue;
        member_record_append(&server->items, &server->tags, &member,
                             member_history_find(&server->config.metrics->members, member.name));
        ++*count;
    }
    return true;
}

static void respond_collected(struct rpc_session *session, const struct rpc_request *request,
                              uint32_t count)
{
    struct rpc_server *server = session->server;
    struct buffer *out = &server->output;
    rpc_session_begin_response(session, request->header.seq, SPAN_EMPTY);
    msgpack_write_map(out, 1);
    msgpack_write_string_text(out, "Members");
    msgpack_write_array(out, count);
    buffer_append_span(out, buffer_span(&server->items));
    if (out->failed || server->items.failed)
        respond_no_members(session, request,
                           span_text("the list of members is too long for one answer"));
    else
        rpc_session_end_response(session);
}

void rpc_run_members(struct rpc_session *session, const struct rpc_request *request)
{
    static const struct members_filter all;
    uint32_t count;
    collect_members(session->server, &all, &count);
    respond_collected(session, request, count);
}

static void respond_filtered(struct rpc_session *session, const struct rpc_request *request,
                             const struct tag *tags, size_t tag_count)
{
    const struct rpc_members_filtered *body = &request->members_filtered;
    uint32_t count;
    BUFFER(error, 2 * EXPRESSION_SIZE_MAX);
    struct members_filter *filter =
        members_filter_new(body->name, body->status, tags, tag_count, &error);
    bool matched = filter && collect_members(session->server, filter, &count);
    if (filter && !matched)
        buffer_append_text(&error, "a regular expression takes too many steps to match");
    if (matched) {
        respond_collected(session, request, count);
    } else {
        rpc_log_refusal(session, buffer_text(&error));
        respond_no_members(session, request, buffer_span(&error));
    }
    members_filter_free(filter);
}

void rpc_run_members_filtered(struct rpc_session *session, const struct rpc_request *request)
{
    struct tag tags[MEMBERS_FILTER_TAGS_MAX];
    size_t count = 0;
    struct rpc_walker walker;
    struct tag tag;
    bool map = rpc_map_open(&walker, request->members_filtered.tags);
    while (map && count < MEMBERS_FILTER_TAGS_MAX && rpc_map_next(&walker, &tag.key, &tag.value))
        tags[count++] = tag;
    if (!map || walker.failed)
        rpc_refuse_body(session, "'Tags' is no map of strings");
    else if (walker.left > 0)
        respond_no_members(session, request, span_text("more than 64 tag filters"));
    else
        respond_filtered(session, request, tags, count);
}

/* --- coordinates --- */

static void append_coordinate(struct rpc_server *server, const struct coordinate *coordinate)
{
    struct buffer *vector = &server->tags;
    buffer_reset(vector);
    msgpack_write_array(vector, COORDINATE_DIMENSIONS);
    for (int i = 0; i < COORDINATE_DIMENSIONS; i++)
        msgpack_write_double(vector, coordinate->vector[i]);
    const struct rpc_coordinate message = {
        .adjustment = coordinate->adjustment,
        .error = coordinate->error,
        .height = coordinate->height,
        .vec = buffer_span(vector),
    };
    msgpack_write_structure(&server->items, &rpc_coordinate_structure, MSGPACK_RPC, &message);
}

void rpc_run_get_coordinate(struct rpc_session *session, const struct rpc_request *request)
{
    struct rpc_server *server = session->server;
    struct coordinate coordinate;
    struct rpc_coordinate_response response = {.ok = serf_coordinate(node_serf(server->config.node),
                                                                     request->get_coordinate.node,
                                                                     &coordinate)};
    buffer_reset(&server->items);
    buffer_reset(&server->body);
    if (response.ok)
        append_coordinate(server, &coordinate);
    else
        msgpack_write_structure(&server->items, &rpc_coordinate_structure, MSGPACK_RPC,
                                &(struct rpc_coordinate){.adjustment = 0});
    response.coord = buffer_span(&server->items);
    msgpack_write_structure(&server->body, &rpc_coordinate_response_structure, MSGPACK_RPC,
                            &response);
    rpc_session_respond(session, request->header.seq, SPAN_EMPTY, buffer_span(&server->body));
}
