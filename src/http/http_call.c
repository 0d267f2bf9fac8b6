/* Resolves the host, tries its addresses in order until one accepts a connection, sends the request
 * and reads the response. Any step can end the call by calling finish() or fail(), which must be
 * the last thing that it does. Requests and responses may hold secrets, so their buffers are wiped. */
#include "http_call.h"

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

struct http_call {
    struct loop *loop;
    http_call_done *done;
    void *context;
    uint64_t timeout, deadline;
    struct loop_timer timer;
    struct resolver *resolver; /* one per call, since that is how a lookup is canceled */
    bool is_resolving;
    struct endpoint *last_address; /* borrowed, or NULL */
    struct endpoint *addresses;
    size_t address_count, next_address;
    struct connection *connection;
    bool connected;
    struct tls_client *tls; /* NULL without TLS */
    struct buffer request;  /* empty to connect only */
    bool request_sent, lenient;
    struct http_response response;
    struct buffer reason; /* why the call fails; collects the error of each address */
};

void http_call_cancel(struct http_call *call)
{
    if (!call)
        return;
    loop_timer_fini(&call->timer);
    resolver_free(call->resolver);
    connection_free(call->connection);
    tls_client_free(call->tls);
    http_response_fini(&call->response);
    buffer_wipe(&call->request);
    buffer_fini(&call->reason);
    free(call->addresses);
    free(call);
}

/* --- results --- */

static void finish(struct http_call *call, const char *error)
{
    call->done(call->context, &call->response, error);
    http_call_cancel(call);
}

static void add_reason(struct http_call *call, const char *reason)
{
    buffer_printf(&call->reason, "%s%s", call->reason.size > 0 ? "; " : "", reason);
}

static void fail(struct http_call *call, const char *reason)
{
    add_reason(call, reason);
    finish(call, call->reason.size > 0 ? buffer_text(&call->reason) : "out of memory");
}

static void close_gracefully(struct http_call *call)
{
    BUFFER(outgoing, TLS_BUFFER_SIZE);
    if (call->tls) {
        tls_client_end(call->tls, &outgoing);
        connection_write(call->connection, buffer_span(&outgoing));
    }
    connection_close(call->connection, LINGER_NS);
    call->connection = NULL;
}

static void finish_response(struct http_call *call)
{
    if (call->response.state == HTTP_RESPONSE_INVALID) {
        fail(call, call->response.error);
        return;
    }
    close_gracefully(call);
    finish(call, NULL);
}

static const char *awaited_step(const struct http_call *call)
{
    if (!call->connection)
        return "DNS";
    if (!call->connected)
        return "the connection";
    if (call->tls && !tls_client_is_open(call->tls))
        return "the TLS handshake";
    return call->response.status >= 200 ? "the rest of the response" : "the response";
}

static void time_out(struct http_call *call)
{
    BUFFER(reason, REASON_SIZE_MAX);
    buffer_printf(&reason, "timed out after %s waiting for %s",
                  DURATION_TEXT((int64_t)call->timeout), awaited_step(call));
    fail(call, buffer_text(&reason));
}

/* --- the call --- */

static void end_response(struct http_call *call)
{
    http_response_end(&call->response);
    finish_response(call);
}

static void on_ended(void *context)
{
    struct http_call *call = context;
    if (call->tls && !tls_client_is_open(call->tls))
        fail(call, "the connection was closed during the TLS handshake");
    else if (call->tls && !call->lenient)
        fail(call, "the connection closed before the response was complete");
    else
        end_response(call);
}

/* Delivers the alert that TLS has queued, so that the server can log why. */
static void fail_tls(struct http_call *call, const char *reason)
{
    connection_close(call->connection, LINGER_NS);
    call->connection = NULL;
    fail(call, reason);
}

static void advance_tls(struct http_call *call, struct span received)
{
    SECRET_BUFFER(plain, TLS_BUFFER_SIZE);
    BUFFER(outgoing, CONNECTION_WRITE_MAX);
    BUFFER(error, REASON_SIZE_MAX);
    enum tls_progress progress = tls_client_step(call->tls, received, &plain, &outgoing, &error);
    if (progress == TLS_OK && !call->request_sent && tls_client_is_open(call->tls)) {
        call->request_sent = true;
        progress = tls_client_write(call->tls, buffer_span(&call->request), &error)
                       ? tls_client_step(call->tls, SPAN_EMPTY, &plain, &outgoing, &error)
                       : TLS_FAILED;
        buffer_wipe(&call->request);
    }
    if (!connection_write(call->connection, buffer_span(&outgoing)))
        fail(call, "out of memory");
    else if (!http_response_feed(&call->response, buffer_span(&plain)))
        finish_response(call);
    else if (progress == TLS_FAILED)
        fail_tls(call, buffer_text(&error));
    else if (progress == TLS_ENDED && tls_client_is_open(call->tls))
        end_response(call);
    else if (progress == TLS_ENDED)
        on_ended(call);
}

static void on_received(void *context, struct span bytes)
{
    struct http_call *call = context;
    if (call->tls)
        advance_tls(call, bytes);
    else if (!http_response_feed(&call->response, bytes))
        finish_response(call);
}

