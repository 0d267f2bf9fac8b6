/* Finds the known word that is closest to a mistyped one, for "did you mean" suggestions.
 * Candidates are offered one at a time, so they can come from any kind of table. */
#ifndef BASE_NEAREST_WORD_H
#define BASE_NEAREST_WORD_H

#include "span.h"

enum { NEAREST_WORD_SIZE_MAX = 64 }; /* longer words never match */

struct nearest_word {
    struct span wanted; /* borrowed; the word as it was typed */
    struct span found;  /* borrowed; the best candidate so far, or empty if none is close */
    size_t distance;    /* edit distance of `found` */
    /* Candidates that would do harm if they were not meant, separated by spaces, or NULL. They match
     * only an abbreviation, or a single edit that is unlikely to make a different word. */
    const char *risky;
};

void nearest_word_init(struct nearest_word *nearest, struct span wanted);

/* Makes `candidate` the result if it is close enough, and closer than every earlier one. Case is
 * ignored. If the typed word is a prefix of the candidate and has at least three letters, that
 * counts as one edit. */
void nearest_word_try(struct nearest_word *nearest, struct span candidate);

#endif
