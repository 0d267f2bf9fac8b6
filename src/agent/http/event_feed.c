/* Formats events for /v1/events. Each is formatted once, however many clients there are. */
#include "event_feed.h"

#include "json_writer.h"
#include "member_lists.h"

/* Enough for the name and payload of a whole datagram, with every byte escaped. */
enum { MESSAGE_SIZE_MAX = 256 * 1024 };

static struct json_writer begin_message(struct buffer *message, time_t now, const char *event)
{
    struct json_writer json = json_writer_make(message, JSON_STYLE_COMPACT);
    buffer_reset(message);
    buffer_append_text(message, "data: ");
    json_begin_object(&json);
    json_field_time(&json, "time", now);
    json_field_text(&json, "event", event);
    return json;
}

static void end_message(struct json_writer *json, event_feed_output *output, void *context)
{
    json_end_object(json);
    buffer_append_text(json->out, "\n\n");
    if (!json->out->failed)
        output(context, buffer_span(json->out));
}

void event_feed_format(const struct effect *event, time_t now, bool payloads,
                       event_feed_output *output, void *context)
{
    BUFFER(message, MESSAGE_SIZE_MAX);
    struct json_writer json;
    if (event->kind == EFFECT_MEMBER_EVENT) {
        for (size_t i = 0; i < event->members.count; i++) {
            json = begin_message(&message, now, member_event_name(event->members.type));
            member_write_fields(&json, &event->members.members[i]);
            end_message(&json, output, context);
        }
        return;
    }
    bool is_query = event->kind == EFFECT_QUERY;
    json = begin_message(&message, now, is_query ? "query" : "user");
    json_field_string(&json, "name", is_query ? event->query.name : event->user.name);
    json_field_uint(&json, "ltime", is_query ? event->query.ltime : event->user.ltime);
    if (payloads)
        json_field_payload(&json, is_query ? event->query.payload : event->user.payload);
    if (!is_query)
        json_field_bool(&json, "coalesce", event->user.coalesce);
    end_message(&json, output, context);
}
