/* Regular expressions for the filters of queries and member lists, in the RE2 syntax that Serf's
 * users write (agent specification, 4.6; Serf specification, 5.3).
 *
 * As in Go, matching takes time linear in the length of the text (nfa.h). Patterns come from RPC
 * clients and from peers, so their size and the work of one match are limited as well. */
#ifndef NODE_EXPRESSION_H
#define NODE_EXPRESSION_H

#include "buffer.h"

enum {
    EXPRESSION_SIZE_MAX = 1024, /* bytes in a pattern */
    /* Steps in one match. Even among large tags, no agent sets a value of more than 512 bytes, so
     * no pattern with fewer than 8,000 states can reach this on one. A pattern has at most two
     * states per byte, unless it has counted repeats: it takes more than four of the largest kind,
     * such as .{0,1000}, to get there. A member then logs a warning, and does not answer the query. */
    EXPRESSION_STEPS_MAX = 4 * 1024 * 1024,
    EXPRESSION_CACHE_SIZE = 16, /* compiled patterns that expression_matches keeps */
};

struct expression;

enum expression_anchoring {
    EXPRESSION_ANYWHERE, /* matches any part of the text */
    /* Puts "^" before the pattern and "$" after it. As in Serf, no group is added, so "a|b" becomes
     * "^a|b$". */
    EXPRESSION_WHOLE,
    EXPRESSION_GROUPED, /* matches the whole text: "a|b" becomes "^(?:a|b)$" */
};

/* Appends the pattern that EXPRESSION_GROUPED stands for. It is only equivalent if `pattern` is
 * valid by itself. */
void expression_append_grouped(struct buffer *out, struct span pattern);

/* Compiles a pattern. On failure, returns NULL and appends the reason to `error`, such as "error
 * parsing regexp: missing closing parenthesis: `(a`". */
struct expression *expression_new(struct span pattern, enum expression_anchoring anchoring,
                                  struct buffer *error);

/* NULL is ignored. */
void expression_free(struct expression *expression);

enum expression_result {
    EXPRESSION_NO,
    EXPRESSION_YES,
    EXPRESSION_TOO_COSTLY, /* unknown: EXPRESSION_STEPS_MAX was reached, or memory ran out */
};

/* Matches `text`, which need not be valid UTF-8. An expression owns scratch space for matching, so
 * only one thread may use it at a time. */
enum expression_result expression_match(const struct expression *expression, struct span text);

/* The same as expression_new and expression_match, for a caller that limits the total work of many
 * calls. They subtract their steps from `*budget`, and fail if that makes it negative. It starts at
 * no more than EXPRESSION_STEPS_MAX. A NULL budget leaves only the limits of a single call. */
struct expression *expression_new_within(struct span pattern, enum expression_anchoring anchoring,
                                         int64_t *budget, struct buffer *error);
enum expression_result expression_match_within(const struct expression *expression,
                                               struct span text, int64_t *budget);

/* The callback for struct serf_config: returns whether the pattern matches any part of `text`. If
 * the pattern is invalid or too costly, returns false and appends the reason to `error`. Compiled
 * patterns are kept in a global cache, so only one thread may call this. */
bool expression_matches(struct span pattern, struct span text, struct buffer *error);

/* Frees the cache of expression_matches. */
void expression_cache_clear(void);

#endif
