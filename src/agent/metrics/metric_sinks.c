/* Connects to statsd and statsite, and flushes to them ten times a second. There is no queue: while
 * a sink is unreachable, the counters simply keep growing.
 *
 * A datagram sent to a closed port is reported later, as an error on the socket. Each sink
 * therefore keeps a copy of its state from before the last flush, and rolls back to it when that
 * flush turns out to be lost. After connecting to statsd, it sends one batch and then waits long
 * enough for such an error to arrive. */
#include "metric_sinks.h"

#include "address_text.h"
#include "datagram_sender.h"
#include "metric_lines.h"
#include "sockets.h"
#include "connection.h"

#include <stdlib.h>
#include <unistd.h>

struct metric_sink {
    struct metric_sinks *owner;
    const char *name;               /* "statsd" */
    char *address;                  /* owned; NULL if this sink is disabled */
    struct metric_lines *lines;     /* owned */
    struct metric_lines *delivered; /* owned; `lines` before the unconfirmed flush */
    char *host;                     /* owned */
    uint16_t port;
    bool looking_up;
    bool failure_logged;   /* the current outage has been logged */
    uint64_t next_attempt; /* time of the next lookup or connection attempt */
    size_t failures;       /* consecutive failures; selects the next address to try */

    struct endpoint endpoint;
    int descriptor;                /* UDP socket for statsd, or -1 */
    bool confirmed;                /* the first datagrams to statsd caused no error */
    uint64_t confirm_at;           /* when to assume so; 0 until the first datagram is sent */
    struct connection *connection; /* TCP connection to statsite */
    bool connected;
};

struct metric_sinks {
    struct metric_sinks_config config;
    struct resolver *resolver;
    struct loop_timer timer;
    struct metric_sink statsd, statsite;
};

/* --- connecting --- */

static void sink_close(struct metric_sink *sink)
{
    if (sink->descriptor >= 0)
        close(sink->descriptor);
    sink->descriptor = -1;
    connection_free(sink->connection);
    sink->connection = NULL;
    sink->connected = false;
}

static void sink_failed(struct metric_sink *sink, const char *reason)
{
    sink_close(sink);
    sink->next_attempt = loop_now() + METRIC_RETRY_NS;
    sink->failures++;
    if (!sink->failure_logged)
        agent_log_printf(sink->owner->config.log, LOG_LEVEL_WARN,
                         "agent: %s at %s can't be reached: %s; trying again every 5s", sink->name,
                         sink->address, reason);
    sink->failure_logged = true;
}

static void sink_reached(struct metric_sink *sink)
{
    if (sink->failure_logged)
        agent_log_printf(sink->owner->config.log, LOG_LEVEL_INFO, "agent: %s at %s is reached",
                         sink->name, sink->address);
    sink->failure_logged = false;
    sink->failures = 0;
}

static void on_connected(void *context)
{
    struct metric_sink *sink = context;
    sink->connected = true;
    sink_reached(sink);
}

static void statsite_lost(struct metric_sink *sink, const char *reason)
{
    if (sink->connected && connection_undelivered(sink->connection) > 0)
        *sink->lines = *sink->delivered;
    sink_failed(sink, reason);
}

static void on_ended(void *context)
{
    statsite_lost(context, "it closed the connection");
}

static void on_failed(void *context, const char *reason)
{
    statsite_lost(context, reason);
}

static void connect_statsite(struct metric_sink *sink)
{
    struct connection_callbacks callbacks = {
        .context = sink, .opened = on_connected, .ended = on_ended, .failed = on_failed};
    sink->connection = connection_open(sink->owner->config.loop, &sink->endpoint,
                                       loop_now() + METRIC_RETRY_NS, &callbacks);
    if (!sink->connection)
        sink_failed(sink, "out of memory");
    else
        connection_set_write_limit(sink->connection,
                                   METRIC_LINES_SIZE_MAX + STATSITE_UNSENT_SIZE_MAX);
}

static void open_statsd(struct metric_sink *sink)
{
    BUFFER(error, 512);
    sink_close(sink);
    sink->descriptor = datagram_sender_open(&sink->endpoint, &error);
    sink->confirmed = false;
    sink->confirm_at = 0;
    if (sink->descriptor < 0)
        sink_failed(sink, buffer_text(&error));
}

