/* An incremental parser for one HTTP/1.1 response (RFC 9112). The body may have a Content-Length,
 * be chunked, or end with the connection. Informational (1xx) responses are skipped. */
#ifndef OS_HTTP_RESPONSE_H
#define OS_HTTP_RESPONSE_H

#include "buffer.h"

enum {
    HTTP_RESPONSE_LINE_MAX = 8 * 1024,  /* a status line, header or chunk size line */
    HTTP_RESPONSE_HEAD_MAX = 64 * 1024, /* the status line, headers and trailers together */
};

enum { HTTP_DATE_SIZE = 40 }; /* fits every date format of HTTP, with a NUL */

enum http_response_state {
    HTTP_RESPONSE_STATUS,
    HTTP_RESPONSE_HEADERS,
    HTTP_RESPONSE_SIZED, /* `left` bytes of the body are still to come */
    HTTP_RESPONSE_UNSIZED,
    HTTP_RESPONSE_CHUNK_HEAD,
    HTTP_RESPONSE_CHUNK,
    HTTP_RESPONSE_CHUNK_END,
    HTTP_RESPONSE_TRAILERS,
    HTTP_RESPONSE_DONE,
    HTTP_RESPONSE_INVALID,
};

struct http_response {
    enum http_response_state state;
    unsigned status; /* 200 to 599, once the state is HTTP_RESPONSE_DONE */
    struct buffer body;
    struct buffer location; /* the value of that header; empty if it is missing or too long */
    const char *error;      /* a static message, once the state is HTTP_RESPONSE_INVALID */
    bool too_large;         /* it is invalid because the body exceeds its limit */
    /* private */
    struct buffer line;
    size_t head_size;
    uint64_t left;
    bool sized, chunked;
    bool lenient, head_request;
    /* The values of the Retry-After and Date headers, or "". Longer values are truncated. */
    char retry_after[HTTP_DATE_SIZE], date[HTTP_DATE_SIZE];
};

/* A body of more than `body_max` bytes makes the response invalid. */
void http_response_init(struct http_response *response, size_t body_max);
/* Makes a new parser accept what curl accepts, for a caller that needs little but the status: a
 * body of any size, of which it keeps the first `body_max` bytes, any transfer coding, and long or
 * folded headers. Set `head_request` if the response answers HEAD, and so has no body. */
void http_response_make_lenient(struct http_response *response, bool head_request);
void http_response_fini(struct http_response *response); /* wipes the body, which may be secret */

/* Returns the reason phrase, such as "Not Found" for 404, or NULL for a status that is not
 * listed. */
const char *http_reason(unsigned status);

/* Parses the next bytes. Returns true while it needs more. Bytes after the response are ignored. */
bool http_response_feed(struct http_response *response, struct span bytes);

/* Reports a clean end of the connection. The response is then either done or invalid. */
void http_response_end(struct http_response *response);

/* Returns the number of seconds that the Retry-After header asks the client to wait (RFC 9110,
 * 10.2.3), or 0 if it is missing, malformed or in the past. A date is compared with the Date header
 * of the response, so that clock skew does not matter; without one, it is compared with `now`, a
 * Unix time. The server chooses the value, so the caller must limit it. */
uint64_t http_response_retry_after(const struct http_response *response, int64_t now);

#endif
