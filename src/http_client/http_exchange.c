/* Resolves the host, tries its addresses in order until one accepts a connection, sends the request
 * and reads the response. Any step can end the exchange by calling finish() or fail(), which must be
 * the last thing that it does. Requests and responses may hold secrets, so their buffers are wiped. */
#include "http_exchange.h"

#include "connection.h"
#include "duration.h"
#include "resolver.h"
#include "time_units.h"

#include <stdlib.h>

enum {
    REASON_SIZE_MAX = 1024,
    TLS_BUFFER_SIZE = 4 * CONNECTION_READ_SIZE,
};

/* Each address gets an equal share of the remaining time to connect, but at least this much. */
#define CONNECT_TIMEOUT_MIN_NS (250 * NANOSECONDS_PER_MS)
/* How long a closed connection lingers to deliver the last TLS record. */
#define LINGER_NS (2 * NANOSECONDS_PER_S)

struct http_exchange {
    struct loop *loop;
    http_exchange_done *done;
    void *context;
    uint64_t timeout, deadline;
    struct loop_timer timer;
    struct resolver *resolver; /* one per exchange, since that is how a lookup is canceled */
    struct endpoint *addresses;
    size_t address_count, next_address;
    struct connection *connection;
    bool connected;
    struct tls_client *tls; /* NULL without TLS */
    struct buffer request;  /* empty to connect only */
    bool request_sent, lenient;
    struct http_response response;
    struct buffer reason; /* why the exchange fails; collects the error of each address */
};

void http_exchange_cancel(struct http_exchange *exchange)
{
    if (!exchange)
        return;
    loop_timer_fini(&exchange->timer);
    resolver_free(exchange->resolver);
    connection_free(exchange->connection);
    tls_client_free(exchange->tls);
    http_response_fini(&exchange->response);
    buffer_wipe(&exchange->request);
    buffer_fini(&exchange->reason);
    free(exchange->addresses);
    free(exchange);
}

/* --- results --- */

static void finish(struct http_exchange *exchange, const char *error)
{
    exchange->done(exchange->context, &exchange->response, error);
    http_exchange_cancel(exchange);
}

static void add_reason(struct http_exchange *exchange, const char *reason)
{
    buffer_printf(&exchange->reason, "%s%s", exchange->reason.size > 0 ? "; " : "", reason);
}

static void fail(struct http_exchange *exchange, const char *reason)
{
    add_reason(exchange, reason);
    finish(exchange, exchange->reason.size > 0 ? buffer_text(&exchange->reason) : "out of memory");
}

static void close_gracefully(struct http_exchange *exchange)
{
    BUFFER(outgoing, TLS_BUFFER_SIZE);
    if (exchange->tls) {
        tls_client_end(exchange->tls, &outgoing);
        connection_write(exchange->connection, buffer_span(&outgoing));
    }
    connection_close(exchange->connection, LINGER_NS);
    exchange->connection = NULL;
}

static void finish_response(struct http_exchange *exchange)
{
    if (exchange->response.state == HTTP_RESPONSE_INVALID) {
        fail(exchange, exchange->response.error);
        return;
    }
    close_gracefully(exchange);
    finish(exchange, NULL);
}

static const char *awaited_step(const struct http_exchange *exchange)
{
    if (!exchange->addresses)
        return "DNS";
    if (!exchange->connected)
        return "the connection";
    if (exchange->tls && !tls_client_is_open(exchange->tls))
        return "the TLS handshake";
    return exchange->response.status >= 200 ? "the rest of the response" : "the response";
}

static void on_timeout(void *context)
{
    struct http_exchange *exchange = context;
    BUFFER(reason, REASON_SIZE_MAX);
    buffer_printf(&reason, "timed out after %s waiting for %s",
                  DURATION_TEXT((int64_t)exchange->timeout), awaited_step(exchange));
    fail(exchange, buffer_text(&reason));
}

/* --- the exchange --- */

static void end_response(struct http_exchange *exchange)
{
    http_response_end(&exchange->response);
    finish_response(exchange);
}

static void on_ended(void *context)
{
    struct http_exchange *exchange = context;
    if (exchange->tls && !tls_client_is_open(exchange->tls))
        fail(exchange, "the connection was closed during the TLS handshake");
    else if (exchange->tls && !exchange->lenient)
        fail(exchange, "the connection closed before the response was complete");
    else
        end_response(exchange);
}

/* Delivers the alert that TLS has queued, so that the server can log why. */
static void fail_tls(struct http_exchange *exchange, const char *reason)
{
    connection_close(exchange->connection, LINGER_NS);
    exchange->connection = NULL;
    fail(exchange, reason);
}

