/* A small HTTP server for pages that a program tells about itself. One request a connection; slow
 * clients and many clients cost their own connection only: where there are too many, or they leave
 * too much unread, the oldest one's connection is closed, so that who asks for our health is heard
 * whatever others do. */
#ifndef OS_HTTP_SERVER_H
#define OS_HTTP_SERVER_H

#include "buffer.h"
#include "endpoint.h"
#include "loop.h"

/* --- requests ---
 *
 * The head of an HTTP/1 request (RFC 9112), as much of it as a server of a few pages needs: GET and
 * HEAD, no bodies. */

enum { HTTP_HEAD_SIZE_MAX = 8192 };

enum http_parse_result {
    HTTP_INCOMPLETE, /* more bytes are to come */
    HTTP_READY,
    HTTP_REFUSED, /* with `status` */
};

struct http_request {
    struct span path;  /* borrowed, as all spans; without what stands behind a '?' */
    struct span query; /* that; or empty */
    struct span host;  /* the name or address that the client knows, and perhaps a port */
    bool head;         /* only the head of the answer is wanted */
    bool http_1_0;     /* HTTP/1.0: knows no chunks */
    unsigned status;   /* 400, 405, 431 or 505 */
};

enum http_parse_result http_request_parse(struct span bytes, struct http_request *request);

enum {
    HTTP_CONNECTIONS_MAX = 64,
    HTTP_UNSENT_MAX = 8 * 1024 * 1024, /* of all connections; one answer may be longer */
    HTTP_PART_SIZE_MAX = 64 * 1024,
};

#define HTTP_TIMEOUT_NS UINT64_C(10000000000) /* for the request, and for each part of the answer */

struct connection;
struct connection_callbacks;
struct http_server;
struct http_exchange; /* a request that is being answered */

struct http_server_config {
    struct loop *loop;
    struct endpoint address; /* as listener_new's */
    const char *headers;     /* lines that every answer has, each with its "\r\n"; or NULL */
    void *context;
    /* Answers, with one of the calls below, before it returns. */
    void (*requested)(void *context, struct http_exchange *exchange,
                      const struct http_request *request);
};

/* NULL with "listen tcp 127.0.0.1:7374: bind: address already in use" in `error`. */
struct http_server *http_server_new(const struct http_server_config *config, struct buffer *error);
void http_server_free(struct http_server *server);

/* Returns whether the client connected to a loopback address. Call it before answering. */
bool http_exchange_is_loopback(const struct http_exchange *exchange);

/* The whole answer. `type` is its media type. */
void http_respond(struct http_exchange *exchange, unsigned status, const char *type,
                  struct span body);

/* An answer that is made as the client takes it: `more` appends a part of it (of any size up to
 * HTTP_PART_SIZE_MAX, not empty), and returns false when it was the last. `state` is freed with
 * free() in the end. */
typedef bool http_body_producer(void *state, struct buffer *out);
void http_respond_chunked(struct http_exchange *exchange, const char *type,
                          http_body_producer *more, void *state);

/* --- answers without an end ---
 *
 * Each client gets the same bytes, as they come, until it is gone.
 *
 * A client that leaves more than HTTP_STREAM_UNSENT_MAX unread is dropped, and so is one that takes
 * nothing from one heartbeat to the next. */

enum {
    HTTP_STREAMS_MAX = 16,
    HTTP_STREAM_UNSENT_MAX = 1024 * 1024, /* of each */
};

#define HTTP_HEARTBEAT_NS UINT64_C(15000000000)

struct http_streams;

struct http_streams_config {
    struct loop *loop;
    const char *heartbeat; /* text that the clients ignore */
    void *context;
    /* This client was too slow ("127.0.0.1:50312") and has been dropped. */
    void (*dropped)(void *context, const char *client);
};

/* NULL when memory is out. */
struct http_streams *http_streams_new(const struct http_streams_config *config);
void http_streams_free(struct http_streams *streams);

/* Answers with a stream that begins with `start`. False, and nothing answered, when there are
 * HTTP_STREAMS_MAX clients, or memory is out. */
bool http_streams_subscribe(struct http_streams *streams, struct http_exchange *exchange,
                            const char *type, struct span start);

uint32_t http_streams_count(const struct http_streams *streams);
/* Sends `bytes` to all clients. */
void http_streams_write(struct http_streams *streams, struct span bytes);

#endif
