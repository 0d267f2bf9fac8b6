/* A nondeterministic finite automaton for regular expressions (Thompson, 1968), as in RE2 and Go's
 * regexp package.
 *
 * A search tracks all states that the automaton can be in, and reads each character of the text
 * once. It visits a state at most once per character, so it takes at most (states) x (characters +
 * 1) steps whatever the pattern is. Backtracking has no such bound: it takes quadratic time on a
 * pattern as common as ".*web.*". A filter only asks whether the text matches, so there are no
 * captures and no difference between greedy and lazy repeats.
 *
 * The parser (re2.h) builds the automaton from left to right. States form an array, and each one
 * continues with the next unless it jumps. Jumps are relative, so a finished run of states, called
 * a fragment, can be moved or copied as it is. */
#ifndef NODE_NFA_H
#define NODE_NFA_H

#include "character_class.h"

/* A repeat such as a{1000} is expanded into copies, so a short pattern can have many states. */
enum { NFA_STATES_MAX = 32768 };

#define NFA_UNBOUNDED UINT32_MAX /* the upper count of a*, a+ and a{2,} */

/* Conditions that match the empty string at certain positions. Word characters are ASCII. */
enum nfa_assertion {
    NFA_TEXT_START,
    NFA_TEXT_END,
    NFA_LINE_START,
    NFA_LINE_END,
    NFA_WORD_BOUNDARY,
    NFA_NOT_WORD_BOUNDARY,
};

struct nfa_state;

/* A zeroed struct is an empty automaton. Only `count`, `error` and `budget` are public. */
struct nfa {
    struct nfa_state *states; /* owned */
    uint32_t count;           /* of states; also the index at which the next fragment starts */
    uint32_t capacity;
    struct character_classes classes;
    uint32_t *scratch; /* for nfa_search; owned */
    /* NULL, or a static message that says why building failed. Later building calls then do
     * nothing, so a caller only has to check at the end. */
    const char *error;
    int64_t *budget; /* borrowed; the steps that building may still take, or NULL for no limit */
};

void nfa_fini(struct nfa *nfa);

/* --- building --- */

/* Each of these appends one state. nfa_add_class finishes and uses up the draft, for which the
 * caller still calls class_draft_fini. */
void nfa_add_character(struct nfa *nfa, uint32_t code);
void nfa_add_any(struct nfa *nfa, bool newline_too);
void nfa_add_class(struct nfa *nfa, struct class_draft *draft);
void nfa_add_assertion(struct nfa *nfa, enum nfa_assertion assertion);

/* Repeats the fragment from state `start` to the end between `least` and `most` times. */
void nfa_repeat(struct nfa *nfa, uint32_t start, uint32_t least, uint32_t most);

/* The alternatives of one group. Initialize `branch` with the current state count, the rest with
 * zero. */
struct nfa_alternation {
    uint32_t branch;    /* the first state of the current alternative */
    uint32_t last_exit; /* the latest jump that still has to be aimed at the group's end; 0: none */
};

/* Ends the current alternative and starts another, at a "|". */
void nfa_next_alternative(struct nfa *nfa, struct nfa_alternation *alternation);

/* Ends the last alternative, at the end of the group or pattern. */
void nfa_end_alternation(struct nfa *nfa, const struct nfa_alternation *alternation);

/* Appends the accepting state and allocates all that a search needs. Call it once, at the end. */
void nfa_finish(struct nfa *nfa);

/* --- searching --- */

enum nfa_result { NFA_NO_MATCH, NFA_MATCH, NFA_GAVE_UP };

/* Searches for a match anywhere in `text`. As in Go, each byte of invalid UTF-8 counts as U+FFFD.
 * Subtracts the number of states visited from `*budget`, and gives up if that runs out (or memory
 * does). An automaton holds the search's scratch space, so it serves one thread at a time. */
enum nfa_result nfa_search(struct nfa *nfa, struct span text, int64_t *budget);

#endif
