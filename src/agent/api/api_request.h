/* Parses requests to the HTTP API: header fields and bodies (RFC 9112).
 *
 * Connections are persistent, so the parser decides where one request ends and the next begins. If
 * a reverse proxy could disagree with it, one client could smuggle a request into the connection of
 * another. It therefore refuses all that is ambiguous, even where the RFC allows leniency. */
#ifndef API_API_REQUEST_H
#define API_API_REQUEST_H

#include "api_arguments.h"
#include "api_error.h"
#include "buffer.h"
#include "http_request.h"

enum {
    API_BODY_SIZE_MAX = 64 * 1024,
    API_CHUNKED_SIZE_MAX = 2 * API_BODY_SIZE_MAX, /* a chunked body with its framing */
    API_CHUNK_LINE_SIZE_MAX = 1024,               /* a chunk size line or a trailer field */
    API_REQUEST_SIZE_MAX = HTTP_HEAD_SIZE_MAX + API_CHUNKED_SIZE_MAX,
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

#endif
