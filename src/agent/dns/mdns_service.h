/* Encodes and decodes the mDNS messages of -discover (agent specification, 3.3), without any I/O.
 * The cluster is the DNS-SD service `_serf_CLUSTER._tcp.local.`, and each member is an instance of
 * it. */
#ifndef DNS_MDNS_SERVICE_H
#define DNS_MDNS_SERVICE_H

#include "dns_message.h"

enum {
    MDNS_TTL_S = 120,
    MDNS_MESSAGE_SIZE_MAX = 1400,
    MDNS_HOSTS_MAX = 64, /* instances that are read from one message */
};

/* What the local member announces. */
struct mdns_service {
    struct dns_name service, instance, host;
    struct endpoint address;     /* with the gossip port */
    uint8_t text[256];           /* TXT data: one length-prefixed string */
    struct dns_name enumeration; /* the name that lists all service types (RFC 6763, section 9) */
};

/* A member found in a response. */
struct mdns_host {
    struct dns_name instance;
    struct endpoint endpoint;
};

/* Returns false with the reason in `error` if `cluster` cannot be part of a DNS name. A node name
 * or host name that is too long is truncated. */
bool mdns_service_init(struct mdns_service *service, struct span cluster, struct span node,
                       struct span host, const struct endpoint *address, struct buffer *error);

/* Appends a query for the instances of the service. Returns false if `out` is too small. */
bool mdns_write_query(const struct mdns_service *service, struct buffer *out);

enum mdns_reply {
    MDNS_NO_REPLY,       /* the query asks for none of our records */
    MDNS_REPLY_TO_ASKER, /* send the reply by unicast */
    MDNS_REPLY_TO_GROUP, /* by multicast: the query came from port 5353 without the unicast bit */
};

/* Appends the reply to `query`, whose source port is `port`, and returns where to send it. */
enum mdns_reply mdns_write_reply(const struct mdns_service *service, struct span query,
                                 uint16_t port, struct buffer *out);

/* Stores the instances in `response` that have a usable address in `hosts`, which must have
 * MDNS_HOSTS_MAX elements, and returns their number. Malformed records are skipped. */
size_t mdns_read_hosts(const struct mdns_service *service, struct span response,
                       struct mdns_host *hosts);

/* Appends the node name part of the host's instance name. */
void mdns_host_name(const struct mdns_service *service, const struct mdns_host *host,
                    struct buffer *out);

#endif
