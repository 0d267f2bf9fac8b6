/* The HTTP server. There is no keep-alive, because clients poll only every few seconds. A long
 * response is produced in parts as the kernel accepts them, so a slow client costs little
 * memory. */
#include "http_server.h"

#include "http_response.h"
#include "list.h"
#include "listener.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* Socket buffers count toward a container's memory limit, so they are kept small. */
enum { SEND_BUFFER_SIZE = 64 * 1024 };

struct http_exchange {
    struct http_exchange *next, **link;
    struct http_server *server;
    struct connection *connection;
    struct loop_timer timer;
    struct http_head_reader head;
    struct http_request request;
    bool responded;
    http_body_producer *more; /* NULL once the whole body has been written */
    void *state;
};

struct http_server {
    struct http_server_config config;
    struct listener *listener;
    struct http_exchange *exchanges;
    size_t count;
};

static void exchange_free(void *context)
{
    struct http_exchange *exchange = context;
    LIST_REMOVE(exchange);
    exchange->server->count--;
    connection_free(exchange->connection);
    if (exchange->timer.loop)
        loop_timer_fini(&exchange->timer);
    http_head_reader_fini(&exchange->head);
    free(exchange->state);
    free(exchange);
}

/* Ends an exchange whose response is written. The connection flushes the rest and closes itself. */
static void finish(struct http_exchange *exchange)
{
    connection_close(exchange->connection, HTTP_TIMEOUT_NS);
    exchange->connection = NULL;
    exchange_free(exchange);
}

static size_t unsent(const struct http_server *server)
{
    size_t bytes = 0;
    for (const struct http_exchange *each = server->exchanges; each; each = each->next)
        bytes += connection_unsent(each->connection);
    return bytes;
}

/* Closes the oldest connection. Returns false if there is none, or if that would be `current`. */
static bool free_oldest(struct http_server *server, const struct http_exchange *current)
{
    struct http_exchange *oldest = server->exchanges;
    while (oldest && oldest->next)
        oldest = oldest->next;
    if (!oldest || oldest == current)
        return false;
    exchange_free(oldest);
    return true;
}

static void restart_timeout(struct http_exchange *exchange)
{
    loop_timer_set(&exchange->timer, loop_now() + HTTP_TIMEOUT_NS);
}

/* --- responses --- */

/* Writes the status line and headers. `line` is one more header line, or empty. */
static void write_head(struct http_exchange *exchange, unsigned status, const char *type,
                       const char *line)
{
    const char *more = exchange->server->config.headers;
    BUFFER(head, 4096);
    buffer_printf(&head,
                  "HTTP/1.1 %u %s\r\nContent-Type: %s\r\n%s%s%s"
                  "Cache-Control: no-store\r\nConnection: close\r\n\r\n",
                  status, http_reason(status), type, line,
                  status == 405 ? "Allow: GET, HEAD\r\n" : "", more ? more : "");
    connection_write(exchange->connection, buffer_span(&head));
    exchange->responded = true;
}

void http_respond(struct http_exchange *exchange, unsigned status, const char *type,
                  struct span body)
{
    assert(!exchange->responded && http_reason(status));
    char length[64];
    snprintf(length, sizeof length, "Content-Length: %zu\r\n", body.size);
    write_head(exchange, status, type, length);
    if (!exchange->request.head)
        connection_write(exchange->connection, body);
    while (unsent(exchange->server) > HTTP_UNSENT_MAX && free_oldest(exchange->server, exchange)) {
    }
}

void http_respond_chunked(struct http_exchange *exchange, const char *type,
                          http_body_producer *more, void *state)
{
    assert(!exchange->responded && more);
    write_head(exchange, 200, type,
               exchange->request.http_1_0 ? "" : "Transfer-Encoding: chunked\r\n");
    exchange->state = state;
    exchange->more = exchange->request.head ? NULL : more;
}

struct connection *http_respond_streaming(struct http_exchange *exchange, const char *type,
                                          const struct connection_callbacks *callbacks)
{
    struct connection *connection = exchange->connection;
    /* Without this header, nginx buffers the stream. */
    write_head(exchange, 200, type, "X-Accel-Buffering: no\r\n");
    if (exchange->request.head)
        return NULL;
    exchange->connection = NULL;
    connection_set_callbacks(connection, callbacks);
    return connection;
}

