/* Regular expressions in the language of RE2, which is what Serf's users write (agent
 * specification, 4.6; Serf specification, 5.3). A match has limits on its steps, its depth and its
 * memory: expressions come from clients and from peers. */
#ifndef NODE_EXPRESSION_H
#define NODE_EXPRESSION_H

#include "buffer.h"

enum {
    EXPRESSION_SIZE_MAX = 1024,       /* bytes of one expression */
    EXPRESSION_MATCH_LIMIT = 20000,   /* steps of one match */
    EXPRESSION_DEPTH_LIMIT = 4000,    /* remembered points of return of one match */
    EXPRESSION_HEAP_LIMIT_KIB = 1024, /* memory of one match */
    EXPRESSION_CACHE_SIZE = 16,       /* of peers, that stay compiled */
};

struct expression;

enum expression_anchoring {
    EXPRESSION_ANYWHERE, /* matches where it is found */
    EXPRESSION_WHOLE,    /* stands between "^" and "$", without a group around it */
};

/* NULL with the reason in `error`, such as "error parsing regexp: references back are not
 * supported: `(a)\1`". */
struct expression *expression_new(struct span pattern, enum expression_anchoring place,
                                  struct buffer *error);
void expression_free(struct expression *expression); /* NULL is ignored */

enum expression_result {
    EXPRESSION_NO,
    EXPRESSION_YES,
    EXPRESSION_TOO_COSTLY, /* it met a limit: the answer is not known */
};

enum expression_result expression_match(const struct expression *expression, struct span text);

/* For struct serf_config: whether the pattern, not anchored, is found in `text`. False with the
 * reason in `error` when it is no expression, or too costly. The last EXPRESSION_CACHE_SIZE patterns
 * are kept compiled. */
bool expression_matches(struct span pattern, struct span text, struct buffer *error);
/* Frees what expression_matches keeps. */
void expression_cache_clear(void);

/* --- the language of expressions ---
 *
 * Expressions are in the language of RE2, and PCRE2 runs them. Versions of PCRE2 give the same
 * pattern different meanings: "a{,1}" is a text to one and a repetition to the next. So no pattern
 * is passed on as it is: what RE2 reads in it is written in forms that all versions read alike. */

enum {
    RE2_REPEAT_MAX = 1000, /* a{n}, multiplied by the counts around it: RE2's own limit */
    RE2_DEPTH_MAX = 100,   /* groups in groups; PCRE2 allows 250, and places take one more each */
    RE2_GROWTH_MAX = 64,   /* bytes written for each byte of the pattern, at most */
};

/* Appends the pattern for PCRE2 with the options UTF, MULTILINE and ALT_CIRCUMFLEX. Returns NULL, or
 * the reason why the pattern is refused; `text` then has a part of it. */
const char *re2_translate(struct span pattern, struct buffer *text);

#endif
