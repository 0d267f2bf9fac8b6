/* Answers DNS queries from the member list (docs/dns.md), without any I/O. The server is
 * authoritative only: it never recurses, and refuses names outside its zones. */
#ifndef DNS_DNS_ANSWERS_H
#define DNS_DNS_ANSWERS_H

#include "dns_zone.h"

enum {
    DNS_DATAGRAM_SIZE = 512,             /* the limit without EDNS (RFC 1035, 2.3.4) */
    DNS_DATAGRAM_SIZE_MAX = 1232,        /* the limit with EDNS, which avoids IP fragmentation */
    DNS_LOCAL_DATAGRAM_SIZE_MAX = 65000, /* the same for loopback, whose MTU is 65536 */
};

/* How a query has arrived, which limits the size of its response. */
enum dns_path {
    DNS_OVER_TCP,
    DNS_OVER_UDP,
    DNS_OVER_LOCAL_UDP,   /* from this machine: the client's EDNS size applies */
    DNS_OVER_LIMITED_UDP, /* above the rate limit: no records, and the TC bit asks for TCP */
};

struct dns_request {
    struct span message;
    enum dns_path path;
    uint32_t ttl; /* of all records, in seconds */
    /* The member list may be incomplete, so what is not in it gets SERVFAIL instead of a denial. */
    bool list_is_incomplete;
};

struct dns_outcome {
    enum dns_rcode rcode;
    bool truncated;
};

/* Appends the response. Returns false if there is none to send: the message is itself a response or
 * has no header, or memory has run out. `out` must allow for one record beyond the size limit. */
bool dns_answer(struct dns_zone *zone, const struct dns_request *request, struct buffer *out,
                struct dns_outcome *outcome);

#endif
