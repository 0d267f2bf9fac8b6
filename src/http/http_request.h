/* Parses the head of an HTTP/1 request (RFC 9112): the request line and the Host header. That is
 * all that a small read-only server needs. One that takes bodies reads `fields` itself. */
#ifndef OS_HTTP_REQUEST_H
#define OS_HTTP_REQUEST_H

#include "buffer.h"

enum {
    HTTP_HEAD_SIZE_MAX = 8192, /* of a head that is held in memory */
    /* Of a head that goes through http_head_read. A login proxy passes on session cookies, tokens and
     * group names, which add up to tens of kilobytes for a user in hundreds of groups. A larger
     * head gets status 431. */
    HTTP_STREAMED_HEAD_SIZE_MAX = 256 * 1024,
};

enum http_parse_result {
    HTTP_INCOMPLETE, /* more bytes are needed */
    HTTP_READY,
    HTTP_REFUSED, /* the request is invalid; see `status` */
};

struct http_request {
    struct span method;
    struct span fields; /* the lines after the request line, including the empty one */
    size_t size;        /* of the whole head */
    struct span path;   /* the target up to any '?'; all spans point into the input */
    struct span query;  /* the target after the '?', or empty */
    struct span host;   /* the Host header, which may include a port; or empty */
    bool head;          /* the method is HEAD */
    bool http_1_0;      /* the client cannot handle chunked encoding */
    unsigned status;    /* after HTTP_REFUSED: 400, 405, 431, 500 or 505 */
};

/* Parses all bytes that have been received so far. Call it again as more arrive. Methods other than
 * GET and HEAD are refused. */
enum http_parse_result http_request_parse(struct span bytes, struct http_request *request);
enum http_parse_result http_request_parse_any_method(struct span bytes,
                                                     struct http_request *request);

/* Reads a head as it arrives, and discards every field but Host, so that a large head takes no more
 * memory than a small one. It starts zeroed. */
struct http_head_reader {
    struct buffer kept; /* the lines that are kept, and the start of the current one */
    size_t line_start;  /* in `kept` */
    size_t size;        /* of all that has been read */
};

/* Like http_request_parse, but `bytes` are only those that have arrived since the last call. The
 * spans of `request` point into the reader. Once the result is not HTTP_INCOMPLETE, the reader can
 * only be finalized. */
enum http_parse_result http_head_read(struct http_head_reader *reader, struct span bytes,
                                      struct http_request *request);
void http_head_reader_fini(struct http_head_reader *reader);

/* Returns whether `bytes` are upper-case letters up to their end or the first space. A single byte
 * is enough to tell HTTP from msgpack or TLS. */
bool http_request_starts(struct span bytes);

#endif
