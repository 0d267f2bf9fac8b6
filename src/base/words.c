/* Line and word splitting on spans, so the input needs no terminator and is never modified. */
#include "words.h"

#include <ctype.h>

bool take_line(struct span *text, struct span *line)
{
    if (text->size == 0)
        return false;
    const uint8_t *newline = memchr(text->data, '\n', text->size);
    size_t size = newline ? (size_t)(newline - text->data) : text->size;
    *line = span_make(text->data, size);
    *text = span_from(*text, size + 1);
    return true;
}

size_t count_lines(struct span text)
{
    size_t lines = 0;
    for (size_t i = 0; i < text.size; i++)
        lines += text.data[i] == '\n';
    return lines;
}

struct span take_word(struct span *text)
{
    static const char whitespace[] = " \t\r\n";
    size_t size = 0;
    *text = span_trim_start(*text, whitespace);
    while (size < text->size && !byte_is_one_of(text->data[size], whitespace))
        size++;
    struct span word = span_make(text->data, size);
    *text = span_from(*text, size);
    return word;
}

struct span cut_comment(struct span line, const char *marks)
{
    for (size_t i = 0; i < line.size; i++)
        if (byte_is_one_of(line.data[i], marks))
            return span_make(line.data, i);
    return line;
}

struct span take_field(struct span *text, const char *delimiters)
{
    struct span field = cut_comment(*text, delimiters);
    *text = span_from(*text, field.size + 1);
    return field;
}

unsigned digit_value(int c)
{
    static const char digits[] = "0123456789abcdef";
    const char *digit = c > 0 && c < 0x80 ? strchr(digits, tolower(c)) : NULL;
    return digit ? (unsigned)(digit - digits) : 16;
}

uint8_t ascii_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

bool ascii_is_alphanumeric(uint8_t c)
{
    return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || (c >= '0' && c <= '9');
}

bool same_letters(const uint8_t *a, const uint8_t *b, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (ascii_lower(a[i]) != ascii_lower(b[i]))
            return false;
    return true;
}

bool same_name(struct span a, struct span b)
{
    return a.size == b.size && same_letters(a.data, b.data, a.size);
}

bool words_include(const char *words, struct span word)
{
    struct span rest = span_text(words);
    for (struct span each; rest.size > 0 && (each = take_word(&rest)).size > 0;)
        if (same_name(each, word))
            return true;
    return false;
}

const char *find_second_tag(const char *value)
{
    for (const char *p = value; (p = strpbrk(p, ",; \t\n\\"));) {
        p += strncmp(p, "\\n", 2) == 0 ? 2 : 1;
        p += strspn(p, ",; \t\n");
        size_t size =
            strspn(p, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.");
        if (size > 0 && p[size] == '=')
            return p;
    }
    return NULL;
}
