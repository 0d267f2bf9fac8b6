/* Closeness is the optimal string alignment distance: the number of letters that were omitted,
 * added or replaced, plus the number of adjacent pairs that were swapped. */
#include "nearest_word.h"

#include "words.h"

#include <ctype.h>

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

/* Recognizes the single edits that tend to make a word of its own: another first letter, as in "get"
 * for "set", and an ending, as in "runs", "used" and "user". */
static bool is_another_word(struct span wanted, struct span candidate)
{
    if (wanted.size == candidate.size)
        return same_letters(wanted.data + 1, candidate.data + 1, candidate.size - 1);
    return wanted.size > candidate.size && strchr("dsr", tolower(wanted.data[candidate.size])) &&
           same_letters(wanted.data, candidate.data, candidate.size);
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
    if (words_include(nearest->risky, candidate) &&
        (errors > 1 || (errors == 1 && is_another_word(wanted, candidate))))
        return;
    nearest->distance = errors;
    nearest->found = candidate;
}
