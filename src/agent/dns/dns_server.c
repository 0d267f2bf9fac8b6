/* The UDP and TCP transport of the DNS server.
 *
 * A UDP source address can be spoofed and a response is larger than its query, so the server could
 * be used for amplification attacks. Full UDP responses to other machines are therefore rate
 * limited per network. Above the limit, a response is no larger than its query, and tells the
 * client to use TCP. */
#include "dns_server.h"

#include "connection.h"
#include "dns_answers.h"
#include "interfaces.h"
#include "list.h"
#include "listener.h"
#include "system_error.h"
#include "time_units.h"
#include "udp.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

enum {
    RATE_LIMIT_BUCKETS = 1024,
    IPV4_NETWORK_SIZE = 3, /* bytes: a /24 */
    IPV6_NETWORK_SIZE = 7, /* a /56 */
    WARNING_INTERVAL_S = 60,
    INTERFACES_LIFETIME_S = 5,
    UNSENT_MAX = DNS_MESSAGE_SIZE_MAX,
};

/* For a query to arrive, or its response to be read. */
#define TCP_TIMEOUT_NS (10 * NANOSECONDS_PER_S)

struct dns_client {
    struct dns_client *next, **link;
    struct dns_server *server;
    struct connection *connection;
    struct loop_timer timer;
    struct buffer input;
};

/* The times in here are whole seconds of loop_now. */
struct dns_server {
    struct dns_server_config config;
    struct dns_zone zone;
    struct udp *udp;
    struct listener *listener;
    struct dns_client *clients; /* the most recently active one first */
    struct buffer out;
    struct interface_table interfaces;
    uint64_t interfaces_expire;
    uint64_t next_warning;
    uint64_t second;                        /* the one that `responses` counts */
    uint32_t responses[RATE_LIMIT_BUCKETS]; /* indexed by a hash of the network */
};

/* Appends the response to server->out, and counts it. Returns false if there is none. */
static bool answer(struct dns_server *server, const struct dns_settings *settings,
                   enum dns_path path, struct span message)
{
    struct dns_metrics *metrics = server->config.metrics;
    const struct dns_request request = {.message = message,
                                        .path = path,
                                        .ttl = settings->ttl,
                                        .list_is_incomplete = settings->list_is_incomplete};
    struct dns_outcome outcome;
    metrics->tcp_queries += path == DNS_OVER_TCP;
    metrics->udp_queries += path != DNS_OVER_TCP;
    metrics->rate_limited += path == DNS_OVER_LIMITED_UDP;
    if (!dns_answer(&server->zone, &request, &server->out, &outcome))
        return false;
    metrics->responses[outcome.rcode]++;
    metrics->truncated += outcome.truncated && path != DNS_OVER_LIMITED_UDP;
    return true;
}

/* --- UDP --- */

static bool is_own_address(struct dns_server *server, const struct endpoint *address, uint64_t now)
{
    struct interface_table *table = &server->interfaces, fresh;
    if (now >= server->interfaces_expire) {
        server->interfaces_expire = now + INTERFACES_LIFETIME_S;
        if (interface_table_read(&fresh, IGNORED_ERROR)) {
            interface_table_fini(table);
            *table = fresh;
        }
    }
    for (size_t i = 0; i < table->count; i++)
        if (endpoint_address_equal(&table->addresses[i].address, address))
            return true;
    return false;
}

/* Counts a response against the limit of its network. */
static bool rate_limit_allows(struct dns_server *server, const struct endpoint *to, uint32_t limit,
                              uint64_t now)
{
    struct span network =
        span_make(to->address, to->address_size == 4 ? IPV4_NETWORK_SIZE : IPV6_NETWORK_SIZE);
    if (now != server->second)
        memset(server->responses, 0, sizeof server->responses);
    server->second = now;
    uint32_t *count =
        &server->responses[siphash(&server->zone.index.key, network) % RATE_LIMIT_BUCKETS];
    return *count < limit && ++*count;
}

static enum dns_path choose_path(struct dns_server *server, const struct endpoint *from,
                                 uint32_t limit)
{
    if (endpoint_is_loopback(from))
        return DNS_OVER_LOCAL_UDP;
    uint64_t now = loop_now() / NANOSECONDS_PER_S;
    if (is_own_address(server, from, now))
        return DNS_OVER_LOCAL_UDP;
    if (limit == 0 || rate_limit_allows(server, from, limit, now))
        return DNS_OVER_UDP;
    if (now >= server->next_warning) {
        server->next_warning = now + WARNING_INTERVAL_S;
        agent_log_printf(server->config.log, LOG_LEVEL_WARN,
                         "agent: DNS queries from the network of %s exceed the rate limit of %u "
                         "per second, so its clients are told to use TCP; raise dns_rate_limit if "
                         "this load is expected",
                         ADDRESS_TEXT(from), limit);
    }
    return DNS_OVER_LIMITED_UDP;
}

