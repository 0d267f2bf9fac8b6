/* Formats log lines. In JSON, the message is the same as in text format, so that a search finds it
 * in either, and the fields repeat its parts for programs. The core logs plain text only, so the
 * fields of its member events are parsed back out of the message. */
#include "log_format.h"

#include "json_writer.h"
#include "readable_text.h"
#include "utf8.h"

#include <time.h>

enum { COMPONENT_SIZE_MAX = 32 };

/* Appends the current time in RFC 3339 format, in UTC, with microseconds. */
static void append_time(struct buffer *out)
{
    struct timespec now = {};
    struct tm utc = {};
    char text[32];
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &utc);
    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &utc);
    buffer_printf(out, "\"%s.%06ldZ\"", text, now.tv_nsec / 1000);
}

/* Returns the length of "component" in "component: message", or 0 if there is none. */
static size_t component_size(struct span text)
{
    size_t size = 0;
    while (size < text.size && size < COMPONENT_SIZE_MAX &&
           ((text.data[size] >= 'a' && text.data[size] <= 'z') || text.data[size] == '.'))
        size++;
    bool ends = size + 1 < text.size && text.data[size] == ':' && text.data[size + 1] == ' ';
    return ends ? size : 0;
}

static void append_cut(struct buffer *out, struct span text)
{
    if (text.size > LOG_LINE_SIZE_MAX)
        text.size = LOG_LINE_SIZE_MAX;
    json_append_string(out, text);
}

static void append_fields(struct buffer *out, const struct log_field *fields, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_append_text(out, i > 0 ? "," : ",\"fields\":{");
        json_append_string(out, span_text(fields[i].key));
        buffer_append_u8(out, ':');
        append_cut(out, fields[i].text);
    }
    if (count > 0)
        buffer_append_u8(out, '}');
}

static size_t last_space(struct span text)
{
    size_t place = text.size;
    while (place > 0 && text.data[place - 1] != ' ')
        place--;
    return place;
}

/* Extracts the fields of "EventMemberJoin: NAME ADDRESS" and similar lines, and returns their
 * number. Update and reap lines have no address. */
static size_t member_fields(struct span message, struct log_field fields[2])
{
    const uint8_t *colon = message.data && span_starts_with(message, "EventMember")
                               ? memmem(message.data, message.size, ": ", 2)
                               : NULL;
    if (!colon)
        return 0;
    struct span rest = span_from(message, (size_t)(colon - message.data) + 2);
    fields[0] = (struct log_field){"member", rest};
    size_t space = last_space(rest);
    if (space == 0 || span_starts_with(message, "EventMemberUpdate") ||
        span_starts_with(message, "EventMemberReap:"))
        return 1;
    fields[0].text.size = space - 1;
    fields[1] = (struct log_field){"address", span_from(rest, space)};
    return 2;
}

void log_json_append(struct buffer *out, enum log_level level, struct span text,
                     const struct log_field *fields, size_t field_count)
{
    size_t component = component_size(text);
    struct span message = component > 0 ? span_from(text, component + 2) : text;
    struct log_field found[2];
    if (field_count == 0) {
        field_count = member_fields(message, found);
        fields = found;
    }
    buffer_append_text(out, "{\"time\":");
    append_time(out);
    buffer_printf(out, ",\"level\":\"%s\",\"component\":", log_level_name(level));
    json_append_string(out, component > 0 ? span_make(text.data, component) : span_text("agent"));
    buffer_append_text(out, ",\"message\":");
    append_cut(out, message);
    append_fields(out, fields, field_count);
    buffer_append_text(out, "}\n");
}

/* --- printable text --- */

/* Printable ASCII, which needs no escaping. */
static bool is_plain(uint8_t c)
{
    return c >= 0x20 && c < 0x7f;
}

/* Returns the number of plain bytes starting at `i`. Tests eight bytes at a time: the subtraction
 * sets the high bit of a byte below 0x20, and the addition that of 0x7f. */
static size_t plain_run(struct span text, size_t i)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), high = ones << 7;
    size_t start = i;
    for (uint64_t word; text.size - i >= sizeof word; i += sizeof word) {
        memcpy(&word, text.data + i, sizeof word);
        if ((word | (word + ones) | (word - ones * 0x20)) & high)
            break;
    }
    while (i < text.size && is_plain(text.data[i]))
        i++;
    return i - start;
}

void log_append_printable(struct buffer *out, struct span text, const char *kept)
{
    size_t limit = out->size + LOG_LINE_SIZE_MAX - 16;
    for (size_t i = 0; i < text.size;) {
        size_t plain = plain_run(text, i), capacity = limit > out->size ? limit - out->size : 0;
        buffer_append(out, text.data + i, plain < capacity ? plain : capacity);
        i += plain;
        if (out->size >= limit && (plain > capacity || i < text.size)) {
            buffer_append_text(out, "...");
            return;
        }
        if (i == text.size)
            return;
        size_t size = utf8_size(text.data + i, text.size - i);
        struct span character = span_make(text.data + i, size > 0 ? size : 1);
        if (text.data[i] != '\0' && strchr(kept, text.data[i]))
            buffer_append_span(out, character);
        else
            buffer_append_readable(out, character);
        i += character.size;
    }
}

/* --- joins --- */

/* A join error is a multi-line list, meant for a terminal. The log needs one line per record, so
 * the items are joined. */

static const char item_start[] = "\n\t* ";

static const uint8_t *next_item(struct span text)
{
    return text.size > 0 ? memmem(text.data, text.size, item_start, sizeof(item_start) - 1) : NULL;
}

void join_error_line(struct buffer *out, struct span error)
{
    const uint8_t *item = next_item(error);
    if (!item) {
        buffer_append_span(out, error);
        return;
    }
    const uint8_t *end = error.data + error.size;
    for (const char *separator = ""; item; separator = "; ") {
        const uint8_t *text = item + sizeof(item_start) - 1;
        struct span rest = span_make(text, (size_t)(end - text));
        const uint8_t *following = next_item(rest);
        size_t size = following ? (size_t)(following - text) : rest.size;
        while (size > 0 && text[size - 1] == '\n')
            size--;
        buffer_append_text(out, separator);
        buffer_append(out, text, size);
        item = following;
    }
}

void join_log_begin(struct agent_log *log, const struct span *addresses, size_t count, bool replay)
{
    BUFFER(text, LOG_LINE_SIZE_MAX);
    buffer_append_text(&text, "agent: joining: [");
    for (size_t i = 0; i < count && !text.failed; i++) {
        buffer_append_text(&text, i > 0 ? " " : "");
        buffer_append_span(&text, addresses[i]);
    }
    buffer_printf(&text, "] replay: %s", replay ? "true" : "false");
    agent_log_write(log, LOG_LEVEL_INFO, buffer_span(&text));
}

void join_log_end(struct agent_log *log, uint32_t count, struct span error)
{
    if (count > 0) {
        agent_log_printf(log, LOG_LEVEL_INFO, "agent: joined: %u nodes", count);
        return;
    }
    BUFFER(text, LOG_LINE_SIZE_MAX);
    buffer_append_text(&text, "agent: error joining: ");
    join_error_line(&text, error);
    agent_log_write(log, LOG_LEVEL_WARN, buffer_span(&text));
}
