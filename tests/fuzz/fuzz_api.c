/* A connection to the HTTP API: pipelined requests with their bodies and URLs. Each request is
 * parsed twice, at once and in pieces, because where it ends must not depend on how it arrives. */
#include "api_request.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum api_parse_result parse_in_pieces(struct api_parser *parser, struct span input,
                                             struct api_request *request)
{
    for (size_t size = 0;; size += 1 + size * 7 % 23 + size / 16) {
        struct span piece = span_make(input.data, size < input.size ? size : input.size);
        enum api_parse_result result = api_request_parse(parser, piece, request);
        if (result == API_PARSE_READY || result == API_PARSE_REFUSED)
            return result;
        assert(piece.size < API_REQUEST_SIZE_MAX);
        if (piece.size == input.size)
            return result;
    }
}

static void assert_is_text(struct span text)
{
    assert(strlen((const char *)text.data) == text.size);
}

static void decode(const struct api_request *request)
{
    SCOPED(api_arguments_fini) struct api_arguments arguments = {};
    struct span token;
    if (api_bearer_token(request->authorization, &token))
        assert(token.size < request->authorization.size);
    if (!api_arguments_parse(&arguments, request->head.path, request->head.query, IGNORED_ERROR))
        return;
    assert_is_text(arguments.name);
    assert(arguments.count <= API_PARAMETERS_MAX);
    for (size_t i = 0; i < arguments.count; i++) {
        assert_is_text(arguments.parameters[i].key);
        assert_is_text(arguments.parameters[i].value);
    }
}

/* Returns the size of the request, or 0 if there is no valid one. */
static size_t check_request(struct span input)
{
    SCOPED(api_parser_reset) struct api_parser first = {};
    SCOPED(api_parser_reset) struct api_parser second = {};
    struct api_request whole, pieces;
    enum api_parse_result result = api_request_parse(&first, input, &whole);
    enum api_parse_result result_in_pieces = parse_in_pieces(&second, input, &pieces);
    assert(result == result_in_pieces);
    if (result == API_PARSE_REFUSED)
        assert(whole.reason && api_error_status(whole.error) >= 400);
    if (result != API_PARSE_READY)
        return 0;
    assert(whole.size == pieces.size && span_equal(whole.body, pieces.body));
    assert(whole.size > 0 && whole.size <= input.size && whole.body.size <= API_BODY_SIZE_MAX);
    decode(&whole);
    return whole.size;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span input = span_make(data, size);
    for (size_t used; (used = check_request(input)) > 0;)
        input = span_from(input, used);
    return 0;
}
