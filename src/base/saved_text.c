/* Checks the encoding of files, and trims values. */
#include "saved_text.h"

#define UTF8_MARK "\xef\xbb\xbf"

bool saved_text_accept(struct buffer *text, struct buffer *error)
{
    struct span all = buffer_span(text);
    if (span_starts_with(all, "\xff\xfe") || span_starts_with(all, "\xfe\xff"))
        return buffer_refuse(error, "it is UTF-16; save it as UTF-8");
    if (all.size > 0 && memchr(all.data, '\0', all.size))
        return buffer_refuse(error,
                             "it has a NUL byte, like UTF-16 or binary data; save it as UTF-8");
    if (span_starts_with(all, UTF8_MARK))
        buffer_consume(text, strlen(UTF8_MARK));
    return true;
}

static bool is_visible_ascii(uint8_t byte)
{
    return byte > ' ' && byte <= '~';
}

/* Returns the size of the whitespace character, no-break space or byte order mark at the start of
 * the text (or at its end, if `end` is set), or 0 if there is none. */
static size_t space_at(struct span text, bool end)
{
    static const char *const spaces[] = {" ", "\n", "\r", "\t", "\v", "\f", "\xc2\xa0", UTF8_MARK};
    if (text.size == 0 || is_visible_ascii(text.data[end ? text.size - 1 : 0]))
        return 0;
    for (size_t i = 0; i < sizeof(spaces) / sizeof(spaces[0]); i++) {
        size_t size = strlen(spaces[i]);
        if (text.size >= size &&
            span_starts_with(span_from(text, end ? text.size - size : 0), spaces[i]))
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

static struct span unwrap(struct span text, bool may_contain_quote)
{
    text = without_space(text);
    if (!text.data || text.size < 2 || (text.data[0] != '"' && text.data[0] != '\'') ||
        text.data[text.size - 1] != text.data[0])
        return text;
    struct span inner = span_make(text.data + 1, text.size - 2);
    return may_contain_quote || !memchr(inner.data, text.data[0], inner.size) ? without_space(inner)
                                                                              : text;
}

struct span saved_value(struct span text)
{
    return unwrap(text, false);
}

struct span secret_text(struct span text)
{
    return unwrap(text, true);
}
