/* The public RPC calls. Each builds a request body, sends it, and converts the response. */
#include "lib_rpc.h"

#include "lib_arguments.h"
#include "lib_error.h"
#include "lib_key_answer.h"
#include "lib_text.h"
#include "member_list.h"
#include "network_coordinate.h"
#include "pair_list.h"

#include <stdio.h>

enum { CALL_LIST_MAX = 1024 * 1024 };

static void write_tags(struct buffer *out, const struct cserf_tag *tags, size_t count)
{
    msgpack_write_map(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        msgpack_write_string_text(out, tags[i].key);
        msgpack_write_string_text(out, tags[i].value);
    }
}

/* A NULL expression matches everything, so it is left out. An empty one matches only an empty value. */
static void write_tag_filters(struct buffer *out, const struct cserf_tag *tags, size_t count)
{
    uint32_t given = 0;
    for (size_t i = 0; i < count; i++)
        given += tags[i].value != NULL;
    msgpack_write_map(out, given);
    for (size_t i = 0; i < count; i++) {
        if (!tags[i].value)
            continue;
        msgpack_write_string_text(out, tags[i].key);
        msgpack_write_string_text(out, tags[i].value);
    }
}

static enum cserf_code too_large(struct cserf_error *error)
{
    return lib_fail(error, CSERF_INVALID, "the request is larger than the limit of 1 MiB");
}

/* --- members --- */

static enum cserf_code list_members(struct cserf_rpc *rpc, enum rpc_command command,
                                    const void *body, cserf_node_callback *callback, void *context,
                                    struct cserf_error *error)
{
    struct span answer;
    struct member_list list;
    enum cserf_code code = rpc_call(rpc, command, body, &answer, error);
    if (code != CSERF_OK)
        return code;
    BUFFER(reason, 1024);
    if (!member_list_read(&list, answer, &reason))
        code = rpc_malformed(error);
    for (size_t i = 0; i < list.count && code == CSERF_OK; i++) {
        const struct cserf_node *node = node_view_from_rpc_member(&rpc->view, &list.members[i]);
        if (node)
            callback(context, node);
        else
            code = lib_no_memory(error);
    }
    member_list_fini(&list);
    return code;
}

enum cserf_code cserf_rpc_members(struct cserf_rpc *rpc, cserf_node_callback *callback,
                                  void *context, struct cserf_error *error)
{
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    return rpc_exit(rpc, list_members(rpc, RPC_MEMBERS, NULL, callback, context, error));
}

enum cserf_code cserf_rpc_members_filtered(struct cserf_rpc *rpc, const char *name,
                                           const char *status, const struct cserf_tag *tags,
                                           size_t tag_count, cserf_node_callback *callback,
                                           void *context, struct cserf_error *error)
{
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    BUFFER(tag_map, CALL_LIST_MAX);
    write_tag_filters(&tag_map, tags, tag_count);
    const struct rpc_members_filtered body = {
        .name = span_text(name), .status = span_text(status), .tags = buffer_span(&tag_map)};
    code = tag_map.failed
               ? too_large(error)
               : list_members(rpc, RPC_MEMBERS_FILTERED, &body, callback, context, error);
    return rpc_exit(rpc, code);
}

enum cserf_code cserf_rpc_join(struct cserf_rpc *rpc, const char *const *addresses, size_t count,
                               bool replay, unsigned *contacted, struct cserf_error *error)
{
    struct span answer = SPAN_EMPTY;
    struct rpc_join_response response = {};
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    BUFFER(list, CALL_LIST_MAX);
    rpc_write_texts(&list, addresses, count);
    const struct rpc_join body = {buffer_span(&list), replay};
    code = list.failed ? too_large(error) : rpc_call(rpc, RPC_JOIN, &body, &answer, error);
    if (code == CSERF_OK && !rpc_read(answer, &rpc_join_response_structure, &response))
        code = rpc_malformed(error);
    if (contacted)
        *contacted = response.num > 0 ? (unsigned)response.num : 0;
    return rpc_exit(rpc, code);
}

enum cserf_code cserf_rpc_leave(struct cserf_rpc *rpc, struct cserf_error *error)
{
    return rpc_simple_call(rpc, RPC_LEAVE, NULL, error);
}

