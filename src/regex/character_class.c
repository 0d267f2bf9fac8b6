/* Character classes, evaluated by PCRE2 one character at a time and cached. */
#include "character_class.h"

#include "array.h"

#include <assert.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { ASCII_COUNT = 128 };

enum membership { UNKNOWN, OUTSIDE, INSIDE };

struct character_class {
    pcre2_code *code;
    uint8_t ascii[ASCII_COUNT]; /* enum membership, by code point */
    /* The last non-ASCII character that was tested, or 0. A repeat such as \pL{1,60} tests the same
     * character against the same class once for each live state. */
    uint32_t last_code;
    uint8_t last_membership;
};

void character_classes_fini(struct character_classes *classes)
{
    for (size_t i = 0; i < classes->count; i++)
        pcre2_code_free(classes->items[i].code);
    free(classes->items);
    pcre2_match_data_free(classes->match_data);
    *classes = (struct character_classes){0};
}

const char *character_classes_add(struct character_classes *classes, struct span text, bool fold,
                                  uint32_t *index)
{
    assert(text.size > 0);
    if (!classes->match_data)
        classes->match_data = pcre2_match_data_create(1, NULL);
    if (!classes->match_data)
        return "out of memory";
    int failure;
    PCRE2_SIZE offset;
    uint32_t options = PCRE2_UTF | PCRE2_ANCHORED | (fold ? PCRE2_CASELESS : 0);
    struct character_class added = {
        .code = pcre2_compile(text.data, text.size, options, &failure, &offset, NULL)};
    if (!added.code && failure == PCRE2_ERROR_PATTERN_TOO_LARGE)
        return "expression too large";
    if (!added.code)
        return failure == PCRE2_ERROR_HEAP_FAILED ? "out of memory"
                                                  : "invalid character class range";
    *index = (uint32_t)classes->count;
    if (array_append(&classes->items, &classes->count, &added, sizeof added))
        return NULL;
    pcre2_code_free(added.code);
    return "out of memory";
}

int character_classes_match(struct character_classes *classes, uint32_t index, uint32_t code,
                            struct span utf8)
{
    assert(index < classes->count);
    struct character_class *class = &classes->items[index];
    if (code >= ASCII_COUNT && code != class->last_code) {
        class->last_code = code;
        class->last_membership = UNKNOWN;
    }
    uint8_t *cached = code < ASCII_COUNT ? &class->ascii[code] : &class->last_membership;
    if (*cached == UNKNOWN) {
        int result = pcre2_match(class->code, utf8.data, utf8.size, 0, PCRE2_NO_UTF_CHECK,
                                 classes->match_data, NULL);
        if (result < 0 && result != PCRE2_ERROR_NOMATCH)
            return -1;
        *cached = result >= 0 ? INSIDE : OUTSIDE;
    }
    return *cached == INSIDE;
}
