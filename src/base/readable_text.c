/* Escapes text for terminals. The set of unsafe characters is shared with the JSON writer
 * (unicode_is_hidden). */
#include "readable_text.h"

#include "utf8.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static void append_escaped(struct buffer *out, uint32_t code)
{
    if (code == '\n' || code == '\r' || code == '\t')
        buffer_append_text(out, code == '\n' ? "\\n" : code == '\r' ? "\\r" : "\\t");
    else
        buffer_printf(out, code < 0x80 ? "\\x%02" PRIx32 : "\\u%04" PRIx32, code);
}

static bool ends_line(struct span text)
{
    return text.data[0] == '\n' || text.data[0] == '\t' ||
           (text.data[0] == '\r' && text.size > 1 && text.data[1] == '\n');
}

static bool append(struct buffer *out, struct span text, bool lines)
{
    while (text.size > 0) {
        size_t size = utf8_size(text.data, text.size);
        uint32_t code = utf8_code(text.data, size);
        if (size == 0)
            buffer_printf(out, "\\x%02x", text.data[0]);
        else if ((code >= 0x20 && code < 0x7f) || (lines && ends_line(text)) ||
                 (code > 0x7f && !unicode_is_hidden(code)))
            buffer_append(out, text.data, size);
        else
            append_escaped(out, code);
        text = span_from(text, size > 0 ? size : 1);
    }
    return !out->failed;
}

bool buffer_append_readable(struct buffer *out, struct span text)
{
    return append(out, text, false);
}

bool buffer_append_readable_lines(struct buffer *out, struct span text)
{
    return append(out, text, true);
}

/* --- lines of a log ---
 *
 * The C library ends a string at its first NUL, whatever the precision. So strings are copied here,
 * and only other conversions are left to the library. */

enum { CONVERSION_SIZE_MAX = 32 };

struct writer {
    char *out;
    size_t size, used; /* `used` is always less than `size` */
    va_list arguments;
};

static void add(struct writer *writer, const char *bytes, size_t size)
{
    size_t room = writer->size - 1 - writer->used;
    if (size > room)
        size = room;
    if (size > 0)
        memcpy(writer->out + writer->used, bytes, size);
    writer->used += size;
}

#define ADD_VALUE(writer, conversion, type)                                                        \
    snprintf((writer)->out + (writer)->used, (writer)->size - (writer)->used, conversion,          \
             va_arg((writer)->arguments, type))

/* Formats the next argument with snprintf. `conversion` is a specification such as "%5.1f", in
 * which any "*" has been replaced by its number. */
static void add_value(struct writer *writer, const char *conversion)
{
    size_t length = strlen(conversion);
    char type = conversion[length - 1], modifier = conversion[length - 2];
    int size;
    if (type == 's' || type == 'p')
        size = ADD_VALUE(writer, conversion, void *);
    else if (strchr("aAeEfFgG", type))
        size = ADD_VALUE(writer, conversion, double);
    else if (modifier == 'l' && conversion[length - 3] == 'l')
        size = ADD_VALUE(writer, conversion, long long);
    else if (modifier == 'l')
        size = ADD_VALUE(writer, conversion, long);
    else if (modifier == 'j')
        size = ADD_VALUE(writer, conversion, intmax_t);
    else if (modifier == 'z' || modifier == 't')
        size = ADD_VALUE(writer, conversion, size_t);
    else
        size = ADD_VALUE(writer, conversion, int);
    size_t room = writer->size - 1 - writer->used;
    writer->used += size < 0 ? 0 : (size_t)size < room ? (size_t)size : room;
}

/* Handles the conversion that starts at `format`, just after the "%". Returns the position after
 * it. */
static const char *add_conversion(struct writer *writer, const char *format)
{
    char conversion[CONVERSION_SIZE_MAX] = "%";
    size_t used = 1;
    if (strncmp(format, ".*s", 3) == 0) {
        int size = va_arg(writer->arguments, int);
        add(writer, va_arg(writer->arguments, const char *), size > 0 ? (size_t)size : 0);
        return format + 3;
    }
    if (*format == 's') {
        const char *text = va_arg(writer->arguments, const char *);
        add(writer, text, strlen(text));
        return format + 1;
    }
    for (; strchr("-+ #0123456789.*hljzt", *format) && *format; format++) {
        if (*format == '*')
            used += (size_t)snprintf(conversion + used, sizeof conversion - used, "%d",
                                     va_arg(writer->arguments, int));
        else
            conversion[used++] = *format;
    }
    conversion[used] = *format;
    if (*format == '%')
        add(writer, "%", 1);
    else if (*format)
        add_value(writer, conversion);
    return *format ? format + 1 : format;
}