static void on_datagram(void *context, const struct endpoint *from, struct span datagram)
{
    struct dns_server *server = context;
    const struct dns_settings settings = server->config.settings(server->config.context);
    buffer_reset(&server->out);
    if (answer(server, &settings, choose_path(server, from, settings.rate_limit), datagram))
        udp_reply(server->udp, buffer_span(&server->out));
}

/* --- TCP: each message has a two-byte length prefix --- */

static void free_client(void *context)
{
    struct dns_client *client = context;
    LIST_REMOVE(client);
    connection_free(client->connection);
    loop_timer_fini(&client->timer);
    buffer_fini(&client->input);
    free(client);
}

static void on_client_failed(void *context, const char *reason)
{
    (void)reason;
    free_client(context);
}

static void on_client_ended(void *context)
{
    struct dns_client *client = context;
    connection_close(client->connection, TCP_TIMEOUT_NS);
    client->connection = NULL;
    free_client(client);
}

static bool answer_next(struct dns_client *client)
{
    struct dns_server *server = client->server;
    struct buffer *input = &client->input, *out = &server->out;
    size_t size = input->size >= 2 ? read_u16(input->data) : 0;
    if (input->size < 2 || input->size < 2 + size)
        return false;
    const struct dns_settings settings = server->config.settings(server->config.context);
    LIST_REMOVE(client);
    LIST_ADD(server->clients, client);
    buffer_reset(out);
    buffer_append_u16(out, 0);
    if (answer(server, &settings, DNS_OVER_TCP, span_make(input->data + 2, size))) {
        out->data[0] = (uint8_t)((out->size - 2) >> 8);
        out->data[1] = (uint8_t)(out->size - 2);
        connection_write(client->connection, buffer_span(out));
    }
    buffer_consume(input, 2 + size);
    return true;
}

/* Answers the buffered queries. If the client does not read its responses, this stops reading from
 * it, so that they cannot pile up in memory. */
static void answer_all(void *context)
{
    struct dns_client *client = context;
    bool keeps_up;
    while ((keeps_up = connection_unsent(client->connection) <= UNSENT_MAX) &&
           answer_next(client)) {
        loop_timer_set(&client->timer, loop_now() + TCP_TIMEOUT_NS);
        loop_yield(client->server->config.loop);
    }
    connection_set_reading(client->connection, keeps_up);
}

static void on_bytes(void *context, struct span bytes)
{
    struct dns_client *client = context;
    if (buffer_append_span(&client->input, bytes))
        answer_all(client);
    else
        free_client(client);
}

static void on_accepted(void *context, struct connection *connection)
{
    struct dns_server *server = context;
    struct dns_client *idlest = NULL;
    size_t count = 0;
    for (struct dns_client *each = server->clients; each; each = each->next, count++)
        idlest = each;
    if (count == DNS_CLIENTS_MAX)
        free_client(idlest);
    struct dns_client *client = calloc(1, sizeof *client);
    if (!client || !loop_timer_init(&client->timer, server->config.loop, free_client, client)) {
        free(client);
        connection_free(connection);
        return;
    }
    client->server = server;
    client->connection = connection;
    buffer_init(&client->input, 2 * DNS_MESSAGE_SIZE_MAX);
    LIST_ADD(server->clients, client);
    loop_timer_set(&client->timer, loop_now() + TCP_TIMEOUT_NS);
    connection_start(connection, &(struct connection_callbacks){.context = client,
                                                                .received = on_bytes,
                                                                .ended = on_client_ended,
                                                                .drained = answer_all,
                                                                .failed = on_client_failed});
}

/* --- setup --- */

static bool listen_on_both(struct dns_server *server, struct buffer *error)
{
    struct loop *loop = server->config.loop;
    struct endpoint address = server->config.address;
    server->udp = udp_new(
        loop, &address, &(struct udp_callbacks){.context = server, .received = on_datagram}, error);
    if (!server->udp || !udp_serve_requests(server->udp, error))
        return false;
    address.port = udp_bound(server->udp).port;
    server->listener = listener_new(
        loop, &address, &(struct listener_callbacks){.context = server, .accepted = on_accepted},
        error);
    return server->listener != NULL;
}

struct dns_server *dns_server_new(const struct dns_server_config *config, struct buffer *error)
{
    uint8_t seed[RANDOM_SEED_SIZE];
    if (getrandom(seed, sizeof seed, 0) != sizeof seed) {
        buffer_printf(error, "getrandom: %s", system_error_text(errno));
        return NULL;
    }
    struct dns_server *server = allocate_or_refuse(sizeof *server, error);
    if (!server)
        return NULL;
    server->config = *config;
    dns_zone_init(&server->zone, &config->domain, config->serf, seed);
    buffer_init(&server->out, 2 * DNS_MESSAGE_SIZE_MAX);
    if (listen_on_both(server, error))
        return server;
    dns_server_free(server);
    return NULL;
}

void dns_server_free(struct dns_server *server)
{
    if (!server)
        return;
    while (server->clients)
        free_client(server->clients);
    listener_free(server->listener);
    udp_free(server->udp);
    interface_table_fini(&server->interfaces);
    dns_zone_fini(&server->zone);
    buffer_fini(&server->out);
    free(server);
}
