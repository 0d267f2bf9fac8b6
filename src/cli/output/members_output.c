#include "members_output.h"

#include "base64.h"
#include "endpoint.h"
#include "json_reader.h"
#include "readable_text.h"

#include <inttypes.h>
#include <time.h>

void member_append_ip(struct buffer *out, const struct rpc_member *member)
{
    struct endpoint endpoint;
    if (endpoint_from_bytes(&endpoint, member->addr, member->port)) {
        buffer_append_text(out, ADDRESS_TEXT(&endpoint));
        return;
    }
    buffer_append_u8(out, '?');
    for (size_t i = 0; i < member->addr.size; i++)
        buffer_printf(out, "%02x", member->addr.data[i]);
}

void member_append_host(struct buffer *out, const struct rpc_member *member)
{
    struct endpoint endpoint;
    bool v6 =
        endpoint_from_bytes(&endpoint, member->addr, member->port) && endpoint.address_size == 16;
    buffer_append_text(out, v6 ? "[" : "");
    member_append_ip(out, member);
    buffer_append_text(out, v6 ? "]" : "");
}

void member_append_address(struct buffer *out, const struct rpc_member *member)
{
    member_append_host(out, member);
    buffer_printf(out, ":%u", member->port);
}

void append_time(struct buffer *out, uint64_t seconds)
{
    char text[32];
    time_t time = (time_t)seconds;
    struct tm parts;
    if (gmtime_r(&time, &parts))
        buffer_append(out, text, strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts));
}

bool member_append_tags(struct buffer *out, const struct rpc_member *member)
{
    SCOPED(pair_list_fini) struct pair_list tags = {0};
    bool good = pair_list_read(&tags, member->tags, false, IGNORED_ERROR);
    for (size_t i = 0; i < tags.count; i++) {
        buffer_append_text(out, i > 0 ? "," : "");
        buffer_append_readable(out, tags.pairs[i].key);
        buffer_append_u8(out, '=');
        buffer_append_readable(out, tags.pairs[i].value);
    }
    return good;
}

/* Scripts expect the versions at the end of the row, so newer facts are in JSON only. */
static bool append_row(struct buffer *out, const struct rpc_member *member, bool detailed)
{
    buffer_append_readable(out, member->name);
    buffer_append_u8(out, '|');
    member_append_address(out, member);
    buffer_append_u8(out, '|');
    buffer_append_readable(out, member->status);
    buffer_append_u8(out, '|');
    bool good = member_append_tags(out, member);
    if (detailed)
        buffer_printf(out, "|Protocol Version: %u|Available Protocol Range: [%u, %u]",
                      member->delegate_cur, member->delegate_min, member->delegate_max);
    return good;
}

bool members_text(const struct member_list *list, bool detailed, struct buffer *out)
{
    SCOPED(table_fini) struct table table;
    table_init(&table);
    bool good = true;
    for (size_t i = 0; good && i < list->count; i++) {
        good = append_row(&table.text, &list->members[i], detailed);
        table_end_row(&table);
    }
    return good && table_format(&table, out) && buffer_append_u8(out, '\n');
}

/* NULL when the tags are malformed, or memory is out. */
static json_t *tags_json(const struct rpc_member *member)
{
    SCOPED(pair_list_fini) struct pair_list tags = {0};
    return pair_list_read(&tags, member->tags, false, IGNORED_ERROR) ? json_pairs(&tags) : NULL;
}

json_t *json_address(const struct rpc_member *member)
{
    BUFFER(address, 1024);
    member_append_address(&address, member);
    return json_text(buffer_span(&address));
}

json_t *json_time(uint64_t seconds)
{
    BUFFER(time, 64);
    append_time(&time, seconds);
    return json_text(buffer_span(&time));
}

static json_t *member_json(const struct rpc_member *member, bool detailed)
{
    json_t *protocol = JSON_OBJECT({"max", json_number(member->delegate_max)},
                                   {"min", json_number(member->delegate_min)},
                                   {"version", json_number(member->delegate_cur)});
    json_t *object = JSON_OBJECT({"name", json_text(member->name)}, {"addr", json_address(member)},
                                 {"port", json_number(member->port)}, {"tags", tags_json(member)},
                                 {"status", json_text(member->status)}, {"protocol", protocol});
    if (detailed && member->since > 0) {
        json_object_set_new(object, "since", json_time(member->since));
        json_object_set_new(object, "failures", json_number(member->failures));
    }
    return object;
}

/* One member is printed after the other, because a value takes many times the memory of its text. */
bool members_json(const struct member_list *list, bool detailed, struct buffer *out)
{
    bool good = true;
    buffer_append_text(out, "{\n  \"members\": ");
    for (size_t i = 0; i < list->count; i++) {
        json_t *member = member_json(&list->members[i], detailed);
        good = good && json_is_object(json_object_get(member, "tags"));
        buffer_append_text(out, i > 0 ? ",\n    " : "[\n    ");
        json_print_new(out, member, 2);
    }
    buffer_append_text(out, list->count > 0 ? "\n  ]\n}\n" : "null\n}\n");
    return good && !out->failed;
}

/* --- what an agent streams --- */

