/* Compiles and matches regular expressions, and caches those of peers: the same few query filters
 * tend to arrive over and over. */
#include "expression.h"

#include "re2.h"

#include <assert.h>
#include <stdlib.h>

enum { STATES_CLEARED_PER_STEP = 32 }; /* before each search */

struct expression {
    struct nfa *nfa; /* points to `storage`, so that a const expression can use its scratch space */
    struct nfa storage;
};

void expression_append_grouped(struct buffer *out, struct span pattern)
{
    buffer_append_text(out, "^(?:");
    buffer_append_span(out, pattern);
    buffer_append_text(out, ")$");
}

static struct expression *compile(struct span pattern, int64_t *budget, struct buffer *error)
{
    struct expression *expression = allocate_or_refuse(sizeof *expression, error);
    if (!expression)
        return NULL;
    expression->nfa = &expression->storage;
    expression->nfa->budget = budget;
    const char *reason = re2_compile(pattern, expression->nfa);
    expression->nfa->budget = NULL;
    if (!reason)
        return expression;
    buffer_printf(error, "error parsing regexp: %s: `%.*s`", reason, SPAN_PRINT(pattern));
    expression_free(expression);
    return NULL;
}

/* "a)|(b" would break out of a group, so a pattern has to compile by itself first. */
static bool is_valid(struct span pattern, int64_t *budget, struct buffer *error)
{
    struct expression *expression = compile(pattern, budget, error);
    bool valid = expression != NULL;
    expression_free(expression);
    return valid;
}

struct expression *expression_new(struct span pattern, enum expression_anchoring anchoring,
                                  struct buffer *error)
{
    return expression_new_within(pattern, anchoring, NULL, error);
}

struct expression *expression_new_within(struct span pattern, enum expression_anchoring anchoring,
                                         int64_t *budget, struct buffer *error)
{
    BUFFER(anchored, EXPRESSION_SIZE_MAX + sizeof "^(?:)$");
    if (pattern.size > EXPRESSION_SIZE_MAX) {
        buffer_printf(error, "longer than %d bytes", EXPRESSION_SIZE_MAX);
        return NULL;
    }
    if (anchoring == EXPRESSION_ANYWHERE)
        return compile(pattern, budget, error);
    if (anchoring == EXPRESSION_WHOLE) {
        buffer_append_u8(&anchored, '^');
        buffer_append_span(&anchored, pattern);
        buffer_append_u8(&anchored, '$');
    } else if (is_valid(pattern, budget, error)) {
        expression_append_grouped(&anchored, pattern);
    } else {
        return NULL;
    }
    if (!anchored.failed)
        return compile(buffer_span(&anchored), budget, error);
    buffer_append_text(error, "out of memory");
    return NULL;
}

void expression_free(struct expression *expression)
{
    if (!expression)
        return;
    nfa_fini(expression->nfa);
    free(expression);
}

enum expression_result expression_match(const struct expression *expression, struct span text)
{
    return expression_match_within(expression, text, NULL);
}

enum expression_result expression_match_within(const struct expression *expression,
                                               struct span text, int64_t *budget)
{
    assert(expression);
    int64_t own = EXPRESSION_STEPS_MAX;
    if (budget)
        *budget -= expression->nfa->count / STATES_CLEARED_PER_STEP;
    enum nfa_result result = nfa_search(expression->nfa, text, budget ? budget : &own);
    if (result == NFA_GAVE_UP || (budget && *budget < 0))
        return EXPRESSION_TOO_COSTLY;
    return result == NFA_MATCH ? EXPRESSION_YES : EXPRESSION_NO;
}

/* --- the cache --- */

struct cache_entry {
    struct expression *expression; /* owned; NULL if the entry is free */
    size_t size;
    uint8_t pattern[EXPRESSION_SIZE_MAX];
};

static struct cache_entry *cache; /* EXPRESSION_CACHE_SIZE entries, allocated on first use */
static unsigned cache_oldest;     /* the entry that is replaced next */

static const struct expression *cache_find(struct span pattern)
{
    for (unsigned i = 0; cache && i < EXPRESSION_CACHE_SIZE; i++)
        if (cache[i].expression && span_equal(pattern, span_make(cache[i].pattern, cache[i].size)))
            return cache[i].expression;
    return NULL;
}

/* Compiles the pattern and stores it in place of the oldest entry. */
static const struct expression *cache_add(struct span pattern, struct buffer *error)
{
    if (!cache)
        cache = allocate_or_refuse(EXPRESSION_CACHE_SIZE * sizeof *cache, error);
    if (!cache)
        return NULL;
    struct expression *expression = expression_new(pattern, EXPRESSION_ANYWHERE, error);
    if (!expression)
        return NULL;
    struct cache_entry *entry = &cache[cache_oldest];
    cache_oldest = (cache_oldest + 1) % EXPRESSION_CACHE_SIZE;
    expression_free(entry->expression);
    entry->expression = expression;
    entry->size = pattern.size;
    if (pattern.size > 0)
        memcpy(entry->pattern, pattern.data, pattern.size);
    return expression;
}

bool expression_matches(struct span pattern, struct span text, struct buffer *error)
{
    const struct expression *expression = cache_find(pattern);
    if (!expression)
        expression = cache_add(pattern, error);
    if (!expression)
        return false;
    enum expression_result result = expression_match(expression, text);
    if (result == EXPRESSION_TOO_COSTLY)
        buffer_append_text(error, "it takes too many steps to match");
    return result == EXPRESSION_YES;
}

void expression_cache_clear(void)
{
    for (unsigned i = 0; cache && i < EXPRESSION_CACHE_SIZE; i++)
        expression_free(cache[i].expression);
    free(cache);
    cache = NULL;
    cache_oldest = 0;
}
