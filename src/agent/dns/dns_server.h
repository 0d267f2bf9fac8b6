/* A DNS server for service discovery, over UDP and TCP (docs/dns.md). This is only the transport;
 * dns_answers.h builds the responses. */
#ifndef DNS_DNS_SERVER_H
#define DNS_DNS_SERVER_H

#include "dns_message.h"
#include "log.h"
#include "loop.h"
#include "metrics.h"

struct dns_server;

enum {
    DNS_PORT = 7375,
    DNS_CLIENTS_MAX = 128, /* TCP connections; a new one evicts the one that was idle longest */
};

/* What can change while the server runs. */
struct dns_settings {
    uint32_t ttl;            /* seconds */
    uint32_t rate_limit;     /* full UDP responses per second to one network; 0 means no limit */
    bool list_is_incomplete; /* see struct dns_request */
};

/* All pointers are borrowed. */
struct dns_server_config {
    struct loop *loop;
    struct endpoint address;
    struct dns_name domain;
    const struct serf *serf;
    struct agent_log *log;
    struct dns_metrics *metrics;
    void *context;
    struct dns_settings (*settings)(void *context); /* called for each query */
};

/* Returns NULL with the reason in `error`. */
struct dns_server *dns_server_new(const struct dns_server_config *config, struct buffer *error);
/* Accepts NULL. */
void dns_server_free(struct dns_server *server);

#endif
