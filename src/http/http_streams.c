/* Streaming responses. A stream takes its connection away from the HTTP server, which evicts the
 * oldest connection when it is full and would otherwise always pick a stream. */
#include "http_streams.h"

#include "connection.h"
#include "list.h"

#include <stdlib.h>

struct stream {
    struct stream *next, **link;
    struct http_streams *streams;
    struct connection *connection;
    uint64_t written;
    uint64_t delivered; /* bytes acknowledged at the last heartbeat; UINT64_MAX before the first */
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

/* Returns false if the subscriber had to be dropped, which frees the stream. */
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

static bool is_stalled(struct stream *stream)
{
    size_t undelivered = connection_undelivered(stream->connection);
    uint64_t before = stream->delivered;
    stream->delivered = stream->written - undelivered;
    return undelivered > 0 && stream->delivered == before;
}

static void on_heartbeat(void *context)
{
    struct http_streams *streams = context;
    for (struct stream *stream = streams->first, *next; stream; stream = next) {
        next = stream->next;
        if (is_stalled(stream))
            drop(stream);
        else
            stream_write(stream, span_text(streams->config.heartbeat));
    }
    if (streams->count > 0)
        loop_timer_set(&streams->heartbeat, loop_now() + HTTP_HEARTBEAT_NS);
}

/* --- lifecycle --- */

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
    if (!connection) { /* a HEAD request */
        free(stream);
        return true;
    }
    *stream =
        (struct stream){.streams = streams, .connection = connection, .delivered = UINT64_MAX};
    LIST_ADD(streams->first, stream);
    if (streams->count++ == 0)
        loop_timer_set(&streams->heartbeat, loop_now() + HTTP_HEARTBEAT_NS);
    connection_set_write_limit(connection, HTTP_STREAM_UNSENT_MAX);
    if (stream_write(stream, start))
        connection_set_reading(connection, true); /* so that a disconnect is noticed */
    return true;
}

uint32_t http_streams_count(const struct http_streams *streams)
{
    return streams->count;
}

void http_streams_allow_burst(struct http_streams *streams, size_t size)
{
    for (struct stream *stream = streams->first; stream; stream = stream->next)
        connection_allow_burst(stream->connection, size);
}

void http_streams_write(struct http_streams *streams, struct span bytes)
{
    for (struct stream *stream = streams->first, *next; stream; stream = next) {
        next = stream->next;
        stream_write(stream, bytes);
    }
}
