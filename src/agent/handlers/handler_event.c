/* Formats events for handlers. Scripts parse this text, so it matches Serf's byte for byte: only
 * tabs and newlines are escaped in names and tags, and a payload gets a trailing newline if it has
 * none. */
#include "handler_event.h"

#include "endpoint.h"
#include "loop.h"
#include "serf_message.h"

#include <assert.h>
#include <stdlib.h>

static struct handler_event *event_new(enum event_subject subject, enum member_event_type type)
{
    struct handler_event *event = calloc(1, sizeof(*event));
    if (!event)
        return NULL;
    event->references = 1;
    event->key = (struct event_key){.subject = subject, .type = type};
    buffer_init(&event->name, HANDLER_INPUT_SIZE_MAX);
    buffer_init(&event->input, HANDLER_INPUT_SIZE_MAX);
    buffer_init(&event->output, HANDLER_INPUT_SIZE_MAX);
    return event;
}

static void append_escaped(struct buffer *out, struct span text)
{
    for (size_t i = 0; i < text.size;) {
        size_t plain = i;
        while (plain < text.size && text.data[plain] != '\t' && text.data[plain] != '\n')
            plain++;
        buffer_append(out, text.data + i, plain - i);
        if (plain < text.size)
            buffer_append_text(out, text.data[plain] == '\t' ? "\\t" : "\\n");
        i = plain + 1;
    }
}

static void append_tags(struct buffer *out, struct span meta)
{
    struct tag_reader reader;
    struct span key, value;
    bool first = true;
    if (!tag_reader_open(&reader, meta))
        return;
    while (tag_reader_next(&reader, &key, &value)) {
        if (!first)
            buffer_append_u8(out, ',');
        first = false;
        append_escaped(out, key);
        buffer_append_u8(out, '=');
        append_escaped(out, value);
    }
}

static void append_member(struct buffer *out, const struct member_view *member)
{
    append_escaped(out, member->name);
    buffer_append_u8(out, '\t');
    buffer_append_text(out, ADDRESS_TEXT(&member->endpoint));
    buffer_append_u8(out, '\t');
    append_escaped(out, tag_find(member->meta, span_text("role")));
    buffer_append_u8(out, '\t');
    append_tags(out, member->meta);
    buffer_append_u8(out, '\n');
}

struct handler_event *handler_event_empty(enum member_event_type type)
{
    return event_new(EVENT_MEMBER, type);
}

bool handler_event_next_member(struct span *rest, struct span *name, struct span *line)
{
    if (rest->size == 0)
        return false;
    const uint8_t *newline = memchr(rest->data, '\n', rest->size);
    size_t size = newline ? (size_t)(newline - rest->data) + 1 : rest->size;
    const uint8_t *tab = memchr(rest->data, '\t', size);
    *line = span_make(rest->data, size);
    *name = span_make(rest->data, tab ? (size_t)(tab - rest->data) : size);
    *rest = span_from(*rest, size);
    return true;
}

static void set_texts(struct handler_event *event, struct span name, struct span payload)
{
    buffer_append_span(&event->name, name);
    buffer_append_span(&event->input, payload);
    if (payload.size > 0 && payload.data[payload.size - 1] != '\n')
        buffer_append_u8(&event->input, '\n');
    event->key.name = buffer_span(&event->name);
}

struct handler_event *handler_event_new(const struct effect *from)
{
    struct event_key key = event_key_of(from);
    struct handler_event *event = event_new(key.subject, key.type);
    if (!event)
        return NULL;
    if (key.subject == EVENT_MEMBER) {
        for (size_t i = 0; i < from->members.count; i++)
            append_member(&event->input, &from->members.members[i]);
    } else if (key.subject == EVENT_USER) {
        set_texts(event, from->user.name, from->user.payload);
        event->ltime = from->user.ltime;
        event->mark = from->user.mark;
        event->age = from->user.age;
        event->received_at = loop_now();
    } else {
        set_texts(event, from->query.name, from->query.payload);
        event->ltime = from->query.ltime;
        event->query = from->query.query;
        event->deadline = from->query.deadline;
    }
    if (!event->name.failed && !event->input.failed)
        return event;
    handler_event_release(event);
    return NULL;
}

struct handler_event *handler_event_hold(struct handler_event *event)
{
    event->references++;
    return event;
}

void handler_event_release(struct handler_event *event)
{
    assert(event->references > 0);
    if (--event->references > 0)
        return;
    handler_progress_released(event);
    buffer_fini(&event->name);
    buffer_fini(&event->input);
    buffer_fini(&event->output);
    free(event->attempted);
    free(event);
}

uint64_t handler_event_age(const struct handler_event *event)
{
    return event->age == EVENT_AGE_UNKNOWN ? event->age
                                           : event->age + (loop_now() - event->received_at);
}

size_t handler_event_size(const struct handler_event *event)
{
    return sizeof(*event) + event->name.capacity + event->input.capacity;
}

const char *handler_event_type_name(const struct handler_event *event)
{
    switch (event->key.subject) {
    case EVENT_MEMBER:
        return member_event_name(event->key.type);
    case EVENT_USER:
        return "user";
    default:
        return "query";
    }
}
