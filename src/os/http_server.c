/* Every answer ends its connection, because clients ask only every few seconds. A long answer is
 * made in parts, as the kernel takes them, so that a slow client costs little memory. */
#include "http_server.h"

#include "array.h"
#include "http_response.h"
#include "tcp.h"
#include "words.h"

#include <stdio.h>
#include <stdlib.h>

/* What the kernel holds for us counts as our memory in a container. */
enum { KERNEL_SIZE = 64 * 1024 };

struct http_exchange {
    struct http_exchange *next, **link;
    struct http_server *server;
    struct connection *connection;
    struct loop_timer timer;
    struct buffer input;
    struct http_request request;
    bool answered;
    http_body_producer *more; /* NULL: all has been written */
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
    buffer_fini(&exchange->input);
    free(exchange->state);
    free(exchange);
}

/* The answer is written. The connection sends what is left, and then closes itself. */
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

/* Frees the oldest; false when that would be `present`. */
static bool free_oldest(struct http_server *server, const struct http_exchange *present)
{
    struct http_exchange *oldest = server->exchanges;
    while (oldest && oldest->next)
        oldest = oldest->next;
    if (!oldest || oldest == present)
        return false;
    exchange_free(oldest);
    return true;
}

static void wait_again(struct http_exchange *exchange)
{
    loop_timer_set(&exchange->timer, loop_now() + HTTP_TIMEOUT_NS);
}

/* --- answering --- */

/* `line` is a further header line, or empty. */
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
    exchange->answered = true;
}

void http_respond(struct http_exchange *exchange, unsigned status, const char *type,
                  struct span body)
{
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
    write_head(exchange, 200, type,
               exchange->request.http_1_0 ? "" : "Transfer-Encoding: chunked\r\n");
    exchange->state = state;
    exchange->more = exchange->request.head ? NULL : more;
}

/* Writes the head of an endless answer, and hands the connection over; NULL for HEAD. */
static struct connection *http_respond_streaming(struct http_exchange *exchange, const char *type,
                                                 const struct connection_callbacks *callbacks)
{
    struct connection *connection = exchange->connection;
    /* Else nginx keeps what comes until it has enough. */
    write_head(exchange, 200, type, "X-Accel-Buffering: no\r\n");
    if (exchange->request.head)
        return NULL;
    exchange->connection = NULL;
    connection_set_callbacks(connection, callbacks);
    return connection;
}

/* Writes the next part; false when the client does not get one any more. */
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
    if (!exchange->answered)
        return;
    wait_again(exchange);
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

static void answer(struct http_exchange *exchange, enum http_parse_result verdict)
{
    struct http_server *server = exchange->server;
    connection_set_reading(exchange->connection, false);
    wait_again(exchange);
    if (verdict == HTTP_READY)
        server->config.requested(server->config.context, exchange, &exchange->request);
    else
        http_respond(exchange, exchange->request.status, "text/plain",
                     span_text("this server takes GET and HEAD over HTTP/1.1, with at most 8 KiB "
                               "of headers\n"));
    buffer_reset(&exchange->input); /* the request's path was in there */
    if (!exchange->answered || !exchange->connection)
        exchange_free(exchange);
}

static void on_received(void *context, struct span bytes)
{
    struct http_exchange *exchange = context;
    if (exchange->answered)
        return;
    size_t room = HTTP_HEAD_SIZE_MAX - exchange->input.size;
    if (!buffer_append(&exchange->input, bytes.data, bytes.size < room ? bytes.size : room)) {
        exchange_free(exchange);
        return;
    }
    enum http_parse_result verdict =
        http_request_parse(buffer_span(&exchange->input), &exchange->request);
    if (verdict != HTTP_INCOMPLETE)
        answer(exchange, verdict);
}

