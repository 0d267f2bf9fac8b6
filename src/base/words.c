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

unsigned digit_value(int c)
{
    static const char digits[] = "0123456789abcdef";
    const char *digit = c > 0 && c < 0x80 ? strchr(digits, tolower(c)) : NULL;
    return digit ? (unsigned)(digit - digits) : 16;
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

bool same_letters(const uint8_t *a, const uint8_t *b, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (lower(a[i]) != lower(b[i]))
            return false;
    return true;
}

bool same_name(struct span a, struct span b)
{
    return a.size == b.size && same_letters(a.data, b.data, a.size);
}

/* --- the nearest word ---
 *
 * Counts the typing errors between two words: letters that were left out, added or replaced, and
 * neighbours that changed places (the optimal string alignment distance). */

enum { PREFIX_SIZE_MIN = 3 };

static size_t smallest(size_t a, size_t b, size_t c)
{
    size_t least = a < b ? a : b;
    return least < c ? least : c;
}

static size_t distance(struct span a, struct span b)
{
    size_t rows[3][NEAREST_WORD_SIZE_MAX + 1];
    size_t *before = rows[0], *last = rows[1], *row = rows[2];
    for (size_t j = 0; j <= b.size; j++)
        last[j] = j;
    for (size_t i = 1; i <= a.size; i++) {
        row[0] = i;
        for (size_t j = 1; j <= b.size; j++) {
            bool same = same_letters(a.data + i - 1, b.data + j - 1, 1);
            row[j] = smallest(last[j] + 1, row[j - 1] + 1, last[j - 1] + !same);
            if (i > 1 && j > 1 && same_letters(a.data + i - 2, b.data + j - 1, 1) &&
                same_letters(a.data + i - 1, b.data + j - 2, 1) && before[j - 2] + 1 < row[j])
                row[j] = before[j - 2] + 1;
        }
        size_t *oldest = before;
        before = last;
        last = row;
        row = oldest;
    }
    return last[b.size];
}

/* Allows one edit per three letters, and at most three. Beyond that, unrelated words would
 * match. */
static size_t distance_max(struct span wanted)
{
    size_t most = (wanted.size + 1) / 3;
    return most < 3 ? most : 3;
}

void nearest_word_init(struct nearest_word *nearest, struct span wanted)
{
    *nearest = (struct nearest_word){.wanted = wanted, .distance = distance_max(wanted) + 1};
}

void nearest_word_try(struct nearest_word *nearest, struct span candidate)
{
    struct span wanted = nearest->wanted;
    if (wanted.size > NEAREST_WORD_SIZE_MAX || candidate.size > NEAREST_WORD_SIZE_MAX)
        return;
    bool prefix = wanted.size >= PREFIX_SIZE_MIN && wanted.size < candidate.size &&
                  same_letters(wanted.data, candidate.data, wanted.size);
    size_t errors = prefix ? 1 : distance(wanted, candidate);
    if (errors >= nearest->distance)
        return;
    nearest->distance = errors;
    nearest->found = candidate;
}
