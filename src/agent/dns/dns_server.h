/* Answers over DNS, by UDP and TCP. */
#ifndef AGENT_DNS_SERVER_H
#define AGENT_DNS_SERVER_H

#include "dns_message.h"
#include "loop.h"
#include "serf.h"

struct dns_server;

enum {
    DNS_PORT = 7375,
    DNS_CLIENTS_MAX = 64,       /* over TCP; the oldest gives way */
    DNS_STRANGER_ANSWERS = 100, /* datagrams a second to one network outside of this machine */
};

/* `domain` is that of all names. NULL with the reason in `error`. */
struct dns_server *dns_server_new(struct loop *loop, const struct endpoint *address,
                                  const struct dns_name *domain, const struct serf *serf,
                                  struct buffer *error);
/* NULL is ignored. */
void dns_server_free(struct dns_server *server);

/* --- answers (dns_answers.c) ---
 *
 * They are the addresses of members by their names and tags (docs/dns.md). No other server is ever asked,
 * so a question about other names is refused. */

struct dns_zone {
    struct dns_name domain; /* "serf", from dns_domain */
    const struct serf *serf;
    uint32_t turn; /* counts answers: each begins with another member */
};

enum {
    DNS_DATAGRAM_SIZE = 512,      /* of a client that does not say more (RFC 1035, 2.3.4) */
    DNS_DATAGRAM_SIZE_MAX = 1232, /* that no network fragments */
};

/* Appends the response to a request, of at most `limit` bytes; for a datagram, 0: as long as the
 * request allows. What does not fit is left out, and the response says so. False: there is none. */
bool dns_answer(struct dns_zone *zone, struct span request, size_t limit, struct buffer *out);

#endif
