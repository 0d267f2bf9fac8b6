/* Streaming HTTP responses, as for server-sent events. Every subscriber receives the same bytes as
 * they are written, until it disconnects.
 *
 * A subscriber is dropped if more than HTTP_STREAM_UNSENT_MAX bytes are waiting for it, or if it
 * accepts nothing between two heartbeats. */
#ifndef OS_HTTP_STREAMS_H
#define OS_HTTP_STREAMS_H

#include "http_server.h"
#include "time_units.h"

enum {
    HTTP_STREAMS_MAX = 16,
    HTTP_STREAM_UNSENT_MAX = 1024 * 1024, /* per subscriber, which is then disconnected */
};

#define HTTP_HEARTBEAT_NS (15 * NANOSECONDS_PER_S)

struct http_streams;

struct http_streams_config {
    struct loop *loop;
    const char *heartbeat; /* sent every HTTP_HEARTBEAT_NS; clients must ignore it */
    void *context;
    /* Called after a slow subscriber has been dropped, with its address ("127.0.0.1:50312"). */
    void (*dropped)(void *context, const char *client);
};

/* Returns NULL if memory runs out. */
struct http_streams *http_streams_new(const struct http_streams_config *config);
void http_streams_free(struct http_streams *streams);

/* Responds to the request with a stream that begins with `start`. Returns false without responding
 * if there are already HTTP_STREAMS_MAX subscribers or memory runs out. */
bool http_streams_subscribe(struct http_streams *streams, struct http_exchange *exchange,
                            const char *type, struct span start);

uint32_t http_streams_count(const struct http_streams *streams);
/* Calls connection_allow_burst for all subscribers. */
void http_streams_allow_burst(struct http_streams *streams, size_t size);
/* Sends `bytes` to all subscribers. */
void http_streams_write(struct http_streams *streams, struct span bytes);

#endif
