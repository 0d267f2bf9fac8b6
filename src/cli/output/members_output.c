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
json_t *tags_json(const struct rpc_member *member)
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