static void on_opened(void *context)
{
    struct http_call *call = context;
    call->connected = true;
    if (call->last_address)
        *call->last_address = call->addresses[call->next_address - 1];
    buffer_reset(&call->reason);
    if (call->request.size == 0)
        finish(call, NULL);
    else if (call->tls)
        advance_tls(call, SPAN_EMPTY);
    else if (!connection_write(call->connection, buffer_span(&call->request)))
        fail(call, "out of memory");
}

/* --- connecting --- */

static void connect_next(struct http_call *call);

static void on_failed(void *context, const char *reason)
{
    struct http_call *call = context;
    bool has_next = call->next_address < call->address_count;
    if (call->connected || (!has_next && !call->is_resolving)) {
        fail(call, reason);
        return;
    }
    add_reason(call, reason);
    connection_free(call->connection);
    call->connection = NULL;
    if (has_next)
        connect_next(call);
}

static void connect_next(struct http_call *call)
{
    const struct connection_callbacks callbacks = {.context = call,
                                                   .opened = on_opened,
                                                   .received = on_received,
                                                   .ended = on_ended,
                                                   .failed = on_failed};
    uint64_t now = loop_now(), left = call->address_count - call->next_address;
    uint64_t share = call->deadline > now ? (call->deadline - now) / left : 0;
    uint64_t deadline = now + (share > CONNECT_TIMEOUT_MIN_NS ? share : CONNECT_TIMEOUT_MIN_NS);
    call->connection = connection_open(call->loop, &call->addresses[call->next_address++],
                                       left > 1 ? deadline : TIMER_NEVER, &callbacks);
    if (!call->connection)
        fail(call, "out of memory");
}

/* Abandons any earlier attempt. */
static void connect_to(struct http_call *call, const struct endpoint *endpoints, size_t count)
{
    connection_free(call->connection);
    call->connection = NULL;
    free(call->addresses);
    call->addresses = calloc(count, sizeof *endpoints);
    if (!call->addresses) {
        fail(call, "out of memory");
        return;
    }
    memcpy(call->addresses, endpoints, count * sizeof *endpoints);
    call->address_count = count;
    call->next_address = 0;
    connect_next(call);
}

/* --- resolving --- */

static bool has_last_address(const struct http_call *call)
{
    return call->last_address && call->last_address->address_size > 0;
}

static void forget_unless_listed(struct endpoint *last, const struct endpoint *endpoints,
                                 size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (endpoint_equal(last, &endpoints[i]))
            return;
    *last = (struct endpoint){};
}

static void on_resolved(void *context, const struct endpoint *endpoints, size_t count,
                        const char *error)
{
    struct http_call *call = context;
    bool is_outage = count == 0 && resolver_last_failure(call->resolver) == ERROR_DNS_FAILED;
    call->is_resolving = false;
    loop_timer_set(&call->timer, call->deadline);
    if (call->last_address && !is_outage)
        forget_unless_listed(call->last_address, endpoints, count);
    if (call->connected || (is_outage && call->connection))
        return;
    if (count > 0) {
        connect_to(call, endpoints, count);
    } else if (has_last_address(call) && !call->addresses) {
        add_reason(call, error);
        connect_to(call, call->last_address, 1);
    } else {
        fail(call, error);
    }
}

/* The lookup goes on beside the attempt at the last address. If the host has moved and DNS is merely
 * slow, the call then still succeeds. */
static void on_timer(void *context)
{
    struct http_call *call = context;
    if (!call->is_resolving || call->addresses || !has_last_address(call)) {
        time_out(call);
        return;
    }
    loop_timer_set(&call->timer, call->deadline);
    connect_to(call, call->last_address, 1);
}

struct http_call *http_call_start(struct loop *loop, const struct http_call_config *config,
                                  http_call_done *done, void *context)
{
    struct http_call *call = calloc(1, sizeof *call);
    if (call)
        *call = (struct http_call){.loop = loop,
                                   .done = done,
                                   .context = context,
                                   .timeout = config->timeout,
                                   .deadline = loop_now() - config->elapsed + config->timeout,
                                   .is_resolving = true,
                                   .last_address = config->last_address,
                                   .tls = config->tls,
                                   .request = {.maximum = config->request.size},
                                   .lenient = config->lenient,
                                   .reason = {.maximum = REASON_SIZE_MAX}};
    if (!call || !loop_timer_init(&call->timer, loop, on_timer, call)) {
        tls_client_free(config->tls);
        free(call);
        return NULL;
    }
    loop_timer_set(&call->timer, call->deadline - (has_last_address(call) ? call->timeout / 2 : 0));
    http_response_init(&call->response, config->body_max);
    if (config->lenient)
        http_response_make_lenient(&call->response, config->head_request);
    /* The lookup must not give up before the call does. */
    call->resolver = resolver_new(loop, &(struct resolver_config){.timeout = 2 * config->timeout});
    if (call->resolver && buffer_append_span(&call->request, config->request) &&
        resolver_lookup(call->resolver, span_text(config->host), config->port, on_resolved, call))
        return call;
    http_call_cancel(call);
    return NULL;
}