size_t log_text_format(char *out, size_t size, const char *format, va_list arguments)
{
    assert(size > 0);
    struct writer writer = {.out = out, .size = size};
    va_copy(writer.arguments, arguments);
    while (*format) {
        size_t plain = strcspn(format, "%");
        add(&writer, format, plain);
        format += plain;
        if (*format)
            format = add_conversion(&writer, format + 1);
    }
    va_end(writer.arguments);
    out[writer.used] = '\0';
    return writer.used;
}

/* --- texts in files --- */

static const struct span mark = {(const uint8_t *)"\xef\xbb\xbf", 3};

static bool starts_with(struct span text, struct span start)
{
    return text.size >= start.size && bytes_equal(text.data, start.data, start.size);
}

/* --- UTF-16 --- */

static uint32_t unit_at(struct span text, size_t offset, bool big_endian)
{
    uint32_t first = text.data[offset], second = text.data[offset + 1];
    return big_endian ? first << 8 | second : second << 8 | first;
}

static void append_utf16(struct buffer *out, struct span text, bool big_endian)
{
    const uint32_t unknown = 0xfffd;
    char character[4];
    size_t offset = 0;
    while (offset + 2 <= text.size) {
        uint32_t code = unit_at(text, offset, big_endian);
        offset += 2;
        if (code >= 0xd800 && code < 0xdc00 && offset + 2 <= text.size) {
            uint32_t low = unit_at(text, offset, big_endian);
            bool pair = low >= 0xdc00 && low < 0xe000;
            code = pair ? 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00) : unknown;
            offset += pair ? 2 : 0;
        }
        code = code >= 0xd800 && code < 0xe000 ? unknown : code;
        buffer_append(out, character, utf8_write(character, code));
    }
    if (offset < text.size)
        buffer_append(out, character, utf8_write(character, unknown));
}

/* Detects UTF-16 by a byte order mark or a leading ASCII character. Sets `marked` to the size of
 * the mark. */
static bool find_utf16(struct span text, size_t *marked, bool *big_endian)
{
    if (text.size < 2)
        return false;
    uint8_t first = text.data[0], second = text.data[1];
    *marked = (first == 0xff && second == 0xfe) || (first == 0xfe && second == 0xff) ? 2 : 0;
    *big_endian = *marked > 0 ? first == 0xfe : first == 0;
    return *marked > 0 || (first == 0) != (second == 0);
}

bool saved_text_decode(struct buffer *text)
{
    struct span all = buffer_span(text);
    size_t marked;
    bool big_endian;
    if (starts_with(all, mark))
        buffer_consume(text, mark.size);
    if (!find_utf16(all, &marked, &big_endian))
        return true;
    SECRET_BUFFER(decoded, text->maximum);
    append_utf16(&decoded, span_from(all, marked), big_endian);
    bool good = !decoded.failed;
    if (good) {
        explicit_bzero(text->data, text->size); /* the text may be a secret */
        buffer_reset(text);
        good = buffer_append_span(text, buffer_span(&decoded));
    }
    return good;
}

/* --- secrets --- */

/* Returns the size of the whitespace character, no-break space or byte order mark at the start of
 * the text (or at its end, if `end` is set), or 0 if there is none. */
static size_t space_at(struct span text, bool end)
{
    static const struct span spaces[] = {
        {(const uint8_t *)" ", 1},        {(const uint8_t *)"\n", 1},
        {(const uint8_t *)"\r", 1},       {(const uint8_t *)"\t", 1},
        {(const uint8_t *)"\v", 1},       {(const uint8_t *)"\f", 1},
        {(const uint8_t *)"\xc2\xa0", 2}, {(const uint8_t *)"\xef\xbb\xbf", 3},
    };
    for (size_t i = 0; i < sizeof(spaces) / sizeof(spaces[0]); i++) {
        size_t size = spaces[i].size;
        if (text.size >= size &&
            starts_with(end ? span_from(text, text.size - size) : text, spaces[i]))
            return size;
    }
    return 0;
}

static struct span without_space(struct span text)
{
    size_t size;
    while ((size = space_at(text, false)) > 0)
        text = span_from(text, size);
    while ((size = space_at(text, true)) > 0)
        text.size -= size;
    return text;
}

struct span secret_text(struct span text)
{
    text = without_space(text);
    bool quoted = text.data && text.size >= 2 && (text.data[0] == '"' || text.data[0] == '\'') &&
                  text.data[text.size - 1] == text.data[0];
    return quoted ? without_space(span_make(text.data + 1, text.size - 2)) : text;
}
