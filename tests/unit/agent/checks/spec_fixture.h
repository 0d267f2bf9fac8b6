/* Parses the definition of a check from JSON text in which ' stands for ". */
#ifndef TESTS_SPEC_FIXTURE_H
#define TESTS_SPEC_FIXTURE_H

#include "support.h"

#include "check_spec.h"
#include "time_units.h"

static inline const char *with_double_quotes(struct buffer *out, const char *text)
{
    for (; *text; text++)
        buffer_append_u8(out, *text == '\'' ? '"' : (uint8_t)*text);
    return buffer_text(out);
}

static inline bool parse_spec(struct check_spec *spec, const char *json, struct buffer *error)
{
    struct json_document document;
    BUFFER(text, 4096);
    assert_true(json_read(&document, span_text(with_double_quotes(&text, json)), NULL, error));
    bool parsed = check_spec_parse(spec, document.root, 10 * NANOSECONDS_PER_S, error);
    json_document_fini(&document);
    return parsed;
}

#define SPEC(name, json)                                                                           \
    SCOPED(check_spec_fini) struct check_spec name;                                                \
    assert_true(parse_spec(&name, json, IGNORED_ERROR))

#endif