enum cserf_code cserf_rpc_force_leave(struct cserf_rpc *rpc, const char *name, bool prune,
                                      struct cserf_error *error)
{
    const struct rpc_force_leave body = {span_text(name), prune};
    return rpc_simple_call(rpc, RPC_FORCE_LEAVE, &body, error);
}

enum cserf_code cserf_rpc_set_tags(struct cserf_rpc *rpc, const struct cserf_tag *set,
                                   size_t set_count, const char *const *deleted,
                                   size_t deleted_count, struct cserf_error *error)
{
    BUFFER(set_map, CALL_LIST_MAX);
    BUFFER(deleted_list, CALL_LIST_MAX);
    write_tags(&set_map, set, set_count);
    rpc_write_texts(&deleted_list, deleted, deleted_count);
    const struct rpc_tags body = {.delete_tags = buffer_span(&deleted_list),
                                  .tags = buffer_span(&set_map)};
    return set_map.failed || deleted_list.failed ? too_large(error)
                                                 : rpc_simple_call(rpc, RPC_TAGS, &body, error);
}

/* --- events and queries --- */

enum cserf_code cserf_rpc_user_event(struct cserf_rpc *rpc, const char *name, const void *payload,
                                     size_t payload_size, bool coalesce, struct cserf_error *error)
{
    return cserf_rpc_user_event_sent(rpc, name, payload, payload_size, coalesce, 0, error);
}

enum cserf_code cserf_rpc_user_event_sent(struct cserf_rpc *rpc, const char *name,
                                          const void *payload, size_t payload_size, bool coalesce,
                                          uint32_t timeout_ms, struct cserf_error *error)
{
    const struct rpc_event body = {.coalesce = coalesce,
                                   .name = span_text(name),
                                   .payload = span_make(payload, payload_size),
                                   .wait = (int64_t)(timeout_ms * NANOSECONDS_PER_MS)};
    return rpc_simple_call(rpc, RPC_EVENT, &body, error);
}

enum cserf_code cserf_rpc_respond(struct cserf_rpc *rpc, uint64_t query, const void *payload,
                                  size_t payload_size, struct cserf_error *error)
{
    const struct rpc_respond body = {query, span_make(payload, payload_size)};
    return rpc_simple_call(rpc, RPC_RESPOND, &body, error);
}

static enum cserf_code wait_for_answers(struct cserf_rpc *rpc, const struct subscription *to,
                                        uint64_t timeout, struct cserf_error *error)
{
    uint64_t deadline = loop_now() + timeout;
    BUFFER(reason, LIB_ERROR_SIZE_MAX);
    while (!to->done)
        if (!rpc_client_next(rpc->client, deadline, &reason))
            return rpc_failed(rpc, &reason, error);
    return lib_ok(error);
}

static enum cserf_code run_query(struct cserf_rpc *rpc, const struct rpc_query *body,
                                 const struct subscription *wanted, struct cserf_error *error)
{
    struct subscription *to = subscription_new(rpc, wanted);
    if (!to)
        return lib_no_memory(error);
    enum cserf_code code = rpc_call(rpc, RPC_QUERY, body, NULL, error);
    if (code == CSERF_OK)
        code = wait_for_answers(rpc, to, rpc_query_time_limit(body->timeout), error);
    subscription_free(to);
    return code;
}

enum cserf_code cserf_rpc_query(struct cserf_rpc *rpc, const char *name, const void *payload,
                                size_t payload_size, const struct cserf_query_options *options,
                                cserf_answer_callback *callback, void *context,
                                struct cserf_error *error)
{
    struct cserf_query_options full = query_options_of(options);
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    BUFFER(nodes, CALL_LIST_MAX);
    BUFFER(tags, CALL_LIST_MAX);
    rpc_write_texts(&nodes, full.nodes, full.node_count);
    write_tags(&tags, full.tags, full.tag_count);
    const struct rpc_query body = {
        .filter_nodes = full.node_count > 0 ? buffer_span(&nodes) : SPAN_EMPTY,
        .filter_tags = buffer_span(&tags),
        .name = span_text(name),
        .payload = span_make(payload, payload_size),
        .relay_factor = full.relay_factor,
        .request_ack = full.acks,
        .timeout = (int64_t)(full.timeout_ms * NANOSECONDS_PER_MS),
    };
    const struct subscription wanted = {.on_answer = callback, .context = context};
    code = nodes.failed || tags.failed ? too_large(error) : run_query(rpc, &body, &wanted, error);
    return rpc_exit(rpc, code);
}