/* Prefers IPv4, which is what servers on "localhost" usually listen on. Each failure moves on to
 * the next address. */
static const struct endpoint *choose(const struct metric_sink *sink,
                                     const struct endpoint *endpoints, size_t count)
{
    size_t first = 0;
    while (first < count && endpoints[first].address_size != 4)
        first++;
    return &endpoints[(first + sink->failures) % count];
}

/* Whether the address in use is still among those that the name resolves to. */
static bool still_works(const struct metric_sink *sink, const struct endpoint *endpoints,
                        size_t count)
{
    for (size_t i = 0; sink->descriptor >= 0 && i < count; i++)
        if (endpoint_equal(&endpoints[i], &sink->endpoint))
            return true;
    return false;
}

static void on_resolved(void *context, const struct endpoint *endpoints, size_t count,
                        const char *error)
{
    struct metric_sink *sink = context;
    sink->looking_up = false;
    sink->next_attempt = loop_now() + METRIC_LOOKUP_NS;
    if (count == 0 && sink->descriptor < 0)
        sink_failed(sink, error);
    if (count == 0 || still_works(sink, endpoints, count))
        return;
    sink->endpoint = *choose(sink, endpoints, count);
    if (sink == &sink->owner->statsd)
        open_statsd(sink);
    else
        connect_statsite(sink);
}

static void look_up(struct metric_sink *sink)
{
    sink->looking_up = true;
    if (resolver_lookup(sink->owner->resolver, span_text(sink->host), sink->port, on_resolved,
                        sink))
        return;
    sink->looking_up = false;
    sink_failed(sink, "out of memory");
}

/* --- flushing --- */

static bool make_lines(struct metric_sink *sink, struct buffer *out)
{
    const struct metric_sinks_config *config = &sink->owner->config;
    struct metric_sources sources = {};
    config->sources(config->context, &sources);
    buffer_init(out, METRIC_LINES_SIZE_MAX);
    metric_lines_write(sink->lines, &sources, loop_now(), out);
    return out->size > 0;
}

/* Returns 0, or the errno of the first failed send. */
static int send_packets(int descriptor, struct span text)
{
    struct span packet;
    int error = 0;
    while (!error && (packet = metric_lines_packet(text, STATSD_PACKET_SIZE_MAX)).size > 0) {
        error = datagram_sender_send(descriptor, packet);
        text = span_from(text, packet.size);
    }
    return error;
}

/* Rolls back to the state before the lost datagrams, so that their counts are sent again. */
static void statsd_lost(struct metric_sink *sink, int error)
{
    *sink->lines = *sink->delivered;
    sink_failed(sink, system_error_text(error));
}

static void flush_statsd(struct metric_sink *sink)
{
    struct metric_lines before = *sink->lines;
    struct buffer text;
    int error = 0;
    if (make_lines(sink, &text)) {
        *sink->delivered = before;
        error = send_packets(sink->descriptor, buffer_span(&text));
        if (!sink->confirmed && sink->confirm_at == 0)
            sink->confirm_at = loop_now() + METRIC_CONFIRM_NS;
    }
    buffer_fini(&text);
    if (error)
        statsd_lost(sink, error);
}

static void tick_statsd(struct metric_sink *sink)
{
    int error = datagram_sender_error(sink->descriptor);
    if (error) {
        statsd_lost(sink, error);
        return;
    }
    if (!sink->confirmed && sink->confirm_at > 0) {
        if (loop_now() < sink->confirm_at)
            return;
        sink->confirmed = true;
        sink_reached(sink);
    }
    flush_statsd(sink);
}

static void flush_statsite(struct metric_sink *sink)
{
    struct buffer text;
    if (connection_unsent(sink->connection) > STATSITE_UNSENT_SIZE_MAX)
        return;
    if (connection_undelivered(sink->connection) == 0)
        *sink->delivered = *sink->lines;
    if (make_lines(sink, &text))
        connection_write(sink->connection, buffer_span(&text));
    buffer_fini(&text);
}

