/* Builds and simulates the automaton. With "split" for a state that both continues and jumps, the
 * operators become:
 *
 *     e?       split END; e
 *     e+       START: e; split START
 *     e*       split END; START: e; split START
 *     e|f      split F; e; jump END; F: f
 *     e{2,4}   e; e; split END; e; split END; e */
#include "nfa.h"

#include "utf8.h"

#include <assert.h>
#include <stdlib.h>

enum operation {
    /* These consume one character. */
    CHARACTER, /* the operand is its code point */
    CLASS,     /* the operand is an index into nfa->classes */
    ANY,
    ANY_BUT_NEWLINE,
    /* These consume nothing. */
    ASSERTION, /* the operand is an enum nfa_assertion */
    SPLIT,     /* the operand is the distance to the second successor */
    JUMP,      /* the operand is the distance to the only successor */
    ACCEPT,
};

struct nfa_state {
    enum operation operation;
    int32_t operand;
};

enum {
    SCRATCH_ARRAYS = 3, /* those of struct search, each with one element per state */
    NO_CHARACTER = -1,  /* before the start of the text and after its end */
    REPLACEMENT_CHARACTER = 0xfffd,
    STEPS_PER_NEW_STATE = 8, /* this also keeps the memory that a budget can buy small */
    STEPS_PER_NEW_CLASS = 256,
    STATES_MOVED_PER_STEP = 16,
};

void nfa_fini(struct nfa *nfa)
{
    free(nfa->states);
    free(nfa->scratch);
    character_classes_fini(&nfa->classes);
    *nfa = (struct nfa){};
}

/* --- building --- */

/* Subtracts work from the budget, in units of about one step of a search. Building fails when the
 * budget runs out. */
static void charge(struct nfa *nfa, uint32_t steps)
{
    if (!nfa->budget || nfa->error)
        return;
    *nfa->budget -= steps;
    if (*nfa->budget < 0)
        nfa->error = "expression too costly";
}

/* Makes sure that `more` states fit. Returns false if building has failed, now or earlier. */
static bool reserve(struct nfa *nfa, uint32_t more)
{
    assert(!nfa->scratch);
    if (!nfa->error && more > NFA_STATES_MAX - nfa->count)
        nfa->error = "expression too large";
    charge(nfa, more * STEPS_PER_NEW_STATE);
    if (nfa->error || nfa->count + more <= nfa->capacity)
        return !nfa->error;
    uint32_t capacity = nfa->capacity > 0 ? nfa->capacity : 16;
    while (capacity < nfa->count + more)
        capacity *= 2;
    struct nfa_state *states = realloc(nfa->states, capacity * sizeof *states);
    if (!states) {
        nfa->error = "out of memory";
        return false;
    }
    nfa->states = states;
    nfa->capacity = capacity;
    return true;
}

static void insert(struct nfa *nfa, uint32_t index, enum operation operation, int32_t operand)
{
    if (!reserve(nfa, 1))
        return;
    assert(index <= nfa->count);
    charge(nfa, (nfa->count - index) / STATES_MOVED_PER_STEP);
    struct nfa_state *state = &nfa->states[index];
    memmove(state + 1, state, (nfa->count++ - index) * sizeof *state);
    *state = (struct nfa_state){operation, operand};
}

static void append(struct nfa *nfa, enum operation operation, int32_t operand)
{
    insert(nfa, nfa->count, operation, operand);
}

static void append_copy(struct nfa *nfa, uint32_t start, uint32_t size)
{
    if (!reserve(nfa, size))
        return;
    memcpy(&nfa->states[nfa->count], &nfa->states[start], size * sizeof *nfa->states);
    nfa->count += size;
}

void nfa_add_character(struct nfa *nfa, uint32_t code)
{
    append(nfa, CHARACTER, (int32_t)code);
}

void nfa_add_any(struct nfa *nfa, bool newline_too)
{
    append(nfa, newline_too ? ANY : ANY_BUT_NEWLINE, 0);
}

