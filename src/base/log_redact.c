/* Finds the credentials in URLs. The text around a URL is arbitrary, so a URL is taken to end at
 * the next space or quote. */
#include "log_redact.h"

#include <assert.h>

/* Returns the length of the longest prefix of `text` that contains none of `delimiters`. */
static size_t length_before(struct span text, const char *delimiters)
{
    size_t size = 0;
    while (size < text.size && !byte_is_one_of(text.data[size], delimiters))
        size++;
    return size;
}

/* Returns whether the authority can be "host" or "host:port". */
static bool is_host_and_port(struct span authority)
{
    struct span port = span_from(authority, length_before(authority, ":") + 1);
    return span_starts_with(authority, "[") || span_trim(port, "0123456789").size == 0;
}

/* `rest` is the text after "://". Returns its userinfo with the "@", or an empty span. */
static struct span userinfo_of(struct span rest)
{
    if (!rest.data)
        return SPAN_EMPTY;
    struct span url = span_make(rest.data, length_before(rest, " \t\r\n\"'"));
    struct span authority = span_make(url.data, length_before(url, "/"));
    const uint8_t *at = authority.size > 0 ? memrchr(authority.data, '@', authority.size) : NULL;
    if (!at && !is_host_and_port(authority)) /* a password with an unescaped slash */
        at = memrchr(url.data, '@', url.size);
    return at && at > url.data ? span_make(url.data, (size_t)(at - url.data) + 1) : SPAN_EMPTY;
}

static const uint8_t *find(struct span text, struct span wanted)
{
    return text.size > 0 && wanted.size > 0 ? memmem(text.data, text.size, wanted.data, wanted.size)
                                            : NULL;
}

/* Returns the userinfo of the first URL that has one, or an empty span. */
static struct span first_userinfo(struct span text)
{
    const struct span separator = span_text("://");
    for (const uint8_t *found; (found = find(text, separator));) {
        text = span_from(text, (size_t)(found - text.data) + separator.size);
        struct span userinfo = userinfo_of(text);
        if (userinfo.size > 0)
            return userinfo;
    }
    return SPAN_EMPTY;
}

/* Appends `text`, masking each occurrence of `userinfo`, which may be empty. */
static void append_masked(struct buffer *out, struct span text, struct span userinfo)
{
    for (const uint8_t *found; (found = find(text, userinfo));) {
        size_t before = (size_t)(found - text.data);
        buffer_append(out, text.data, before);
        buffer_append_text(out, LOG_MASK "@");
        text = span_from(text, before + userinfo.size);
    }
    buffer_append_span(out, text);
}

struct span log_redact_urls(struct span text, struct buffer *storage)
{
    struct span previous = SPAN_EMPTY;
    for (struct span userinfo; (userinfo = first_userinfo(text)).size > 0; previous = userinfo) {
        assert(text.data);
        size_t before = (size_t)(userinfo.data - text.data);
        append_masked(storage, span_make(text.data, before), previous);
        text = span_from(text, before);
    }
    if (previous.size == 0)
        return text;
    append_masked(storage, text, previous);
    return buffer_span(storage);
}

void log_append_without_queries(struct buffer *out, struct span text)
{
    for (const uint8_t *found; (found = find(text, span_text("://")));) {
        size_t start = (size_t)(found - text.data);
        struct span url = span_make(found, length_before(span_from(text, start), " \t\r\n\""));
        size_t before_query = length_before(url, "?");
        buffer_append(out, text.data, start + before_query);
        buffer_append_text(out, before_query < url.size ? "?" LOG_MASK : "");
        text = span_from(text, start + url.size);
    }
    buffer_append_span(out, text);
}
