/* The commands that read members and their coordinates (agent specification, 4.4). */
#include "rpc_session.h"

#include "coordinate.h"
#include "member_record.h"
#include "members_filter.h"
#include "serf_message.h"
#include "tag_keys.h"

/* --- lists --- */

static void respond_no_members(struct rpc_session *session, const struct rpc_request *request,
                               struct span error)
{
    static const uint8_t none[] = {0x81, 0xa7, 'M', 'e', 'm', 'b', 'e', 'r', 's', 0x90};
    rpc_session_respond(session, request->header.seq, error, span_make(none, sizeof none));
}

/* Replaces the contents of `out` with metadata that has only the selected tags of `meta`, in their
 * order. Returns false if memory runs out. */
static bool select_tags(struct span meta, const struct tag_keys *keys, struct buffer *out)
{
    static const uint8_t header[] = {TAGS_MAGIC, 0xde, 0, 0}; /* a map with a 16-bit count */
    struct tag_reader reader;
    struct span key, value;
    uint16_t count = 0;
    buffer_reset(out);
    buffer_append(out, header, sizeof header);
    if (tag_reader_open(&reader, meta))
        while (tag_reader_next(&reader, &key, &value)) {
            if (!tag_keys_contain(keys, key))
                continue;
            msgpack_write_string(out, key);
            msgpack_write_string(out, value);
            count++;
        }
    if (out->failed)
        return false;
    out->data[2] = (uint8_t)(count >> 8);
    out->data[3] = (uint8_t)count;
    return true;
}

/* Encodes the members that match `filter` into the server's `items`, with the tags in `keys`. NULL
 * selects all members, or all tags. Returns false if an expression exceeds the matcher's limit. */
static bool collect_members(struct rpc_server *server, const struct members_filter *filter,
                            const struct tag_keys *keys, uint32_t *count)
{
    const struct serf *serf = node_serf(server->config.node);
    uint32_t position = 0;
    struct member_view member;
    *count = 0;
    agent_metrics_time(server->config.metrics); /* adjusts the history for clock steps */
    buffer_reset(&server->items);
    while (serf_next_member(serf, &position, &member)) {
        enum expression_result result =
            filter ? members_filter_match(filter, &member) : EXPRESSION_YES;
        if (result == EXPRESSION_TOO_COSTLY)
            return false;
        if (result == EXPRESSION_NO)
            continue;
        struct member_history_entry copy;
        const struct member_history_entry *history =
            member_history_current(&server->config.metrics->members, &member, &copy);
        if (keys && select_tags(member.meta, keys, &server->body))
            member.meta = buffer_span(&server->body);
        member_record_append(&server->items, &server->tags, &member, history);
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
                           span_text("the member list is too long for one response"));
    else
        rpc_session_end_response(session);
}

void rpc_run_members(struct rpc_session *session, const struct rpc_request *request)
{
    uint32_t count;
    collect_members(session->server, NULL, NULL, &count);
    respond_collected(session, request, count);
}

static void respond_filtered(struct rpc_session *session, const struct rpc_request *request,
                             const struct tag *tags, size_t tag_count, const struct tag_keys *keys)
{
    const struct rpc_members_filtered *body = &request->members_filtered;
    uint32_t count;
    BUFFER(error, 2 * EXPRESSION_SIZE_MAX);
    struct members_filter *filter =
        members_filter_new(body->name, body->status, tags, tag_count, &error);
    bool matched = filter && collect_members(session->server, filter, keys, &count);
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

/* Returns false if it has answered the request with an error. */
static bool read_tag_keys(struct rpc_session *session, const struct rpc_request *request,
                          struct tag_keys *keys)
{
    struct rpc_walker walker;
    struct span key;
    bool is_list = rpc_list_open(&walker, request->members_filtered.tag_keys);
    while (is_list && rpc_list_next(&walker, &key))
        if (!tag_keys_add(keys, key)) {
            respond_no_members(session, request,
                               span_text("more than 256 tag keys, or 32 KiB of them"));
            return false;
        }
    if (is_list && !walker.failed)
        return true;
    rpc_refuse_body(session, "'TagKeys' must be a list of strings");
    return false;
}

void rpc_run_members_filtered(struct rpc_session *session, const struct rpc_request *request)
{
    struct tag_keys keys = {};
    struct tag tags[MEMBERS_FILTER_TAGS_MAX];
    size_t count = 0;
    struct rpc_walker walker;
    struct tag tag;
    bool map = rpc_map_open(&walker, request->members_filtered.tags);
    while (map && count < MEMBERS_FILTER_TAGS_MAX && rpc_map_next(&walker, &tag.key, &tag.value))
        tags[count++] = tag;
    if (!map || walker.failed)
        rpc_refuse_body(session, "'Tags' must be a map of strings");
    else if (walker.left > 0)
        respond_no_members(session, request, span_text("more than 64 tag filters"));
    else if (read_tag_keys(session, request, &keys))
        respond_filtered(session, request, tags, count, keys.count > 0 ? &keys : NULL);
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
    server->body.failed |= server->items.failed;
    rpc_session_respond_with_body(session, request->header.seq, SPAN_EMPTY);
}
