#include "event_json.h"

#include "base64.h"
#include "json_reader.h"
#include "members_output.h"

#include <time.h>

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
