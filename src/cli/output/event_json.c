/* Formats the records of event and log streams as JSON lines. */
#include "event_json.h"

#include "json_writer.h"
#include "members_output.h"

#include <time.h>

/* Opens the object of a line, with the fields that all events have. */
static struct json_writer begin_event(struct buffer *out, struct span event)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_COMPACT);
    json_begin_object(&json);
    json_field_time(&json, "time", time(NULL));
    json_field_string(&json, "event", event);
    return json;
}

static void end_event(struct json_writer *json)
{
    json_end_object(json);
    buffer_append_u8(json->out, '\n');
}

void event_json_member(struct buffer *out, struct span event, const struct rpc_member *member)
{
    struct json_writer json = begin_event(out, event);
    json_field_string(&json, "name", member->name);
    json_field_address(&json, member);
    json_field_uint(&json, "port", member->port);
    json_field_string(&json, "status", member->status);
    json_field_tags(&json, member);
    end_event(&json);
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
    struct rpc_user_event_record event; /* a query has the same fields, plus an ID */
    if (!rpc_read(record, &rpc_user_event_record_structure, &event))
        return;
    bool query = span_equal_text(event.event, "query");
    if (!query && !span_equal_text(event.event, "user")) {
        append_members(out, record);
        return;
    }
    struct json_writer json = begin_event(out, event.event);
    json_field_string(&json, "name", event.name);
    json_field_uint(&json, "ltime", event.ltime);
    json_field_payload(&json, event.payload);
    if (!query)
        json_field_bool(&json, "coalesce", event.coalesce);
    end_event(&json);
}

void event_json_gap(struct buffer *out, const struct rpc_gap_record *gap)
{
    struct json_writer json = begin_event(out, gap->event);
    json_field_string(&json, "reason", gap->reason);
    json_field_uint(&json, "count", gap->count);
    end_event(&json);
}

void event_json_plain(struct buffer *out, struct span event)
{
    struct json_writer json = begin_event(out, event);
    end_event(&json);
}

void event_json_log(struct buffer *out, struct span line)
{
    struct json_writer json = begin_event(out, span_text("log"));
    json_field_string(&json, "line", line);
    end_event(&json);
}