/* Writes the next part of the body. Returns false on failure. */
static bool write_part(struct http_exchange *exchange)
{
    BUFFER(part, HTTP_PART_SIZE_MAX);
    BUFFER(chunk, HTTP_PART_SIZE_MAX + 64);
    if (!exchange->more(exchange->state, &part))
        exchange->more = NULL;
    if (exchange->request.http_1_0) {
        buffer_append_span(&chunk, buffer_span(&part));
    } else {
        buffer_printf(&chunk, "%zx\r\n", part.size);
        buffer_append_span(&chunk, buffer_span(&part));
        buffer_append_text(&chunk, exchange->more ? "\r\n" : "\r\n0\r\n\r\n");
    }
    return !part.failed && !chunk.failed && part.size > 0 &&
           connection_write(exchange->connection, buffer_span(&chunk));
}

/* --- the connection --- */

static void on_drained(void *context)
{
    struct http_exchange *exchange = context;
    if (!exchange->responded)
        return;
    restart_timeout(exchange);
    if (!exchange->more)
        finish(exchange);
    else if (!write_part(exchange))
        exchange_free(exchange);
}

bool http_exchange_is_loopback(const struct http_exchange *exchange)
{
    struct endpoint local = connection_local(exchange->connection);
    return endpoint_is_loopback(&local);
}

static void handle_request(struct http_exchange *exchange, enum http_parse_result result)
{
    struct http_server *server = exchange->server;
    connection_set_reading(exchange->connection, false);
    restart_timeout(exchange);
    if (result == HTTP_READY)
        server->config.requested(server->config.context, exchange, &exchange->request);
    else if (exchange->request.status == 405 && server->config.method_error)
        http_respond(exchange, 405, "text/plain", span_text(server->config.method_error));
    else
        http_respond(exchange, exchange->request.status, "text/plain",
                     span_text("this server accepts only GET and HEAD over HTTP/1.1, with a URL of "
                               "at most 8 KiB and at most 256 KiB of headers\n"));
    http_head_reader_fini(&exchange->head); /* invalidates the request's spans */
    if (!exchange->responded || !exchange->connection)
        exchange_free(exchange);
}

static void on_received(void *context, struct span bytes)
{
    struct http_exchange *exchange = context;
    if (exchange->responded)
        return;
    enum http_parse_result result = http_head_read(&exchange->head, bytes, &exchange->request);
    if (result != HTTP_INCOMPLETE)
        handle_request(exchange, result);
}

static void on_ended(void *context)
{
    struct http_exchange *exchange = context;
    if (!exchange->responded)
        exchange_free(exchange);
}

static void on_failed(void *context, const char *reason)
{
    (void)reason;
    exchange_free(context);
}

static void on_accepted(void *context, struct connection *connection)
{
    struct http_server *server = context;
    if (server->count == HTTP_CONNECTIONS_MAX)
        free_oldest(server, NULL);
    struct http_exchange *exchange = calloc(1, sizeof *exchange);
    if (!exchange) {
        connection_free(connection);
        return;
    }
    *exchange = (struct http_exchange){.server = server, .connection = connection};
    LIST_ADD(server->exchanges, exchange);
    server->count++;
    if (!loop_timer_init(&exchange->timer, server->config.loop, exchange_free, exchange)) {
        exchange_free(exchange);
        return;
    }
    restart_timeout(exchange);
    struct connection_callbacks callbacks = {
        .context = exchange,
        .received = on_received,
        .ended = on_ended,
        .failed = on_failed,
        .drained = on_drained,
    };
    connection_set_kernel_limit(connection, SEND_BUFFER_SIZE);
    connection_start(connection, &callbacks);
}

/* --- lifecycle --- */

struct http_server *http_server_new(const struct http_server_config *config, struct buffer *error)
{
    struct http_server *server = allocate_or_refuse(sizeof *server, error);
    if (!server)
        return NULL;
    server->config = *config;
    struct listener_callbacks callbacks = {.context = server, .accepted = on_accepted};
    server->listener = listener_new(config->loop, &config->address, &callbacks, error);
    if (!server->listener) {
        free(server);
        return NULL;
    }
    return server;
}

void http_server_free(struct http_server *server)
{
    if (!server)
        return;
    while (server->exchanges)
        exchange_free(server->exchanges);
    listener_free(server->listener);
    free(server);
}

struct endpoint http_server_bound(const struct http_server *server)
{
    return listener_bound(server->listener);
}
