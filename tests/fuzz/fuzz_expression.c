/* A regular expression, as in the filter of a peer's query. The input is a text and the pattern.
 * A pattern is either compiled or refused with a reason, and anchors never add a match. */
#include "fuzz_input.h"

#include "expression.h"

#include <assert.h>

/* An invalid pattern has no result, like one that is too costly. */
static enum expression_result match(struct span pattern, enum expression_anchoring anchoring,
                                    struct span text)
{
    BUFFER(error, 1 << 16);
    struct expression *expression = expression_new(pattern, anchoring, &error);
    assert((expression != NULL) == (error.size == 0));
    if (!expression)
        return EXPRESSION_TOO_COSTLY;
    enum expression_result result = expression_match(expression, text);
    assert(expression_match(expression, text) == result); /* the scratch space keeps no state */
    expression_free(expression);
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span pattern = span_make(data, size), text = take_span(&pattern);
    enum expression_result anywhere = match(pattern, EXPRESSION_ANYWHERE, text);
    enum expression_result anchored =
        match(pattern, size % 2 ? EXPRESSION_WHOLE : EXPRESSION_GROUPED, text);
    assert(anchored != EXPRESSION_YES || anywhere != EXPRESSION_NO);
    return 0;
}