static void on_ended(void *context)
{
    struct http_exchange *exchange = context;
    if (!exchange->answered)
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
    buffer_init(&exchange->input, HTTP_HEAD_SIZE_MAX);
    if (!loop_timer_init(&exchange->timer, server->config.loop, exchange_free, exchange)) {
        exchange_free(exchange);
        return;
    }
    wait_again(exchange);
    struct connection_callbacks callbacks = {
        .context = exchange,
        .received = on_received,
        .ended = on_ended,
        .failed = on_failed,
        .drained = on_drained,
    };
    connection_set_kernel_limit(connection, KERNEL_SIZE);
    connection_start(connection, &callbacks);
}

/* --- life --- */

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

/* --- requests ---
 *
 * Of the header fields, only Host is read. */

static enum http_parse_result refuse(struct http_request *request, unsigned status)
{
    request->status = status;
    return HTTP_REFUSED;
}

/* The size of the head with the empty line at its end; 0: it is not complete. */
static size_t head_size(struct span bytes)
{
    size_t line = 0; /* where the present line begins */
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != '\n')
            continue;
        if (line > 0 && (i == line || (i == line + 1 && bytes.data[line] == '\r')))
            return i + 1;
        line = i + 1;
    }
    return 0;
}

/* Takes the part up to the next blank off the line; empty when there is none. */
static struct span take_part(struct span *line)
{
    const uint8_t *blank = line->size > 0 ? memchr(line->data, ' ', line->size) : NULL;
    size_t size = blank ? (size_t)(blank - line->data) : line->size;
    struct span word = span_make(line->data, size);
    *line = span_from(*line, size + 1);
    return word;
}

static enum http_parse_result parse_line(struct span line, struct http_request *request)
{
    struct span method = take_part(&line), target = take_part(&line);
    if (method.size == 0 || target.size == 0 || line.size < 6 || memcmp(line.data, "HTTP/", 5) != 0)
        return refuse(request, 400);
    request->http_1_0 = span_equal_text(line, "HTTP/1.0");
    if (!request->http_1_0 && !span_equal_text(line, "HTTP/1.1"))
        return refuse(request, 505);
    request->head = span_equal_text(method, "HEAD");
    if (!request->head && !span_equal_text(method, "GET"))
        return refuse(request, 405);
    if (target.data[0] != '/')
        return refuse(request, 400);
    const uint8_t *query = memchr(target.data, '?', target.size);
    request->path = query ? span_make(target.data, (size_t)(query - target.data)) : target;
    request->query = span_from(target, request->path.size + 1);
    return HTTP_READY;
}

/* The value of the field "Host"; empty if there is none. */
static struct span find_host(struct span lines)
{
    static const char name[] = "host:";
    const size_t size = sizeof name - 1;
    for (struct span line; take_line(&lines, &line);)
        if (line.size >= size && same_letters(line.data, (const uint8_t *)name, size))
            return span_trim(span_from(line, size), " \t\r");
    return SPAN_EMPTY;
}

/* Whether the first byte is a letter, as in every method. Others may never send a whole head. */
static bool may_be_http(struct span bytes)
{
    uint8_t first = bytes.size > 0 ? bytes.data[0] | 0x20 : 'a';
    return first >= 'a' && first <= 'z';
}

enum http_parse_result http_request_parse(struct span bytes, struct http_request *request)
{
    *request = (struct http_request){0};
    if (!may_be_http(bytes))
        return refuse(request, 400);
    size_t size = head_size(bytes);
    if (size > HTTP_HEAD_SIZE_MAX || (size == 0 && bytes.size >= HTTP_HEAD_SIZE_MAX))
        return refuse(request, 431);
    if (size == 0)
        return HTTP_INCOMPLETE;
    if (memchr(bytes.data, '\0', size))
        return refuse(request, 400);
    struct span head = span_make(bytes.data, size), line;
    take_line(&head, &line);
    request->host = find_host(head);
    if (line.size > 0 && line.data[line.size - 1] == '\r')
        line.size--;
    return parse_line(line, request);
}

