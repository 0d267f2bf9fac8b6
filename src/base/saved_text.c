/* Converts UTF-16 to UTF-8 and trims secrets. The text may be a key, so every copy is zeroed. */
#include "saved_text.h"

#include "utf8.h"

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
