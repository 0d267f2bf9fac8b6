/* Parses regular expressions in the syntax of RE2 and Go's regexp package, which is what Serf's
 * filters use. */
#ifndef NODE_RE2_H
#define NODE_RE2_H

#include "nfa.h"

enum {
    RE2_REPEAT_MAX = 1000, /* RE2's limit on n in a{n}, multiplied by all enclosing counts */
    RE2_DEPTH_MAX = 100,   /* of nested groups */
};

/* Builds the finished automaton for `pattern` in `nfa`, which must be empty. Returns NULL, or a
 * static message that says why the pattern is rejected. The caller calls nfa_fini either way. */
const char *re2_compile(struct span pattern, struct nfa *nfa);

#endif