static void tick_sink(struct metric_sink *sink)
{
    if (!sink->address)
        return;
    if (sink->connected)
        flush_statsite(sink);
    else if (sink->descriptor >= 0)
        tick_statsd(sink);
    if (!sink->looking_up && !sink->connection && loop_now() >= sink->next_attempt)
        look_up(sink);
}

static void on_timer(void *context)
{
    struct metric_sinks *sinks = context;
    tick_sink(&sinks->statsd);
    tick_sink(&sinks->statsite);
    loop_timer_set(&sinks->timer, loop_now() + METRIC_FLUSH_NS);
}

/* --- setup and shutdown --- */

static bool read_address(struct metric_sink *sink, const char *address, struct buffer *error)
{
    BUFFER(host, HOST_NAME_SIZE_MAX);
    bool good = address_split(address, METRICS_DEFAULT_PORT, &host, &sink->port, error);
    sink->host = strdup(host.size > 0 ? buffer_text(&host) : "localhost");
    if (sink->port == 0)
        sink->port = METRICS_DEFAULT_PORT;
    return good;
}

static bool sink_init(struct metric_sinks *sinks, struct metric_sink *sink, const char *name,
                      const char *address)
{
    char host[256] = "";
    *sink = (struct metric_sink){.owner = sinks, .name = name, .descriptor = -1};
    if (!address)
        return true;
    BUFFER(error, 512);
    sink->lines = malloc(sizeof *sink->lines);
    sink->delivered = malloc(sizeof *sink->delivered);
    bool good = read_address(sink, address, &error);
    if (!good)
        agent_log_printf(sinks->config.log, LOG_LEVEL_WARN,
                         "agent: No metrics go to %s: %s; write %s_addr as host:port", name,
                         buffer_text(&error), name);
    if (!sink->lines || !sink->delivered || !sink->host)
        return false;
    gethostname(host, sizeof host - 1);
    metric_lines_init(sink->lines, host);
    *sink->delivered = *sink->lines;
    sink->address = good ? strdup(address) : NULL;
    return !good || sink->address;
}

/* The final flush ignores the retry delay, because there will be no later attempt. */
static void flush_last_to_statsd(struct metric_sink *sink)
{
    if (sink->descriptor >= 0 && datagram_sender_error(sink->descriptor) != 0) {
        *sink->lines = *sink->delivered;
        sink_close(sink);
    }
    if (sink->descriptor < 0 && sink->endpoint.address_size > 0)
        open_statsd(sink);
    if (sink->descriptor >= 0)
        flush_statsd(sink);
}

static void sink_fini(struct metric_sink *sink)
{
    if (sink->connected) {
        flush_statsite(sink);
        connection_close(sink->connection, METRIC_FLUSH_NS);
        sink->connection = NULL;
    } else if (sink->address && sink == &sink->owner->statsd) {
        flush_last_to_statsd(sink);
    }
    sink_close(sink);
    free(sink->lines);
    free(sink->delivered);
    free(sink->host);
    free(sink->address);
}

struct metric_sinks *metric_sinks_new(const struct metric_sinks_config *config)
{
    struct metric_sinks *sinks = calloc(1, sizeof *sinks);
    if (!sinks)
        return NULL;
    sinks->config = *config;
    sinks->statsd.descriptor = sinks->statsite.descriptor = -1;
    sinks->resolver = resolver_new(config->loop, NULL);
    if (!sinks->resolver || !loop_timer_init(&sinks->timer, config->loop, on_timer, sinks) ||
        !sink_init(sinks, &sinks->statsd, "statsd", config->statsd_address) ||
        !sink_init(sinks, &sinks->statsite, "statsite", config->statsite_address)) {
        metric_sinks_free(sinks);
        return NULL;
    }
    loop_timer_set(&sinks->timer, 0);
    return sinks;
}

void metric_sinks_free(struct metric_sinks *sinks)
{
    if (!sinks)
        return;
    resolver_free(sinks->resolver);
    sink_fini(&sinks->statsd);
    sink_fini(&sinks->statsite);
    loop_timer_fini(&sinks->timer);
    free(sinks);
}