void nfa_add_class(struct nfa *nfa, struct class_draft *draft)
{
    uint32_t index = 0;
    uint32_t lookups = class_draft_finish(draft);
    charge(nfa, STEPS_PER_NEW_CLASS + lookups);
    if (!nfa->error)
        nfa->error = character_classes_add(&nfa->classes, draft, &index);
    append(nfa, CLASS, (int32_t)index);
}

void nfa_add_assertion(struct nfa *nfa, enum nfa_assertion assertion)
{
    append(nfa, ASSERTION, (int32_t)assertion);
}

/* Repeats the last `size` states, which begin at `start`, at least once. */
static void repeat_at_least_once(struct nfa *nfa, uint32_t start, uint32_t size, uint32_t least,
                                 uint32_t most)
{
    for (uint32_t i = 1; i < least; i++)
        append_copy(nfa, start, size);
    if (most == NFA_UNBOUNDED) {
        append(nfa, SPLIT, -(int32_t)size);
        return;
    }
    for (uint32_t optional = most - least; optional > 0; optional--) {
        append(nfa, SPLIT, (int32_t)(optional * (size + 1)));
        append_copy(nfa, start, size);
    }
}

void nfa_repeat(struct nfa *nfa, uint32_t start, uint32_t least, uint32_t most)
{
    assert(start <= nfa->count && least <= most);
    assert(most == NFA_UNBOUNDED || most < NFA_STATES_MAX);
    uint32_t size = nfa->count - start;
    if (nfa->error || size == 0)
        return;
    if (most == 0) {
        nfa->count = start;
        return;
    }
    /* e* is built as (e+)?, and e{0,n} as (e{1,n})?. */
    repeat_at_least_once(nfa, start, size, least > 0 ? least : 1, most);
    if (least == 0)
        insert(nfa, start, SPLIT, (int32_t)(nfa->count - start + 1));
}

/* Until the group ends, the operand of each exit holds the index of the previous one. Those indices
 * stay valid, because states are only ever inserted into the current alternative. */
void nfa_next_alternative(struct nfa *nfa, struct nfa_alternation *alternation)
{
    append(nfa, JUMP, (int32_t)alternation->last_exit);
    insert(nfa, alternation->branch, SPLIT, (int32_t)(nfa->count - alternation->branch + 1));
    if (!nfa->error)
        *alternation = (struct nfa_alternation){.branch = nfa->count, .last_exit = nfa->count - 1};
}

void nfa_end_alternation(struct nfa *nfa, const struct nfa_alternation *alternation)
{
    for (uint32_t index = alternation->last_exit; index != 0 && !nfa->error;) {
        struct nfa_state *jump = &nfa->states[index];
        assert(jump->operation == JUMP);
        uint32_t previous = (uint32_t)jump->operand;
        jump->operand = (int32_t)(nfa->count - index);
        index = previous;
    }
}

void nfa_finish(struct nfa *nfa)
{
    append(nfa, ACCEPT, 0);
    if (nfa->error)
        return;
    nfa->scratch = calloc(nfa->count, SCRATCH_ARRAYS * sizeof *nfa->scratch);
    if (!nfa->scratch)
        nfa->error = "out of memory";
}

/* --- searching --- */

struct search {
    struct nfa *nfa;
    uint32_t position; /* in the text, counted in characters from 1 */
    uint32_t *reached; /* for each state, the last position at which it was reached */
    /* The states reached at this position. The array also serves as the work queue. */
    uint32_t *live;
    uint32_t live_count;
    uint32_t *previous;    /* `live` of the previous position */
    int32_t before, after; /* the characters around the position */
};

