/* Answers DNS queries from the member list (docs/dns.md), without any I/O. The server is
 * authoritative only: it never recurses, and refuses names outside its zone. */
#ifndef DNS_DNS_ANSWERS_H
#define DNS_DNS_ANSWERS_H

#include "dns_message.h"
#include "serf.h"

struct dns_zone {
    struct dns_name domain; /* from dns_domain, such as "serf" */
    const struct serf *serf;
    uint32_t rotation; /* counts responses, so that each starts with another member (round robin) */
};

enum {
    DNS_DATAGRAM_SIZE = 512,      /* the limit without EDNS (RFC 1035, 2.3.4) */
    DNS_DATAGRAM_SIZE_MAX = 1232, /* the limit with EDNS, which avoids IP fragmentation */
};

/* Appends the response to `request`, of at most `limit` bytes. For UDP pass 0, and the limit is
 * taken from the request. If answer records have to be omitted, the TC bit is set. Returns false if
 * there is no response to send. */
bool dns_answer(struct dns_zone *zone, struct span request, size_t limit, struct buffer *out);

#endif