/* --- answers without an end ---
 *
 * Streams are not in the server's list: it closes the oldest for new ones, soon a stream. */

struct stream {
    struct stream *next, **link;
    struct http_streams *streams;
    struct connection *connection;
    uint64_t written;
    uint64_t taken; /* of that, at the last heartbeat; UINT64_MAX: there was none */
};

struct http_streams {
    struct http_streams_config config;
    struct loop_timer heartbeat;
    struct stream *first;
    uint32_t count;
};

static void stream_free(void *context)
{
    struct stream *stream = context;
    LIST_REMOVE(stream);
    stream->streams->count--;
    connection_free(stream->connection);
    free(stream);
}

static void drop(struct stream *stream)
{
    char client[CONNECTION_TEXT_SIZE];
    struct http_streams_config config = stream->streams->config;
    connection_remote_text(stream->connection, client);
    stream_free(stream);
    config.dropped(config.context, client);
}

/* False if the stream is gone. */
static bool stream_write(struct stream *stream, struct span bytes)
{
    stream->written += bytes.size;
    if (connection_write(stream->connection, bytes))
        return true;
    drop(stream);
    return false;
}

static void on_stream_failed(void *context, const char *reason)
{
    (void)reason;
    stream_free(context);
}

/* --- heartbeats --- */

static bool stands_still(struct stream *stream)
{
    size_t undelivered = connection_undelivered(stream->connection);
    uint64_t before = stream->taken;
    stream->taken = stream->written - undelivered;
    return undelivered > 0 && stream->taken == before;
}

static void on_heartbeat(void *context)
{
    struct http_streams *streams = context;
    for (struct stream *stream = streams->first, *next; stream; stream = next) {
        next = stream->next;
        if (stands_still(stream))
            drop(stream);
        else
            stream_write(stream, span_text(streams->config.heartbeat));
    }
    if (streams->count > 0)
        loop_timer_set(&streams->heartbeat, loop_now() + HTTP_HEARTBEAT_NS);
}

/* --- life --- */

struct http_streams *http_streams_new(const struct http_streams_config *config)
{
    struct http_streams *streams = calloc(1, sizeof *streams);
    if (!streams)
        return NULL;
    streams->config = *config;
    if (loop_timer_init(&streams->heartbeat, config->loop, on_heartbeat, streams))
        return streams;
    free(streams);
    return NULL;
}

void http_streams_free(struct http_streams *streams)
{
    if (!streams)
        return;
    while (streams->first)
        stream_free(streams->first);
    loop_timer_fini(&streams->heartbeat);
    free(streams);
}

bool http_streams_subscribe(struct http_streams *streams, struct http_exchange *exchange,
                            const char *type, struct span start)
{
    struct stream *stream = streams->count < HTTP_STREAMS_MAX ? calloc(1, sizeof *stream) : NULL;
    if (!stream)
        return false;
    struct connection_callbacks callbacks = {
        .context = stream, .ended = stream_free, .failed = on_stream_failed};
    struct connection *connection = http_respond_streaming(exchange, type, &callbacks);
    if (!connection) { /* only the head was asked for */
        free(stream);
        return true;
    }
    *stream = (struct stream){.streams = streams, .connection = connection, .taken = UINT64_MAX};
    LIST_ADD(streams->first, stream);
    if (streams->count++ == 0)
        loop_timer_set(&streams->heartbeat, loop_now() + HTTP_HEARTBEAT_NS);
    connection_set_write_limit(connection, HTTP_STREAM_UNSENT_MAX);
    if (stream_write(stream, start))
        connection_set_reading(connection, true); /* which tells when the client has gone */
    return true;
}

uint32_t http_streams_count(const struct http_streams *streams)
{
    return streams->count;
}

void http_streams_write(struct http_streams *streams, struct span bytes)
{
    for (struct stream *stream = streams->first, *next; stream; stream = next) {
        next = stream->next;
        stream_write(stream, bytes);
    }
}
