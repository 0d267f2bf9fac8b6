/* Formats single members and the member list. */
#include "members_output.h"

#include "endpoint.h"
#include "json_writer.h"
#include "pair_list.h"
#include "readable_text.h"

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

bool member_append_tags(struct buffer *out, const struct rpc_member *member)
{
    SCOPED(pair_list_fini) struct pair_list tags = {};
    bool good = pair_list_read(&tags, member->tags, false, IGNORED_ERROR);
    for (size_t i = 0; i < tags.count; i++) {
        buffer_append_text(out, i > 0 ? "," : "");
        buffer_append_readable(out, tags.pairs[i].key);
        buffer_append_u8(out, '=');
        buffer_append_readable(out, tags.pairs[i].value);
    }
    return good;
}

/* Scripts expect the versions at the end of the row, so cserf's extra fields are only in JSON. */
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

void json_field_address(struct json_writer *json, const struct rpc_member *member)
{
    BUFFER(address, MEMBER_ADDRESS_SIZE_MAX);
    member_append_address(&address, member);
    json_field_string(json, "addr", buffer_span(&address));
}

bool json_field_tags(struct json_writer *json, const struct rpc_member *member)
{
    SCOPED(pair_list_fini) struct pair_list tags = {};
    if (!pair_list_read(&tags, member->tags, false, IGNORED_ERROR))
        return false;
    json_key(json, "tags");
    json_write_pairs(json, &tags);
    return true;
}

static bool write_member(struct json_writer *json, const struct rpc_member *member, bool detailed)
{
    json_begin_object(json);
    json_field_string(json, "name", member->name);
    json_field_address(json, member);
    json_field_uint(json, "port", member->port);
    bool good = json_field_tags(json, member);
    json_field_string(json, "status", member->status);
    json_key(json, "protocol");
    json_begin_object(json);
    json_field_uint(json, "max", member->delegate_max);
    json_field_uint(json, "min", member->delegate_min);
    json_field_uint(json, "version", member->delegate_cur);
    json_end_object(json);
    if (detailed && member->since > 0) {
        json_field_time(json, "since", (int64_t)member->since);
        json_field_uint(json, "failures", member->failures);
    }
    json_end_object(json);
    return good;
}

bool members_json(const struct member_list *list, bool detailed, struct buffer *out)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    bool good = true;
    json_begin_object(&json);
    json_key(&json, "members");
    if (list->count == 0) {
        json_write_null(&json); /* as Go encodes a nil slice */
    } else {
        json_begin_array(&json);
        for (size_t i = 0; good && i < list->count; i++)
            good = write_member(&json, &list->members[i], detailed);
        json_end_array(&json);
    }
    json_end_object(&json);
    buffer_append_u8(out, '\n');
    return good && !out->failed;
}