static void advance_tls(struct http_exchange *exchange, struct span received)
{
    SECRET_BUFFER(plain, TLS_BUFFER_SIZE);
    BUFFER(outgoing, CONNECTION_WRITE_MAX);
    BUFFER(error, REASON_SIZE_MAX);
    enum tls_progress progress =
        tls_client_step(exchange->tls, received, &plain, &outgoing, &error);
    if (progress == TLS_OK && !exchange->request_sent && tls_client_is_open(exchange->tls)) {
        exchange->request_sent = true;
        progress = tls_client_write(exchange->tls, buffer_span(&exchange->request), &error)
                       ? tls_client_step(exchange->tls, SPAN_EMPTY, &plain, &outgoing, &error)
                       : TLS_FAILED;
        buffer_wipe(&exchange->request);
    }
    if (!connection_write(exchange->connection, buffer_span(&outgoing)))
        fail(exchange, "out of memory");
    else if (!http_response_feed(&exchange->response, buffer_span(&plain)))
        finish_response(exchange);
    else if (progress == TLS_FAILED)
        fail_tls(exchange, buffer_text(&error));
    else if (progress == TLS_ENDED && tls_client_is_open(exchange->tls))
        end_response(exchange);
    else if (progress == TLS_ENDED)
        on_ended(exchange);
}

static void on_received(void *context, struct span bytes)
{
    struct http_exchange *exchange = context;
    if (exchange->tls)
        advance_tls(exchange, bytes);
    else if (!http_response_feed(&exchange->response, bytes))
        finish_response(exchange);
}

static void on_opened(void *context)
{
    struct http_exchange *exchange = context;
    exchange->connected = true;
    buffer_reset(&exchange->reason);
    if (exchange->request.size == 0)
        finish(exchange, NULL);
    else if (exchange->tls)
        advance_tls(exchange, SPAN_EMPTY);
    else if (!connection_write(exchange->connection, buffer_span(&exchange->request)))
        fail(exchange, "out of memory");
}

/* --- connecting --- */

static void connect_next(struct http_exchange *exchange);

static void on_failed(void *context, const char *reason)
{
    struct http_exchange *exchange = context;
    if (exchange->connected || exchange->next_address == exchange->address_count) {
        fail(exchange, reason);
        return;
    }
    add_reason(exchange, reason);
    connection_free(exchange->connection);
    connect_next(exchange);
}

static void connect_next(struct http_exchange *exchange)
{
    const struct connection_callbacks callbacks = {.context = exchange,
                                                   .opened = on_opened,
                                                   .received = on_received,
                                                   .ended = on_ended,
                                                   .failed = on_failed};
    uint64_t now = loop_now(), left = exchange->address_count - exchange->next_address;
    uint64_t share = exchange->deadline > now ? (exchange->deadline - now) / left : 0;
    uint64_t deadline = now + (share > CONNECT_TIMEOUT_MIN_NS ? share : CONNECT_TIMEOUT_MIN_NS);
    exchange->connection =
        connection_open(exchange->loop, &exchange->addresses[exchange->next_address++],
                        left > 1 ? deadline : TIMER_NEVER, &callbacks);
    if (!exchange->connection)
        fail(exchange, "out of memory");
}

static void on_resolved(void *context, const struct endpoint *endpoints, size_t count,
                        const char *error)
{
    struct http_exchange *exchange = context;
    exchange->addresses = count > 0 ? calloc(count, sizeof *endpoints) : NULL;
    if (!exchange->addresses) {
        fail(exchange, count == 0 ? error : "out of memory");
        return;
    }
    memcpy(exchange->addresses, endpoints, count * sizeof *endpoints);
    exchange->address_count = count;
    connect_next(exchange);
}

struct http_exchange *http_exchange_start(struct loop *loop,
                                          const struct http_exchange_config *config,
                                          http_exchange_done *done, void *context)
{
    struct http_exchange *exchange = calloc(1, sizeof *exchange);
    if (exchange)
        *exchange = (struct http_exchange){.loop = loop,
                                           .done = done,
                                           .context = context,
                                           .timeout = config->timeout,
                                           .deadline = loop_now() + config->timeout,
                                           .tls = config->tls,
                                           .request = {.maximum = config->request.size},
                                           .lenient = config->lenient,
                                           .reason = {.maximum = REASON_SIZE_MAX}};
    if (!exchange || !loop_timer_init(&exchange->timer, loop, on_timeout, exchange)) {
        tls_client_free(config->tls);
        free(exchange);
        return NULL;
    }
    loop_timer_set(&exchange->timer, exchange->deadline);
    http_response_init(&exchange->response, config->body_max);
    if (config->lenient)
        http_response_make_lenient(&exchange->response, config->head_request);
    /* The lookup must not give up before the exchange does. */
    exchange->resolver =
        resolver_new(loop, &(struct resolver_config){.timeout = 2 * config->timeout});
    if (exchange->resolver && buffer_append_span(&exchange->request, config->request) &&
        resolver_lookup(exchange->resolver, span_text(config->host), config->port, on_resolved,
                        exchange))
        return exchange;
    http_exchange_cancel(exchange);
    return NULL;
}