static json_t *event_json(struct span event)
{
    return JSON_OBJECT({"time", json_time((uint64_t)time(NULL))}, {"event", json_text(event)});
}

static void append_line_new(struct buffer *out, json_t *object)
{
    json_print_new(out, object, JSON_IN_ONE_LINE);
    buffer_append_u8(out, '\n');
}

void event_json_member(struct buffer *out, struct span event, const struct rpc_member *member)
{
    json_t *object = event_json(event);
    json_object_set_new(object, "name", json_text(member->name));
    json_object_set_new(object, "addr", json_address(member));
    json_object_set_new(object, "port", json_number(member->port));
    json_object_set_new(object, "status", json_text(member->status));
    json_object_set_new(object, "tags", tags_json(member));
    append_line_new(out, object);
}

static void append_members(struct buffer *out, struct span record)
{
    struct rpc_member_event_record change;
    struct rpc_walker walker;
    struct rpc_member member;
    if (rpc_read(record, &rpc_member_event_record_structure, &change) &&
        rpc_list_open(&walker, change.members))
        while (rpc_member_next(&walker, &member))
            event_json_member(out, change.event, &member);
}

void event_json_record(struct buffer *out, struct span record)
{
    struct rpc_user_event_record event; /* a query has the same fields, and an ID */
    if (!rpc_read(record, &rpc_user_event_record_structure, &event))
        return;
    bool query = span_equal_text(event.event, "query");
    if (!query && !span_equal_text(event.event, "user")) {
        append_members(out, record);
        return;
    }
    json_t *object = event_json(event.event);
    json_object_set_new(object, "name", json_text(event.name));
    json_object_set_new(object, "ltime", json_number(event.ltime));
    json_object_set_new(object, "payload", json_text(event.payload));
    if (!is_utf8(event.payload)) {
        BUFFER(exact, 2 * event.payload.size + 4);
        base64_encode(event.payload, &exact);
        json_object_set_new(object, "payload_base64", json_text(buffer_span(&exact)));
    }
    if (!query)
        json_object_set_new(object, "coalesce", json_boolean(event.coalesce));
    append_line_new(out, object);
}

void event_json_log(struct buffer *out, struct span line)
{
    json_t *object = event_json(span_text("log"));
    json_object_set_new(object, "line", json_text(line));
    append_line_new(out, object);
}

/* --- any value --- */

static void append_bytes(struct buffer *out, struct span bytes, bool outermost)
{
    buffer_append_text(out, outermost ? "[]byte{" : "[]uint8{");
    for (size_t i = 0; i < bytes.size; i++)
        buffer_printf(out, "%s0x%x", i > 0 ? ", " : "", bytes.data[i]);
    buffer_append_u8(out, '}');
}

static bool append_any(struct msgpack_reader *reader, unsigned depth, struct buffer *out);

/* The elements of a list, or the keys and values of a map. */
static bool append_elements(struct msgpack_reader *reader, const struct msgpack_token *parent,
                            unsigned depth, struct buffer *out)
{
    bool map = parent->type == MSGPACK_MAP;
    buffer_append_text(out, map ? "map[interface {}]interface {}{" : "[]interface {}{");
    for (uint32_t i = 0; i < parent->count; i++) {
        buffer_append_text(out, i > 0 ? ", " : "");
        if (!append_any(reader, depth, out))
            return false;
        buffer_append_text(out, map ? ":" : "");
        if (map && !append_any(reader, depth, out))
            return false;
    }
    return buffer_append_u8(out, '}');
}

/* Values come from the agent, so that their depth has a limit. */
static bool append_any(struct msgpack_reader *reader, unsigned depth, struct buffer *out)
{
    struct span rest = msgpack_rest(reader);
    struct msgpack_token token;
    if (depth > MSGPACK_DEPTH_MAX || msgpack_read(reader, &token) != MSGPACK_OK)
        return false;
    /* Serf shows a number as hexadecimal if it has a type of its own, outside of the first byte. */
    bool wide = rest.size > 0 && rest.data[0] >= 0xcc && rest.data[0] <= 0xcf;
    switch (token.type) {
    case MSGPACK_NIL:
        return buffer_append_text(out, depth == 0 ? "<nil>" : "interface {}(nil)");
    case MSGPACK_BOOL:
        return buffer_append_text(out, token.boolean ? "true" : "false");
    case MSGPACK_UNSIGNED:
        return buffer_printf(out, wide ? "0x%" PRIx64 : "%" PRIu64, token.number);
    case MSGPACK_NEGATIVE:
        return buffer_printf(out, "%" PRId64, token.negative);
    case MSGPACK_DOUBLE:
        return buffer_printf(out, "%g", token.real);
    case MSGPACK_RAW:
        return buffer_append_quoted(out, token.bytes);
    case MSGPACK_BINARY:
        append_bytes(out, token.bytes, depth == 0);
        return true;
    case MSGPACK_ARRAY:
    case MSGPACK_MAP:
        return append_elements(reader, &token, depth + 1, out);
    default:
        return false;
    }
}

bool value_text(struct span value, struct buffer *out)
{
    struct msgpack_reader reader = msgpack_reader_of(value);
    return append_any(&reader, 0, out);
}
