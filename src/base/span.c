/* Operations on spans. An empty span may have a NULL pointer, which must not reach memcmp or
 * memcpy, hence the checks for size 0. */
#include "span.h"

#include <stdlib.h>

int span_compare(struct span a, struct span b)
{
    size_t shorter = a.size < b.size ? a.size : b.size;
    int order = shorter > 0 ? memcmp(a.data, b.data, shorter) : 0;
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

bool span_starts_with(struct span s, const char *text)
{
    size_t size = strlen(text);
    return s.size >= size && bytes_equal(s.data, text, size);
}

bool span_ends_with(struct span s, const char *text)
{
    size_t size = strlen(text);
    return s.size >= size && span_equal_text(span_from(s, s.size - size), text);
}

bool span_contains(struct span s, const char *text)
{
    return s.size > 0 && memmem(s.data, s.size, text, strlen(text));
}

bool span_cut_start(struct span s, const char *text, struct span *rest)
{
    if (!span_starts_with(s, text))
        return false;
    *rest = span_from(s, strlen(text));
    return true;
}

struct span span_trim_start(struct span s, const char *characters)
{
    while (s.size > 0 && byte_is_one_of(s.data[0], characters))
        s = span_make(s.data + 1, s.size - 1);
    return s;
}

struct span span_trim_end(struct span s, const char *characters)
{
    while (s.size > 0 && byte_is_one_of(s.data[s.size - 1], characters))
        s.size--;
    return s;
}

struct span span_trim(struct span s, const char *characters)
{
    return span_trim_end(span_trim_start(s, characters), characters);
}

char *span_copy_text(struct span s)
{
    char *text = malloc(s.size + 1);
    if (!text)
        return NULL;
    if (s.size > 0)
        memcpy(text, s.data, s.size);
    text[s.size] = '\0';
    return text;
}
