#include "responders.h"

#include "readable_text.h"

#include <stdlib.h>

/* The filters of members stand between "^" and "$"; those of queries match anywhere. */
static bool widen_filters(struct span tags, struct buffer *out)
{
    struct rpc_walker walker;
    struct span key, expression;
    bool good = rpc_map_open(&walker, tags);
    BUFFER(wide, RPC_STRING_SIZE_MAX);
    msgpack_write_map(out, good ? walker.left : 0);
    while (good && rpc_map_next(&walker, &key, &expression)) {
        buffer_reset(&wide);
        buffer_append_text(&wide, "(?s:.*)(?:");
        buffer_append_span(&wide, expression);
        buffer_append_text(&wide, ")(?s:.*)");
        msgpack_write_string(out, key);
        msgpack_write_string(out, buffer_span(&wide));
        good = !wide.failed;
    }
    return good && !walker.failed && !out->failed;
}

static bool is_named(struct span nodes, struct span name)
{
    struct rpc_walker walker;
    struct span node;
    if (!rpc_list_open(&walker, nodes) || walker.left == 0)
        return true;
    while (rpc_list_next(&walker, &node))
        if (span_equal(node, name))
            return true;
    return false;
}

static bool take_members(struct awaited *awaited, struct span answer, struct span nodes,
                         struct buffer *error)
{
    if (!member_list_read(&awaited->list, answer, error))
        return false;
    awaited->states = calloc(awaited->list.count + 1, sizeof *awaited->states);
    if (!awaited->states) {
        member_list_fini(&awaited->list);
        return buffer_refuse(error, "out of memory");
    }
    for (size_t i = 0; i < awaited->list.count; i++) {
        if (!is_named(nodes, awaited->list.members[i].name))
            continue;
        awaited->states[i] = AWAITED;
        awaited->count++;
    }
    return true;
}

bool awaited_ask(struct awaited *awaited, struct rpc_client *client, const struct rpc_query *query,
                 struct buffer *error)
{
    const struct rpc_stream stream = {span_text("member-failed,member-leave,member-reap")};
    struct span answer;
    BUFFER(tags, RPC_REQUEST_SIZE_MAX);
    *awaited = (struct awaited){0};
    if (!widen_filters(query->filter_tags, &tags))
        return buffer_refuse(error, "the tag filters are too long");
    const struct rpc_members_filtered members = {SPAN_EMPTY, span_text("alive"),
                                                 buffer_span(&tags)};
    return rpc_client_call(client, RPC_STREAM, &stream, RPC_ANSWER_TIMEOUT_NS, NULL, error) &&
           rpc_client_call(client, RPC_MEMBERS_FILTERED, &members, RPC_ANSWER_TIMEOUT_NS, &answer,
                           error) &&
           take_members(awaited, answer, query->filter_nodes, error);
}

void awaited_fini(struct awaited *awaited)
{
    member_list_fini(&awaited->list);
    free(awaited->states);
}

void awaited_end(struct awaited *awaited, struct span name, enum awaited_state state)
{
    size_t place = member_list_find(&awaited->list, name);
    if (place == awaited->list.count || awaited->states[place] == NOT_ASKED ||
        awaited->states[place] == ANSWERED)
        return;
    awaited->count -= awaited->states[place] == AWAITED;
    awaited->states[place] = state;
}

void awaited_append_silent(const struct awaited *awaited, struct buffer *out)
{
    size_t start = out->size;
    for (size_t i = 0; i < awaited->list.count; i++) {
        if (awaited->states[i] != AWAITED && awaited->states[i] != GONE)
            continue;
        buffer_append_text(out, out->size > start ? ", " : "");
        buffer_append_readable(out, awaited->list.members[i].name);
        buffer_append_text(out, awaited->states[i] == GONE ? " (gone)" : "");
    }
}
