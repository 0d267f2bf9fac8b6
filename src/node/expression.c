/* A pattern can be made slow, so that every match has limits.
 *
 * The filters of queries come from peers, again and again the same, so the last stay compiled. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include "expression.h"

#include <pcre2.h>
#include <stdlib.h>

#include "json_reader.h"

enum { EXPRESSION_TEXT_MAX = RE2_GROWTH_MAX * (EXPRESSION_SIZE_MAX + 2) };

struct expression {
    pcre2_code *code;
    pcre2_match_context *match_context;
    pcre2_match_data *match_data;
};

/* --- compiling --- */

static void refuse(struct buffer *error, struct span pattern, enum expression_anchoring place,
                   const char *reason)
{
    const char *before = place == EXPRESSION_WHOLE ? "^" : "";
    const char *behind = place == EXPRESSION_WHOLE ? "$" : "";
    buffer_printf(error, "error parsing regexp: %s: `%s%.*s%s`", reason, before,
                  SPAN_PRINT(pattern), behind);
}

static bool prepare(struct expression *expression, struct buffer *error)
{
    expression->match_context = pcre2_match_context_create(NULL);
    expression->match_data = pcre2_match_data_create(1, NULL);
    if (!expression->match_context || !expression->match_data)
        return buffer_refuse(error, "out of memory");
    pcre2_set_match_limit(expression->match_context, EXPRESSION_MATCH_LIMIT);
    pcre2_set_depth_limit(expression->match_context, EXPRESSION_DEPTH_LIMIT);
    pcre2_set_heap_limit(expression->match_context, EXPRESSION_HEAP_LIMIT_KIB);
    return true;
}

/* The pattern with what anchors it, as PCRE2 has it. */
static bool build_text(struct span pattern, enum expression_anchoring place, struct buffer *text,
                       struct buffer *error)
{
    uint8_t whole[EXPRESSION_SIZE_MAX + 2];
    size_t size = 0;
    if (place == EXPRESSION_WHOLE)
        whole[size++] = '^';
    if (pattern.size > 0)
        memcpy(whole + size, pattern.data, pattern.size);
    size += pattern.size;
    if (place == EXPRESSION_WHOLE)
        whole[size++] = '$';
    const char *reason = re2_translate(span_make(whole, size), text);
    if (reason)
        refuse(error, pattern, place, reason);
    return !reason;
}

static bool compile(struct expression *expression, struct span pattern,
                    enum expression_anchoring place, struct span text, struct buffer *error)
{
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    if (!context)
        return buffer_refuse(error, "out of memory");
    pcre2_set_newline(context, PCRE2_NEWLINE_LF);
    int number;
    PCRE2_SIZE offset;
    expression->code = pcre2_compile(text.size > 0 ? text.data : (const uint8_t *)"", text.size,
                                     PCRE2_UTF | PCRE2_MULTILINE | PCRE2_ALT_CIRCUMFLEX, &number,
                                     &offset, context);
    pcre2_compile_context_free(context);
    if (expression->code)
        return true;
    PCRE2_UCHAR message[128];
    pcre2_get_error_message(number, message, sizeof message);
    refuse(error, pattern, place, (const char *)message);
    return false;
}

struct expression *expression_new(struct span pattern, enum expression_anchoring place,
                                  struct buffer *error)
{
    if (pattern.size > EXPRESSION_SIZE_MAX) {
        buffer_printf(error, "longer than %d bytes", EXPRESSION_SIZE_MAX);
        return NULL;
    }
    BUFFER(text, EXPRESSION_TEXT_MAX);
    struct expression *expression = NULL;
    if (build_text(pattern, place, &text, error))
        expression = allocate_or_refuse(sizeof *expression, error);
    if (expression && !(prepare(expression, error) &&
                        compile(expression, pattern, place, buffer_span(&text), error))) {
        expression_free(expression);
        expression = NULL;
    }
    return expression;
}

void expression_free(struct expression *expression)
{
    if (!expression)
        return;
    pcre2_code_free(expression->code);
    pcre2_match_data_free(expression->match_data);
    pcre2_match_context_free(expression->match_context);
    free(expression);
}

/* --- matching --- */

static enum expression_result match(const struct expression *expression, struct span text)
{
    const uint8_t *data = text.size > 0 ? text.data : (const uint8_t *)"";
    int result = pcre2_match(expression->code, data, text.size, 0, PCRE2_NO_UTF_CHECK,
                             expression->match_data, expression->match_context);
    if (result >= 0)
        return EXPRESSION_YES;
    return result == PCRE2_ERROR_NOMATCH ? EXPRESSION_NO : EXPRESSION_TOO_COSTLY;
}

enum expression_result expression_match(const struct expression *expression, struct span text)
{
    size_t valid = 0, size = 1;
    while (valid < text.size && (size = utf8_size(text.data + valid, text.size - valid)) > 0)
        valid += size;
    if (size > 0)
        return match(expression, text);
    /* To RE2, a byte that belongs to no character is U+FFFD. */
    BUFFER(copy, 3 * text.size);
    buffer_append(&copy, text.data, valid);
    for (struct span rest = span_from(text, valid); rest.size > 0;) {
        size = utf8_size(rest.data, rest.size);
        buffer_append(&copy, size > 0 ? rest.data : (const uint8_t *)"\xef\xbf\xbd",
                      size > 0 ? size : 3);
        rest = span_from(rest, size > 0 ? size : 1);
    }
    return copy.failed ? EXPRESSION_TOO_COSTLY : match(expression, buffer_span(&copy));
}

/* --- those of peers --- */

struct known_expression {
    struct expression *expression; /* owned; NULL: the place is free */
    size_t size;
    uint8_t pattern[EXPRESSION_SIZE_MAX];
};

static struct known_expression *known; /* EXPRESSION_CACHE_SIZE places, or NULL before the first */
static unsigned next_known;            /* the place that the next new one takes */

static const struct expression *find_known(struct span pattern)
{
    for (unsigned i = 0; known && i < EXPRESSION_CACHE_SIZE; i++)
        if (known[i].expression && span_equal(pattern, span_make(known[i].pattern, known[i].size)))
            return known[i].expression;
    return NULL;
}

/* Compiles it, in the place of the one that came first. */
static const struct expression *learn(struct span pattern, struct buffer *error)
{
    if (!known && !(known = allocate_or_refuse(EXPRESSION_CACHE_SIZE * sizeof *known, error)))
        return NULL;
    struct expression *expression = expression_new(pattern, EXPRESSION_ANYWHERE, error);
    if (!expression)
        return NULL;
    struct known_expression *place = &known[next_known];
    next_known = (next_known + 1) % EXPRESSION_CACHE_SIZE;
    expression_free(place->expression);
    place->expression = expression;
    place->size = pattern.size;
    if (pattern.size > 0)
        memcpy(place->pattern, pattern.data, pattern.size);
    return expression;
}

bool expression_matches(struct span pattern, struct span text, struct buffer *error)
{
    const struct expression *expression = find_known(pattern);
    if (!expression)
        expression = learn(pattern, error);
    if (!expression)
        return false;
    enum expression_result result = expression_match(expression, text);
    if (result == EXPRESSION_TOO_COSTLY)
        buffer_append_text(error, "it takes too many steps to match");
    return result == EXPRESSION_YES;
}

void expression_cache_clear(void)
{
    for (unsigned i = 0; known && i < EXPRESSION_CACHE_SIZE; i++)
        expression_free(known[i].expression);
    free(known);
    known = NULL;
    next_known = 0;
}
