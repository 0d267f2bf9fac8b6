/* The request parser of the HTTP API. http/http_request.c finds the head and reads its first line. */
#include "api_request.h"

#include "words.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>

/* What the header fields say about the body, and how often the unique ones occur. */
struct framing {
    size_t length;
    unsigned lengths, encodings, hosts, authorizations;
};

static enum api_parse_result refuse(struct api_request *request, enum api_error error,
                                    const char *reason)
{
    request->error = error;
    request->reason = reason;
    return API_PARSE_REFUSED;
}

static enum api_parse_result refuse_malformed(struct api_request *request, const char *reason)
{
    return refuse(request, API_ERROR_MALFORMED_REQUEST, reason);
}

static enum api_parse_result refuse_size(struct api_request *request)
{
    return refuse(request, API_ERROR_TOO_LARGE,
                  "the body is larger than 64 KiB, or than 128 KiB with its chunk framing");
}

/* Returns whether every line of `text` ends with CRLF and has no other control character than a
 * tab. */
static bool has_clean_lines(struct span text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '\r' && i + 1 < text.size && text.data[i + 1] == '\n')
            i++;
        else if ((c < ' ' && c != '\t') || c == 0x7f)
            return false;
    }
    return true;
}

static bool is_token(struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        if (!isalnum(text.data[i]) && !byte_is_one_of(text.data[i], "!#$%&'*+-.^_`|~"))
            return false;
    return text.size > 0;
}

/* Parses digits without a sign or spaces. Any value above API_BODY_SIZE_MAX stays above it. */
static bool parse_size(struct span digits, unsigned base, size_t *size)
{
    *size = 0;
    for (size_t i = 0; i < digits.size; i++) {
        unsigned digit = digit_value(digits.data[i]);
        if (digit >= base)
            return false;
        if (*size <= API_BODY_SIZE_MAX)
            *size = *size * base + digit;
    }
    return digits.size > 0;
}

/* --- header fields --- */

static bool is_named(struct span text, const char *name)
{
    return same_name(text, span_text(name));
}

static bool lists(struct span list, const char *name)
{
    while (list.size > 0)
        if (is_named(span_trim(take_field(&list, ","), " \t"), name))
            return true;
    return false;
}

/* Returns NULL, or the reason why the field is invalid. */
static const char *read_field(struct span name, struct span value, struct api_request *request,
                              struct framing *framing)
{
    if (is_named(name, "content-length")) {
        if (framing->lengths++ > 0 || !parse_size(value, 10, &framing->length))
            return "Content-Length must be one decimal number";
    } else if (is_named(name, "transfer-encoding")) {
        if (framing->encodings++ > 0 || !is_named(value, "chunked") || request->head.http_1_0)
            return "the only supported Transfer-Encoding is chunked, with HTTP/1.1";
    } else if (is_named(name, "host")) {
        framing->hosts++;
    } else if (is_named(name, "authorization")) {
        framing->authorizations++;
        request->authorization = value;
    } else if (is_named(name, "origin")) {
        request->has_origin = true;
    } else if (is_named(name, "last-event-id")) {
        request->last_event_id = value;
    } else if (is_named(name, "expect")) {
        request->expects_continue = !request->head.http_1_0 && lists(value, "100-continue");
    } else if (is_named(name, "connection")) {
        request->closes = request->closes || lists(value, "close");
    }
    return NULL;
}

/* Returns NULL, or the reason why the fields are invalid. */
static const char *read_fields(struct api_request *request, struct framing *framing)
{
    struct span lines = request->head.fields, line;
    while (take_line(&lines, &line) && line.size > 1) {
        struct span value = line, name = take_field(&value, ":");
        if (name.size == line.size || !is_token(name))
            return "a header line is not of the form \"Name: value\"";
        const char *reason = read_field(name, span_trim(value, " \t\r"), request, framing);
        if (reason)
            return reason;
    }
    if (framing->lengths > 0 && framing->encodings > 0)
        return "a request cannot have both Content-Length and Transfer-Encoding";
    if (framing->hosts > 1 || (framing->hosts == 0 && !request->head.http_1_0))
        return "a request must have exactly one Host header";
    return framing->authorizations > 1 ? "a request can have only one Authorization header" : NULL;
}

/* --- chunked bodies --- */

/* Parses a chunk size line without its CRLF. Extensions are ignored. */
static bool parse_chunk_size(struct span line, size_t *size)
{
    return parse_size(take_field(&line, ";"), 16, size);
}

/* Parses the chunk or trailer field at `parser->offset` in `body`, and advances the offset if it is
 * complete. Returns API_PARSE_READY after the empty line that ends the body. */
