/* Makes any valid JSON acceptable to Jansson.
 *
 * Nearly every document parses as it is. Only when one does not, a copy is repaired and parsed
 * again. Each repair keeps the length of what it replaces, so the position in a syntax error is
 * still a position in the original text. */
#include "json_tree.h"

#include "words.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DEPTH_MAX = 1024, /* safely below Jansson's limit of 2048 */
    ESCAPE_SIZE = 6,  /* of "\u1234" */
};

/* Returns the UTF-16 code unit of the \u escape at `at`, or -1 if there is no such escape. */
static int code_unit_at(const char *at)
{
    int unit = 0;
    if (at[0] != '\\' || at[1] != 'u')
        return -1;
    for (int i = 2; i < ESCAPE_SIZE; i++) {
        unsigned digit = digit_value(at[i]);
        if (digit == 16)
            return -1;
        unit = unit << 4 | (int)digit;
    }
    return unit;
}

static bool is_high_surrogate(int unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}

static bool is_low_surrogate(int unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

/* Replaces the text from `at` to `end` with `replacement`, padded with spaces. */
static void overwrite(char *at, const char *end, struct span replacement)
{
    memset(at, ' ', (size_t)(end - at));
    memcpy(at, replacement.data, replacement.size);
}

/* Repairs the string whose opening quote is at `at`. Returns the position after it. */
static char *repair_string(char *at)
{
    for (at++; *at && *at != '"';) {
        int unit = code_unit_at(at);
        if (unit < 0) {
            at += at[0] == '\\' && at[1] ? 2 : 1;
        } else if (is_high_surrogate(unit) && is_low_surrogate(code_unit_at(at + ESCAPE_SIZE))) {
            at += 2 * ESCAPE_SIZE;
        } else {
            if (unit == 0 || is_high_surrogate(unit) || is_low_surrogate(unit))
                overwrite(at, at + ESCAPE_SIZE, span_text("\\ufffd"));
            at += ESCAPE_SIZE;
        }
    }
    return *at ? at + 1 : at;
}

/* Repairs the number whose first digit is at `at`; a sign before it stays. Returns the position
 * after it. The replacement always fits: a real needs 5 characters to overflow, an integer 19. */
static char *repair_number(char *at)
{
    char *end = at + strspn(at, "0123456789+-.eE"), *parsed;
    size_t digits = strspn(at, "0123456789");
    double value = strtod(at, &parsed);
    if (parsed != end || (at[0] == '0' && digits > 1))
        return end; /* not a JSON number, which Jansson will report */
    if (isinf(value)) {
        overwrite(at, end, span_text("1e308"));
        return end;
    }
    errno = 0;
    if (at + digits == end && strtoll(at, NULL, 10) == INT64_MAX && errno == ERANGE) {
        char real[19];
        snprintf(real, sizeof real, "%.10e", value);
        overwrite(at, end, span_text(real));
    }
    return end;
}

static void repair(char *at)
{
    size_t depth = 0;
    char *too_deep = NULL; /* start of the contents that will be blanked */
    while (*at) {
        if (*at == '"') {
            at = repair_string(at);
        } else if (*at >= '0' && *at <= '9') {
            at = repair_number(at);
        } else {
            if ((*at == '[' || *at == '{') && ++depth == DEPTH_MAX)
                too_deep = at + 1;
            if ((*at == ']' || *at == '}') && depth > 0 && depth-- == DEPTH_MAX && too_deep)
                memset(too_deep, ' ', (size_t)(at - too_deep));
            at++;
        }
    }
}

json_t *json_tree_parse(struct span text, json_error_t *problem)
{
    json_t *root = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, problem);
    if (root || text.size == 0)
        return root;
    char *copy = span_copy_text(text);
    if (!copy) {
        if (problem)
            *problem = (json_error_t){0}; /* which is how Jansson reports a failed allocation */
        return NULL;
    }
    repair(copy);
    if (!bytes_equal(copy, text.data, text.size))
        root = json_loadb(copy, text.size, JSON_DECODE_ANY, problem);
    explicit_bzero(copy, text.size); /* the text may be a Secret */
    free(copy);
    return root;
}
