/* Parses requests to the HTTP API: header fields, bodies (RFC 9112) and URLs (RFC 3986).
 *
 * Connections are persistent, so the parser decides where one request ends and the next begins. If
 * a reverse proxy could disagree with it, one client could smuggle a request into the connection of
 * another. It therefore refuses all that is ambiguous, even where the RFC allows leniency. */
#ifndef API_API_REQUEST_H
#define API_API_REQUEST_H

#include "api_error.h"
#include "buffer.h"
#include "http_request.h"

enum {
    API_BODY_SIZE_MAX = 64 * 1024,
    API_CHUNKED_SIZE_MAX = 2 * API_BODY_SIZE_MAX, /* a chunked body with its framing */
    API_CHUNK_LINE_SIZE_MAX = 1024,               /* a chunk size line or a trailer field */
    API_REQUEST_SIZE_MAX = HTTP_HEAD_SIZE_MAX + API_CHUNKED_SIZE_MAX,
    API_PARAMETERS_MAX = 256, /* in a query string */
};

enum api_parse_result {
    API_PARSE_NEEDS_HEAD,
    API_PARSE_NEEDS_BODY, /* everything but `body` and `size` is valid */
    API_PARSE_READY,
    API_PARSE_REFUSED, /* see `error` and `reason`; the connection must be closed */
};

/* The spans point into the input, except that a chunked body points into the parser. */
struct api_request {
    struct http_request head;
    struct span authorization, last_event_id; /* empty if the field is absent */
    bool has_origin;
    bool expects_continue;
    bool closes; /* the client does not want the connection to persist */
    struct span body;
    size_t size; /* bytes of input that the request takes */
    enum api_error error;
    const char *reason; /* static */
};

/* The progress through a chunked body, so that it is decoded only once. It starts zeroed. */
struct api_parser {
    struct buffer chunks;
    size_t offset; /* bytes of the chunked body that have been parsed */
    bool in_trailers;
};

/* Parses the request at the start of `input`. While it needs more, call it again with the same
 * bytes and those that have arrived since. It never needs more than API_REQUEST_SIZE_MAX. */
enum api_parse_result api_request_parse(struct api_parser *parser, struct span input,
                                        struct api_request *request);

/* Frees the parser's memory, and prepares it for the next request. */
void api_parser_reset(struct api_parser *parser);

/* Gets the token from an Authorization field. Returns false unless its scheme is Bearer. */
bool api_bearer_token(struct span authorization, struct span *token);

/* --- URLs --- */

struct api_parameter {
    struct span key, value;
};

/* The variable parts of a URL, decoded. Each span is followed by a NUL and contains none. */
struct api_arguments {
    struct span name; /* the end of the path */
    struct api_parameter *parameters;
    size_t count;
};

/* Decodes the end of a path and a query string. In the latter, "+" is a space. Returns false with
 * the reason in `error`. Call api_arguments_fini in either case. */
bool api_arguments_parse(struct api_arguments *arguments, struct span name, struct span query,
                         struct buffer *error);
void api_arguments_fini(struct api_arguments *arguments);

/* Iterates over the values of a parameter. Start with `*position` at 0. */
bool api_arguments_next(const struct api_arguments *arguments, const char *key, size_t *position,
                        struct span *value);

/* Gets the value of a parameter that may be given only once; `value->data` is NULL if it is absent.
 * Returns false with the reason in `error` if it is repeated. */
bool api_arguments_single(const struct api_arguments *arguments, const char *key,
                          struct span *value, struct buffer *error);

#endif
