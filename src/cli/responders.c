/* Selects the members that a query will reach, and tracks which of them have answered.
 *
 * The tag filters are not passed to the agent's members-filtered command. That command anchors its
 * patterns and has its own limits, whereas a query's patterns match anywhere in the value. */
#include "responders.h"

#include "expression.h"
#include "readable_text.h"

#include <stdlib.h>

/* Marks the members named in the -node list as pending, or all members if the list is empty. */
static void select_by_name(struct responders *responders, struct span nodes)
{
    struct rpc_walker walker;
    struct span name;
    if (!rpc_list_open(&walker, nodes) || walker.left == 0) {
        for (size_t i = 0; i < responders->list.count; i++)
            responders->states[i] = RESPONDER_PENDING;
        return;
    }
    while (rpc_list_next(&walker, &name)) {
        size_t position = member_list_find(&responders->list, name);
        if (position < responders->list.count)
            responders->states[position] = RESPONDER_PENDING;
    }
}

/* Deselects the members whose tag does not match. As on an agent, a missing tag is empty. */
static bool filter_by_tag(struct responders *responders, struct span key, struct span pattern,
                          struct buffer *error)
{
    size_t start = error->size;
    struct expression *expression = expression_new(pattern, EXPRESSION_ANYWHERE, error);
    if (!expression)
        return buffer_introduce(error, start, "Failed to compile regex: ");
    for (size_t i = 0; i < responders->list.count; i++) {
        struct span value;
        member_find_tag(&responders->list.members[i], key, &value);
        if (responders->states[i] == RESPONDER_PENDING &&
            expression_match(expression, value) != EXPRESSION_YES)
            responders->states[i] = RESPONDER_NOT_SELECTED;
    }
    expression_free(expression);
    return true;
}

bool responders_select(struct responders *responders, const struct rpc_query *query,
                       struct buffer *error)
{
    struct rpc_walker walker;
    struct span key, pattern;
    free(responders->states);
    responders->pending = 0;
    responders->states = calloc(responders->list.count + 1, sizeof *responders->states);
    if (!responders->states)
        return buffer_refuse(error, "out of memory");
    select_by_name(responders, query->filter_nodes);
    if (rpc_map_open(&walker, query->filter_tags))
        while (rpc_map_next(&walker, &key, &pattern))
            if (!filter_by_tag(responders, key, pattern, error))
                return false;
    for (size_t i = 0; i < responders->list.count; i++)
        responders->pending += responders->states[i] == RESPONDER_PENDING;
    responders->selected = responders->pending;
    return true;
}

bool responders_fetch(struct responders *responders, struct rpc_client *client,
                      const struct rpc_query *query, uint64_t timeout, struct buffer *error)
{
    static const uint8_t empty_map[] = {0x80};
    const struct rpc_stream departures = {.type =
                                              span_text("member-failed,member-leave,member-reap")};
    const struct rpc_members_filtered alive = {.status = span_text("alive"),
                                               .tags = span_make(empty_map, sizeof empty_map)};
    struct span answer;
    *responders = (struct responders){};
    if (rpc_client_call(client, RPC_STREAM, &departures, timeout, NULL, error) &&
        rpc_client_call(client, RPC_MEMBERS_FILTERED, &alive, timeout, &answer, error) &&
        member_list_read(&responders->list, answer, error) &&
        responders_select(responders, query, error))
        return true;
    responders_fini(responders);
    return false;
}

void responders_fini(struct responders *responders)
{
    member_list_fini(&responders->list);
    free(responders->states);
    *responders = (struct responders){};
}

void responders_mark(struct responders *responders, struct span name, enum responder_state state)
{
    size_t position = member_list_find(&responders->list, name);
    if (position == responders->list.count)
        return;
    enum responder_state *current = &responders->states[position];
    if (*current == RESPONDER_NOT_SELECTED || *current == RESPONDER_ANSWERED)
        return;
    responders->pending -= *current == RESPONDER_PENDING;
    *current = state;
}

void responders_append_silent(const struct responders *responders, struct buffer *out)
{
    size_t start = out->size;
    for (size_t i = 0; i < responders->list.count; i++) {
        enum responder_state state = responders->states[i];
        if (state != RESPONDER_PENDING && state != RESPONDER_GONE)
            continue;
        buffer_append_text(out, out->size > start ? ", " : "");
        buffer_append_readable(out, responders->list.members[i].name);
        buffer_append_text(out, state == RESPONDER_GONE ? " (gone)" : "");
    }
}

void responders_append_unreached(const struct responders *responders, const struct text_list *nodes,
                                 struct buffer *out)
{
    const char *excluded =
        responders->by_service ? " (excluded by -service or -tag)" : " (excluded by -tag)";
    for (size_t i = 0; i < nodes->count; i++) {
        struct span name = span_text(nodes->values[i]);
        size_t position = member_list_find(&responders->list, name);
        bool is_alive = position < responders->list.count;
        if (is_alive && responders->states[position] != RESPONDER_NOT_SELECTED)
            continue;
        buffer_append_text(out, out->size > 0 ? ", " : "");
        buffer_append_readable(out, name);
        buffer_append_text(out, is_alive ? excluded : " (not a live member)");
    }
}
