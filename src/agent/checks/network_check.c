/* Resolves the host, tries its addresses in order until one accepts a connection, and for HTTP
 * sends the request and reads the response.
 *
 * The response is read to its end even though only the status matters. A service that sends its
 * headers and then hangs is not healthy, and closing early would fill its log with resets. */
#include "network_check.h"

#include "connection.h"
#include "duration.h"
#include "http_response.h"
#include "time_units.h"

#include <stdlib.h>

enum {
    BODY_KEPT_SIZE = 4096,
    REASON_SIZE_MAX = 1024,
    TLS_BUFFER_SIZE = 4 * CONNECTION_READ_SIZE,
};

/* Each address gets an equal share of the remaining time to connect, but at least this much. */
#define CONNECT_TIMEOUT_MIN_NS (250 * NANOSECONDS_PER_MS)
#define CLOSE_TIMEOUT_NS       NANOSECONDS_PER_S

struct network_check {
    struct loop *loop;
    check_done *done;
    void *context;
    uint64_t timeout, deadline;
    struct loop_timer timer;
    struct resolver *resolver; /* one per run, since that is how a lookup is canceled */
    struct endpoint *addresses;
    size_t address_count, next_address;
    struct connection *connection;
    bool connected;
    struct tls_client *tls; /* NULL without TLS */
    struct buffer request;  /* empty for a TCP check */
    bool request_sent;
    struct http_response response;
    struct buffer reason; /* why the run fails; collects the error of each address */
};

void network_check_cancel(struct network_check *run)
{
    if (!run)
        return;
    loop_timer_fini(&run->timer);
    resolver_free(run->resolver);
    connection_free(run->connection);
    tls_client_free(run->tls);
    http_response_fini(&run->response);
    buffer_wipe(&run->request);
    buffer_fini(&run->reason);
    free(run->addresses);
    free(run);
}

/* --- results --- */

static void finish(struct network_check *run, bool passed)
{
    const struct check_result result = {.passed = passed,
                                        .reason = buffer_text(&run->reason),
                                        .output = buffer_span(&run->response.body)};
    run->done(run->context, &result);
    network_check_cancel(run);
}

static void add_reason(struct network_check *run, const char *reason)
{
    buffer_printf(&run->reason, "%s%s", run->reason.size > 0 ? "; " : "", reason);
}

static void fail(struct network_check *run, const char *reason)
{
    add_reason(run, reason);
    finish(run, false);
}

static void add_status(struct network_check *run)
{
    const char *phrase = http_reason(run->response.status);
    buffer_printf(&run->reason, "HTTP %u%s%s", run->response.status, phrase ? " " : "",
                  text_or_empty(phrase));
}

static void close_gracefully(struct network_check *run)
{
    BUFFER(outgoing, TLS_BUFFER_SIZE);
    if (run->tls) {
        tls_client_end(run->tls, &outgoing);
        connection_write(run->connection, buffer_span(&outgoing));
    }
    connection_close(run->connection, CLOSE_TIMEOUT_NS);
    run->connection = NULL;
}

static void finish_response(struct network_check *run)
{
    if (run->response.status > 0)
        add_status(run);
    if (run->response.state == HTTP_RESPONSE_INVALID) {
        fail(run, run->response.error);
        return;
    }
    close_gracefully(run);
    finish(run, run->response.status < 400);
}

static const char *awaited_step(const struct network_check *run)
{
    if (!run->addresses)
        return "DNS";
    if (!run->connected)
        return "the connection";
    if (run->tls && !tls_client_is_open(run->tls))
        return "the TLS handshake";
    return run->response.status >= 200 ? "the rest of the response" : "the response";
}

static void on_timeout(void *context)
{
    struct network_check *run = context;
    if (run->response.status >= 200)
        add_status(run);
    add_reason(run, "timed out");
    buffer_printf(&run->reason, " after %s waiting for %s", DURATION_TEXT((int64_t)run->timeout),
                  awaited_step(run));
    finish(run, false);
}

/* --- the exchange --- */

static void on_ended(void *context)
{
    struct network_check *run = context;
    if (run->tls && !tls_client_is_open(run->tls)) {
        fail(run, "the connection was closed during the TLS handshake");
        return;
    }
    http_response_end(&run->response);
    finish_response(run);
}