/* --- keys --- */

/* Passes the report to the callback together with the error, because a failed key operation has a
 * report too. */
static enum cserf_code deliver_key_report(const struct rpc_key_response *response,
                                          const struct pair_list *keys,
                                          const struct pair_list *messages,
                                          cserf_key_report_callback *callback, void *context,
                                          struct cserf_error *error)
{
    struct key_answer *answer = key_answer_new(keys->count, messages->count);
    if (!answer)
        return lib_no_memory(error);
    answer->report.nodes = (uint32_t)response->num_nodes;
    answer->report.responses = (uint32_t)response->num_resp;
    answer->report.errors = (uint32_t)response->num_err;
    for (size_t i = 0; i < keys->count; i++) {
        struct msgpack_reader reader = msgpack_reader_of(keys->pairs[i].value);
        int64_t nodes = 0;
        msgpack_read_signed(&reader, &nodes);
        key_answer_add_key(answer, keys->pairs[i].key, (uint32_t)nodes, 0);
    }
    for (size_t i = 0; i < messages->count; i++)
        key_answer_add_message(answer, messages->pairs[i].key, messages->pairs[i].value);
    enum cserf_code code = answer->failed ? lib_no_memory(error) : error->code;
    callback(context, error, &answer->report);
    key_answer_free(answer);
    return code;
}

static enum cserf_code decode_key_report(struct span answer, cserf_key_report_callback *callback,
                                         void *context, struct cserf_error *error)
{
    struct rpc_key_response response;
    struct pair_list keys = {}, messages = {};
    if (!rpc_read(answer, &rpc_key_response_structure, &response))
        return rpc_malformed(error);
    BUFFER(reason, 1024);
    bool good = pair_list_read(&keys, response.keys, true, &reason) &&
                pair_list_read(&messages, response.messages, false, &reason);
    enum cserf_code code =
        !good      ? rpc_malformed(error)
        : callback ? deliver_key_report(&response, &keys, &messages, callback, context, error)
                   : error->code;
    pair_list_fini(&keys);
    pair_list_fini(&messages);
    return code;
}

enum cserf_code cserf_rpc_keys(struct cserf_rpc *rpc, enum cserf_key_operation operation,
                               const char *key, cserf_key_report_callback *callback, void *context,
                               struct cserf_error *error)
{
    static const enum rpc_command commands[] = {[CSERF_KEY_INSTALL] = RPC_INSTALL_KEY,
                                                [CSERF_KEY_USE] = RPC_USE_KEY,
                                                [CSERF_KEY_REMOVE] = RPC_REMOVE_KEY,
                                                [CSERF_KEY_LIST] = RPC_LIST_KEYS};
    const struct rpc_key body = {span_text(key ? key : "")};
    struct cserf_error own;
    struct span answer;
    if (!error)
        error = &own;
    if (operation < CSERF_KEY_INSTALL || operation > CSERF_KEY_LIST)
        return lib_fail(error, CSERF_INVALID,
                        "invalid key operation: expected install, use, remove or list");
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    code = rpc_call(rpc, commands[operation], &body, &answer, error);
    if (answer.size > 0)
        code = decode_key_report(answer, callback, context, error);
    return rpc_exit(rpc, code);
}

/* --- stats --- */

/* Calls back with one statistic. The section, key and value are stored in the same buffer. */
static bool deliver_stat(struct cserf_rpc *rpc, struct span section, const struct pair *pair,
                         cserf_stat_callback *callback, void *context)
{
    buffer_reset(&rpc->text);
    if (!append_c_text(&rpc->text, section) || !append_c_text(&rpc->text, pair->key) ||
        !append_c_text(&rpc->text, pair->value))
        return false;
    const char *first = (const char *)rpc->text.data, *second = first + strlen(first) + 1;
    callback(context, first, second, second + strlen(second) + 1);
    return true;
}

