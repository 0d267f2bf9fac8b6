/* A DNS server for service discovery, over UDP and TCP (docs/dns.md). This is only the transport;
 * dns_answers.h builds the responses. */
#ifndef DNS_DNS_SERVER_H
#define DNS_DNS_SERVER_H

#include "dns_message.h"
#include "loop.h"
#include "serf.h"

struct dns_server;

enum {
    DNS_PORT = 7375,
    DNS_CLIENTS_MAX = 64,             /* TCP connections; a new one evicts the oldest */
    DNS_REMOTE_RESPONSES_PER_S = 100, /* UDP responses to one network; loopback is not limited */
};

/* Serves the members of `serf`, which is borrowed, under `domain`. Returns NULL with the reason in
 * `error`. */
struct dns_server *dns_server_new(struct loop *loop, const struct endpoint *address,
                                  const struct dns_name *domain, const struct serf *serf,
                                  struct buffer *error);
/* Accepts NULL. */
void dns_server_free(struct dns_server *server);

#endif