static void advance_tls(struct network_check *run, struct span received)
{
    BUFFER(plain, TLS_BUFFER_SIZE);
    BUFFER(outgoing, TLS_BUFFER_SIZE);
    BUFFER(error, REASON_SIZE_MAX);
    enum tls_progress progress = tls_client_step(run->tls, received, &plain, &outgoing, &error);
    if (progress == TLS_OK && !run->request_sent && tls_client_is_open(run->tls)) {
        run->request_sent = true;
        progress = tls_client_write(run->tls, buffer_span(&run->request), &error)
                       ? tls_client_step(run->tls, SPAN_EMPTY, &plain, &outgoing, &error)
                       : TLS_FAILED;
    }
    if (!connection_write(run->connection, buffer_span(&outgoing)))
        fail(run, "out of memory");
    else if (!http_response_feed(&run->response, buffer_span(&plain)))
        finish_response(run);
    else if (progress == TLS_FAILED)
        fail(run, buffer_text(&error));
    else if (progress == TLS_ENDED)
        on_ended(run);
}

static void on_received(void *context, struct span bytes)
{
    struct network_check *run = context;
    if (run->tls)
        advance_tls(run, bytes);
    else if (!http_response_feed(&run->response, bytes))
        finish_response(run);
}

static void on_opened(void *context)
{
    struct network_check *run = context;
    run->connected = true;
    buffer_reset(&run->reason);
    if (run->request.size == 0)
        finish(run, true);
    else if (run->tls)
        advance_tls(run, SPAN_EMPTY);
    else if (!connection_write(run->connection, buffer_span(&run->request)))
        fail(run, "out of memory");
}

/* --- connecting --- */

static void connect_next(struct network_check *run);

static void on_failed(void *context, const char *reason)
{
    struct network_check *run = context;
    if (run->connected || run->next_address == run->address_count) {
        fail(run, reason);
        return;
    }
    add_reason(run, reason);
    connection_free(run->connection);
    connect_next(run);
}

static void connect_next(struct network_check *run)
{
    const struct connection_callbacks callbacks = {.context = run,
                                                   .opened = on_opened,
                                                   .received = on_received,
                                                   .ended = on_ended,
                                                   .failed = on_failed};
    uint64_t now = loop_now(), left = run->address_count - run->next_address;
    uint64_t share = run->deadline > now ? (run->deadline - now) / left : 0;
    uint64_t deadline = now + (share > CONNECT_TIMEOUT_MIN_NS ? share : CONNECT_TIMEOUT_MIN_NS);
    run->connection = connection_open(run->loop, &run->addresses[run->next_address++],
                                      left > 1 ? deadline : TIMER_NEVER, &callbacks);
    if (!run->connection)
        fail(run, "out of memory");
}

static void on_resolved(void *context, const struct endpoint *endpoints, size_t count,
                        const char *error)
{
    struct network_check *run = context;
    run->addresses = count > 0 ? calloc(count, sizeof *endpoints) : NULL;
    if (!run->addresses) {
        fail(run, count == 0 ? error : "out of memory");
        return;
    }
    memcpy(run->addresses, endpoints, count * sizeof *endpoints);
    run->address_count = count;
    connect_next(run);
}

static bool prepare(struct network_check *run, const struct check_spec *spec, struct buffer *error)
{
    http_response_init(&run->response, BODY_KEPT_SIZE);
    http_response_make_lenient(&run->response, spec->head_request);
    if (spec->kind == CHECK_HTTPS) {
        run->tls = tls_client_new_trusting(spec->trust, spec->server_name, error);
        if (!run->tls)
            return false;
    }
    run->resolver = resolver_new(run->loop, NULL);
    return (run->resolver && buffer_append_span(&run->request, buffer_span(&spec->request)) &&
            resolver_lookup(run->resolver, span_text(spec->host), spec->port, on_resolved, run)) ||
           buffer_refuse(error, "out of memory");
}

struct network_check *network_check_start(struct loop *loop, const struct check_spec *spec,
                                          check_done *done, void *context, struct buffer *error)
{
    struct network_check *run = allocate_or_refuse(sizeof *run, error);
    if (!run)
        return NULL;
    *run = (struct network_check){.loop = loop,
                                  .done = done,
                                  .context = context,
                                  .timeout = spec->timeout,
                                  .deadline = loop_now() + spec->timeout,
                                  .request = {.maximum = CHECK_REQUEST_SIZE_MAX},
                                  .reason = {.maximum = REASON_SIZE_MAX}};
    if (!loop_timer_init(&run->timer, loop, on_timeout, run)) {
        free(run);
        buffer_append_text(error, "out of memory");
        return NULL;
    }
    loop_timer_set(&run->timer, run->deadline);
    if (prepare(run, spec, error))
        return run;
    network_check_cancel(run);
    return NULL;
}
