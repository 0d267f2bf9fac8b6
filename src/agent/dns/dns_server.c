/* The UDP and TCP transport of the DNS server.
 *
 * A UDP source address can be spoofed and a response is larger than its query, so the server could
 * be used for amplification attacks. UDP responses to other machines are therefore rate limited per
 * network. A client that needs more can use TCP. */
#include "dns_server.h"

#include "connection.h"
#include "dns_answers.h"
#include "list.h"
#include "listener.h"
#include "time_units.h"
#include "udp.h"

#include <stdlib.h>

enum { RATE_LIMIT_BUCKETS = 256, UNSENT_MAX = DNS_MESSAGE_SIZE_MAX };

/* For a query to arrive, or its response to be read. */
#define TCP_TIMEOUT_NS (10 * NANOSECONDS_PER_S)

struct dns_client {
    struct dns_client *next, **link;
    struct dns_server *server;
    struct connection *connection;
    struct loop_timer timer;
    struct buffer input;
};

struct dns_server {
    struct loop *loop;
    struct dns_zone zone;
    struct udp *udp;
    struct listener *listener;
    struct dns_client *clients; /* newest first */
    struct buffer out;
    uint64_t second;                      /* the second that `answers` counts */
    uint16_t answers[RATE_LIMIT_BUCKETS]; /* indexed by a hash of the network */
};

/* --- UDP --- */

/* Counts a response against the limit of its /24 or /56 network, hashed with FNV-1a. */
static bool rate_limit_allows(struct dns_server *server, const struct endpoint *to)
{
    uint64_t now = loop_now() / NANOSECONDS_PER_S;
    uint32_t hash = 2166136261;
    if (endpoint_is_loopback(to))
        return true;
    for (size_t i = 0; i < (to->address_size == 4 ? 3 : 7); i++)
        hash = (hash ^ to->address[i]) * 16777619;
    if (now != server->second)
        memset(server->answers, 0, sizeof server->answers);
    server->second = now;
    uint16_t *count = &server->answers[hash % RATE_LIMIT_BUCKETS];
    return *count < DNS_REMOTE_RESPONSES_PER_S && ++*count;
}

static void on_datagram(void *context, const struct endpoint *from, struct span datagram)
{
    struct dns_server *server = context;
    buffer_reset(&server->out);
    if (rate_limit_allows(server, from) && dns_answer(&server->zone, datagram, 0, &server->out))
        udp_send(server->udp, from, buffer_span(&server->out));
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
    struct buffer *input = &client->input, *out = &client->server->out;
    size_t size = input->size >= 2 ? read_u16(input->data) : 0;
    if (input->size < 2 || input->size < 2 + size)
        return false;
    buffer_reset(out);
    buffer_append_u16(out, 0);
    if (dns_answer(&client->server->zone, span_make(input->data + 2, size), DNS_MESSAGE_SIZE_MAX,
                   out)) {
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
    while ((keeps_up = connection_unsent(client->connection) <= UNSENT_MAX) && answer_next(client))
        loop_timer_set(&client->timer, loop_now() + TCP_TIMEOUT_NS);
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
    struct dns_client *oldest = NULL;
    size_t count = 0;
    for (struct dns_client *each = server->clients; each; each = each->next, count++)
        oldest = each;
    if (count == DNS_CLIENTS_MAX)
        free_client(oldest);
    struct dns_client *client = calloc(1, sizeof *client);
    if (!client || !loop_timer_init(&client->timer, server->loop, free_client, client)) {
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

struct dns_server *dns_server_new(struct loop *loop, const struct endpoint *address,
                                  const struct dns_name *domain, const struct serf *serf,
                                  struct buffer *error)
{
    struct dns_server *server = allocate_or_refuse(sizeof *server, error);
    if (!server)
        return NULL;
    server->loop = loop;
    server->zone.serf = serf;
    server->zone.domain = *domain;
    buffer_init(&server->out, 2 + DNS_MESSAGE_SIZE_MAX);
    server->udp = udp_new(
        loop, address, &(struct udp_callbacks){.context = server, .received = on_datagram}, error);
    struct endpoint same = *address;
    if (server->udp && same.port == 0)
        same.port = udp_bound(server->udp).port;
    if (server->udp)
        server->listener = listener_new(
            loop, &same, &(struct listener_callbacks){.context = server, .accepted = on_accepted},
            error);
    if (server->listener)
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
    buffer_fini(&server->out);
    free(server);
}
