/* Formatting for log lines. */
#include "swim_log.h"

#include "swim_internal.h"

#include <assert.h>
#include <stdio.h>

const char *swim_from_text(const struct endpoint *from, char *text)
{
    char address[ENDPOINT_TEXT_SIZE];
    snprintf(text, FROM_TEXT_SIZE, "from=%s", endpoint_text(from, address));
    return text;
}

const char *swim_bytes_text(struct span bytes, char *text, size_t size)
{
    assert(size >= sizeof "[]");
    size_t used = (size_t)snprintf(text, size, "[");
    for (size_t i = 0; i < bytes.size && used + sizeof " 255]" < size; i++)
        used += (size_t)snprintf(text + used, size - used, "%s%u", i ? " " : "", bytes.data[i]);
    snprintf(text + used, size - used, "]");
    return text;
}

struct span swim_excerpt(struct span text, size_t limit)
{
    return text.size > limit ? span_make(text.data, limit) : text;
}

void swim_log_malformed(struct swim *swim, const struct endpoint *from, const char *what)
{
    char text[FROM_TEXT_SIZE];
    core_log_limited(swim->core, LIMITED_MESSAGE, LOG_LEVEL_ERR,
                     "memberlist: Failed to decode %s: malformed %s", what,
                     swim_from_text(from, text));
}