static enum api_parse_result read_chunk(struct api_parser *parser, struct span body,
                                        struct api_request *request)
{
    struct span rest = span_from(body, parser->offset), after = rest;
    struct span line = take_field(&after, "\n");
    if (line.size > API_CHUNK_LINE_SIZE_MAX)
        return refuse_malformed(request, "a chunk size line or trailer is longer than 1 KiB");
    if (line.size == rest.size)
        return API_PARSE_NEEDS_BODY;
    size_t line_size = line.size + 1, size;
    if (!has_clean_lines(span_make(rest.data, line_size)))
        return refuse_malformed(request, "a line of the chunked body does not end with CRLF");
    line.size--;
    if (parser->in_trailers) {
        struct span value = line, name = take_field(&value, ":");
        if (line.size > 0 && (name.size == line.size || !is_token(name)))
            return refuse_malformed(request, "a trailer is not of the form \"Name: value\"");
        parser->offset += line_size;
        return line.size == 0 ? API_PARSE_READY : API_PARSE_NEEDS_BODY;
    }
    if (!parse_chunk_size(line, &size))
        return refuse_malformed(request, "the size of a chunk is not a hexadecimal number");
    if (size > API_BODY_SIZE_MAX - parser->chunks.size)
        return refuse_size(request);
    if (size == 0) {
        parser->in_trailers = true;
        parser->offset += line_size;
    } else if (after.size >= size + 2) {
        assert(after.data);
        if (!span_starts_with(span_from(after, size), "\r\n"))
            return refuse_malformed(request, "a chunk is longer than its size");
        if (!buffer_append(&parser->chunks, after.data, size))
            return refuse(request, API_ERROR_UNAVAILABLE, "out of memory");
        parser->offset += line_size + size + 2;
    }
    return API_PARSE_NEEDS_BODY;
}

static enum api_parse_result read_chunked(struct api_parser *parser, struct span body,
                                          struct api_request *request)
{
    enum api_parse_result result;
    size_t before;
    parser->chunks.maximum = API_BODY_SIZE_MAX;
    if (body.size > API_CHUNKED_SIZE_MAX)
        body.size = API_CHUNKED_SIZE_MAX;
    do {
        before = parser->offset;
        result = read_chunk(parser, body, request);
    } while (result == API_PARSE_NEEDS_BODY && parser->offset > before);
    if (result == API_PARSE_NEEDS_BODY && body.size == API_CHUNKED_SIZE_MAX)
        return refuse_size(request);
    request->body = buffer_span(&parser->chunks);
    request->size = request->head.size + parser->offset;
    return result;
}

/* --- requests --- */

static enum api_parse_result refuse_head(struct api_request *request)
{
    if (request->head.status == 431)
        return refuse(request, API_ERROR_HEADERS_TOO_LARGE,
                      "the request line and headers are larger than 8 KiB");
    if (request->head.status == 505)
        return refuse(request, API_ERROR_HTTP_VERSION, "only HTTP/1.1 and HTTP/1.0 are supported");
    return refuse_malformed(request, "the request does not begin with \"METHOD /path HTTP/1.1\"; "
                                     "percent-encode any spaces in the path");
}

enum api_parse_result api_request_parse(struct api_parser *parser, struct span input,
                                        struct api_request *request)
{
    struct framing framing = {};
    *request = (struct api_request){};
    enum http_parse_result head = http_request_parse_any_method(input, &request->head);
    if (head != HTTP_READY)
        return head == HTTP_INCOMPLETE ? API_PARSE_NEEDS_HEAD : refuse_head(request);
    if (!has_clean_lines(span_make(input.data, request->head.size)))
        return refuse_malformed(request,
                                "a line does not end with CRLF, or has a control character");
    request->closes = request->head.http_1_0;
    const char *reason = read_fields(request, &framing);
    if (reason)
        return refuse_malformed(request, reason);
    struct span rest = span_from(input, request->head.size);
    if (framing.encodings > 0)
        return read_chunked(parser, rest, request);
    if (framing.length > API_BODY_SIZE_MAX)
        return refuse_size(request);
    if (rest.size < framing.length)
        return API_PARSE_NEEDS_BODY;
    request->body = span_make(rest.data, framing.length);
    request->size = request->head.size + framing.length;
    return API_PARSE_READY;
}

void api_parser_reset(struct api_parser *parser)
{
    buffer_fini(&parser->chunks);
    *parser = (struct api_parser){};
}

bool api_bearer_token(struct span authorization, struct span *token)
{
    struct span scheme = take_field(&authorization, " ");
    *token = span_trim(authorization, " ");
    return is_named(scheme, "bearer");
}
