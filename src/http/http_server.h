/* A small HTTP server for the agent's own endpoints. It serves one request per connection. Slow or
 * numerous clients cannot lock others out: when there are too many connections or too many unsent
 * bytes, the oldest connection is closed, so a health check always gets through. */
#ifndef OS_HTTP_SERVER_H
#define OS_HTTP_SERVER_H

#include "buffer.h"
#include "endpoint.h"
#include "http_request.h"
#include "listener.h"
#include "loop.h"
#include "time_units.h"

enum {
    HTTP_CONNECTIONS_MAX = 64,         /* a further one closes the oldest */
    HTTP_UNSENT_MAX = 8 * 1024 * 1024, /* across all connections; a single response may exceed it */
    HTTP_PART_SIZE_MAX = 64 * 1024,
};

/* The time allowed for the request to arrive, and for each part of the response to be sent. */
#define HTTP_TIMEOUT_NS (10 * NANOSECONDS_PER_S)

struct connection;
struct connection_callbacks;
struct http_server;
struct http_exchange; /* one request and its response */

struct http_server_config {
    struct loop *loop;
    struct endpoint address;  /* as for listener_new */
    const char *headers;      /* extra header lines for every response, with "\r\n"; or NULL */
    const char *method_error; /* the body of status 405, or NULL for a general one */
    void *context;
    /* Handles a request. It must respond with one of the functions below before it returns;
     * otherwise the connection is closed. `request` is borrowed for the call. */
    void (*requested)(void *context, struct http_exchange *exchange,
                      const struct http_request *request);
};

/* Starts listening. On failure, returns NULL and appends an error such as "listen tcp
 * 127.0.0.1:7374: bind: address already in use". */
struct http_server *http_server_new(const struct http_server_config *config, struct buffer *error);
void http_server_free(struct http_server *server);

/* Returns the address with the actual port, as listener_bound does. */
struct endpoint http_server_bound(const struct http_server *server);

/* Returns whether the client connected to a loopback address. Call it before answering. */
bool http_exchange_is_loopback(const struct http_exchange *exchange);

/* Sends a complete response. `type` is its media type. */
void http_respond(struct http_exchange *exchange, unsigned status, const char *type,
                  struct span body);

/* Sends a 200 response whose body is produced as the client reads it. Each call of `more` appends a
 * part of 1 to HTTP_PART_SIZE_MAX bytes, and returns false after the last one. The server takes
 * ownership of `state`, and passes it to free at the end. */
typedef bool http_body_producer(void *state, struct buffer *out);
void http_respond_chunked(struct http_exchange *exchange, const char *type,
                          http_body_producer *more, void *state);

/* Sends the head of a 200 response without a length, and passes the connection to the caller with
 * new callbacks. Returns NULL for a HEAD request, which is then complete. For http_streams.h. */
struct connection *http_respond_streaming(struct http_exchange *exchange, const char *type,
                                          const struct connection_callbacks *callbacks);

#endif