static bool deliver_section(struct cserf_rpc *rpc, const struct pair *section,
                            cserf_stat_callback *callback, void *context, struct buffer *reason)
{
    struct pair_list list;
    if (!pair_list_read(&list, section->value, false, reason))
        return false;
    bool good = true;
    for (size_t i = 0; good && i < list.count; i++)
        good = deliver_stat(rpc, section->key, &list.pairs[i], callback, context);
    pair_list_fini(&list);
    return good;
}

static enum cserf_code deliver_stats(struct cserf_rpc *rpc, struct span answer,
                                     cserf_stat_callback *callback, void *context,
                                     struct cserf_error *error)
{
    struct pair_list sections;
    BUFFER(reason, 1024);
    bool good = pair_list_read(&sections, answer, true, &reason);
    for (size_t i = 0; good && i < sections.count; i++)
        good = deliver_section(rpc, &sections.pairs[i], callback, context, &reason);
    pair_list_fini(&sections);
    return good ? CSERF_OK : rpc_malformed(error);
}

enum cserf_code cserf_rpc_stats(struct cserf_rpc *rpc, cserf_stat_callback *callback, void *context,
                                struct cserf_error *error)
{
    struct span answer;
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    code = rpc_call(rpc, RPC_STATS, NULL, &answer, error);
    if (code == CSERF_OK)
        code = deliver_stats(rpc, answer, callback, context, error);
    return rpc_exit(rpc, code);
}

/* --- coordinates --- */

/* A stats callback that appends the agent's node name to the buffer in `context`. */
static void take_own_name(void *context, const char *section, const char *key, const char *value)
{
    struct buffer *name = context;
    if (strcmp(section, "agent") == 0 && strcmp(key, "name") == 0)
        buffer_append_text(name, value);
}

static enum cserf_code find_coordinate(struct cserf_rpc *rpc, const char *name,
                                       struct network_coordinate *coordinate,
                                       struct cserf_error *error)
{
    const struct rpc_get_coordinate body = {span_text(name)};
    struct rpc_coordinate_response response;
    struct span answer;
    char text[CSERF_ERROR_TEXT_SIZE];
    enum cserf_code code = rpc_call(rpc, RPC_GET_COORDINATE, &body, &answer, error);
    if (code != CSERF_OK)
        return code;
    if (!rpc_read(answer, &rpc_coordinate_response_structure, &response) ||
        (response.ok && !network_coordinate_read(response.coord, coordinate)))
        return rpc_malformed(error);
    if (response.ok)
        return CSERF_OK;
    snprintf(text, sizeof text, "the agent has no coordinate for a member '%s'", name);
    return lib_fail(error, CSERF_REFUSED, text);
}

static enum cserf_code estimate(struct cserf_rpc *rpc, const char *from, const char *to,
                                double *rtt_ms, struct cserf_error *error)
{
    struct network_coordinate a, b;
    enum cserf_code code = find_coordinate(rpc, from, &a, error);
    if (code == CSERF_OK)
        code = find_coordinate(rpc, to, &b, error);
    if (code == CSERF_OK)
        *rtt_ms = network_coordinate_distance(&a, &b) * 1000;
    return code;
}

enum cserf_code cserf_rpc_rtt(struct cserf_rpc *rpc, const char *from, const char *to,
                              double *rtt_ms, struct cserf_error *error)
{
    struct span answer;
    enum cserf_code code = rpc_enter(rpc, error);
    if (code != CSERF_OK)
        return code;
    BUFFER(name, LIB_ERROR_SIZE_MAX);
    if (!to) {
        code = rpc_call(rpc, RPC_STATS, NULL, &answer, error);
        if (code == CSERF_OK)
            code = deliver_stats(rpc, answer, take_own_name, &name, error);
        to = buffer_text(&name);
    }
    if (code == CSERF_OK)
        code = estimate(rpc, from, to, rtt_ms, error);
    return rpc_exit(rpc, code);
}