static bool is_word(int32_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static bool holds(const struct search *search, enum nfa_assertion assertion)
{
    switch (assertion) {
    case NFA_TEXT_START:
        return search->before == NO_CHARACTER;
    case NFA_TEXT_END:
        return search->after == NO_CHARACTER;
    case NFA_LINE_START:
        return search->before == NO_CHARACTER || search->before == '\n';
    case NFA_LINE_END:
        return search->after == NO_CHARACTER || search->after == '\n';
    case NFA_WORD_BOUNDARY:
        return is_word(search->before) != is_word(search->after);
    default:
        return is_word(search->before) == is_word(search->after);
    }
}

static void reach(struct search *search, uint32_t index)
{
    if (search->reached[index] == search->position)
        return;
    search->reached[index] = search->position;
    search->live[search->live_count++] = index;
}

/* Adds every state that can be reached without consuming a character (the epsilon closure). Returns
 * true if the accepting state is among them. */
static bool follow_empty_transitions(struct search *search)
{
    for (uint32_t i = 0; i < search->live_count; i++) {
        uint32_t index = search->live[i];
        const struct nfa_state *state = &search->nfa->states[index];
        if (state->operation == ACCEPT)
            return true;
        if (state->operation == SPLIT || state->operation == JUMP)
            reach(search, index + (uint32_t)state->operand);
        if (state->operation == SPLIT ||
            (state->operation == ASSERTION && holds(search, (enum nfa_assertion)state->operand)))
            reach(search, index + 1);
    }
    return false;
}

/* Returns 1 if the state consumes the character, 0 if not, and -1 if memory runs out. */
static int consumes(struct nfa *nfa, const struct nfa_state *state, int32_t code, struct span utf8)
{
    switch (state->operation) {
    case CHARACTER:
        return code == state->operand;
    case CLASS:
        return character_classes_match(&nfa->classes, (uint32_t)state->operand, (uint32_t)code,
                                       utf8);
    case ANY:
        return 1;
    case ANY_BUT_NEWLINE:
        return code != '\n';
    default:
        return 0;
    }
}

/* Moves past the character `search->after`. Returns false if memory runs out. */
static bool advance(struct search *search, struct span utf8)
{
    uint32_t *from = search->live, count = search->live_count;
    search->live = search->previous;
    search->previous = from;
    search->live_count = 0;
    search->position++;
    search->before = search->after;
    for (uint32_t i = 0; i < count; i++) {
        int result = consumes(search->nfa, &search->nfa->states[from[i]], search->before, utf8);
        if (result < 0)
            return false;
        if (result > 0)
            reach(search, from[i] + 1);
    }
    return true;
}

/* Removes the first character from `text`, and returns its code point and its valid encoding. */
static int32_t take_character(struct span *text, struct span *utf8)
{
    if (text->size == 0)
        return NO_CHARACTER;
    size_t size = text->data[0] < 0x80 ? 1 : utf8_size(text->data, text->size);
    *utf8 = size > 0 ? span_make(text->data, size) : span_text("\xef\xbf\xbd");
    *text = span_from(*text, size > 0 ? size : 1);
    if (size == 0)
        return REPLACEMENT_CHARACTER;
    return size == 1 ? utf8->data[0] : (int32_t)utf8_code(utf8->data, size);
}

enum nfa_result nfa_search(struct nfa *nfa, struct span text, int64_t *budget)
{
    assert(nfa->scratch && *budget < UINT32_MAX); /* each position costs a step, so none wraps */
    struct search search = {
        .nfa = nfa,
        .position = 1,
        .reached = nfa->scratch,
        .live = nfa->scratch + nfa->count,
        .previous = nfa->scratch + 2 * (size_t)nfa->count,
        .before = NO_CHARACTER,
    };
    memset(search.reached, 0, nfa->count * sizeof *search.reached);
    for (;;) {
        struct span utf8 = SPAN_EMPTY;
        search.after = take_character(&text, &utf8);
        reach(&search, 0); /* a match may start at any position */
        bool accepted = follow_empty_transitions(&search);
        *budget -= search.live_count;
        if (accepted)
            return NFA_MATCH;
        if (search.after == NO_CHARACTER)
            return NFA_NO_MATCH;
        if (*budget < 0 || !advance(&search, utf8))
            return NFA_GAVE_UP;
    }
}
