/* A span is a borrowed view of bytes: a pointer and a length. Names, tags and payloads from the
 * network can contain any byte, including NUL, so they are passed as spans and not as C strings. */
#ifndef BASE_SPAN_H
#define BASE_SPAN_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct span {
    const uint8_t *data; /* may be NULL when size is 0 */
    size_t size;
};

#define SPAN_EMPTY ((struct span){NULL, 0})

static inline struct span span_make(const void *data, size_t size)
{
    return (struct span){(const uint8_t *)data, size};
}

/* Returns the bytes of a C string, without the terminator. NULL gives the empty span. */
static inline struct span span_text(const char *text)
{
    return text ? span_make(text, strlen(text)) : SPAN_EMPTY;
}

/* Like memcmp(a, b, size) == 0, but faster for up to 16 bytes, which covers most names, addresses
 * and message keys. It compares two words that may overlap. */
static inline bool bytes_equal(const void *a, const void *b, size_t size)
{
    const uint8_t *p = (const uint8_t *)a, *q = (const uint8_t *)b;
    uint64_t p8, q8;
    uint32_t p4, q4;
    if (size > 16)
        return memcmp(p, q, size) == 0;
    if (size >= 8) {
        memcpy(&p8, p, 8);
        memcpy(&q8, q, 8);
        if (p8 != q8)
            return false;
        memcpy(&p8, p + size - 8, 8);
        memcpy(&q8, q + size - 8, 8);
        return p8 == q8;
    }
    if (size >= 4) {
        memcpy(&p4, p, 4);
        memcpy(&q4, q, 4);
        if (p4 != q4)
            return false;
        memcpy(&p4, p + size - 4, 4);
        memcpy(&q4, q + size - 4, 4);
        return p4 == q4;
    }
    for (size_t i = 0; i < size; i++)
        if (p[i] != q[i])
            return false;
    return true;
}

static inline bool span_equal(struct span a, struct span b)
{
    return a.size == b.size && bytes_equal(a.data, b.data, a.size);
}

static inline bool span_equal_text(struct span a, const char *text)
{
    return span_equal(a, span_text(text));
}

/* Returns the part of `s` that starts at `offset`, or the empty span if that is past the end. */
static inline struct span span_from(struct span s, size_t offset)
{
    return offset >= s.size ? SPAN_EMPTY : span_make(s.data + offset, s.size - offset);
}

/* Compares like memcmp. A span sorts before any longer span that it is a prefix of. */
int span_compare(struct span a, struct span b);

bool span_starts_with(struct span s, const char *text);
bool span_ends_with(struct span s, const char *text);
bool span_contains(struct span s, const char *text); /* always false for an empty span */
/* If `s` starts with `text`, stores what follows in `rest` and returns true. */
bool span_cut_start(struct span s, const char *text, struct span *rest);

/* Returns true if `c` occurs in `characters`. Unlike strchr, it never matches NUL. */
static inline bool byte_is_one_of(uint8_t c, const char *characters)
{
    return c != '\0' && strchr(characters, c);
}

/* Remove any of `characters` from the start, the end or both. */
struct span span_trim_start(struct span s, const char *characters);
struct span span_trim_end(struct span s, const char *characters);
struct span span_trim(struct span s, const char *characters);

/* Returns a NUL-terminated copy that the caller frees, or NULL if memory runs out. */
char *span_copy_text(struct span s);

/* The arguments for printf("%.*s", SPAN_PRINT(s)). The size must fit in an int. */
#define SPAN_PRINT(s) (int)(s).size, (s).data ? (const char *)(s).data : ""

#endif
