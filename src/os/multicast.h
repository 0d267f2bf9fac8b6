/* The sockets for multicast DNS (RFC 6762). Each address family has two: one on the well-known
 * port, which receives the multicast group's traffic, and one on an ephemeral port, from which
 * queries are sent and on which their unicast responses arrive. Nothing is sent beyond the local
 * link. */
#ifndef OS_MULTICAST_H
#define OS_MULTICAST_H

#include "loop.h"
#include "sockets.h"

enum {
    MULTICAST_PORT = 5353,
    MULTICAST_DATAGRAM_SIZE_MAX = 9000, /* RFC 6762, 17 */
    MULTICAST_INTERFACES_MAX = 64,
    MULTICAST_TURN_DATAGRAMS = 64, /* read from one socket in one loop turn */
};

struct multicast;

/* The sender of a datagram, and the interface on which it arrived. */
struct multicast_peer {
    union socket_address address;
    unsigned interface; /* the interface index */
};

struct multicast_callbacks {
    void *context;
    /* `datagram` is borrowed for the call. `is_response` is set if it arrived on the query socket,
     * and not through the group. The callback may call multicast_free. */
    void (*received)(void *context, const struct multicast_peer *from, struct span datagram,
                     bool is_response);
};

struct multicast_config {
    struct loop *loop;
    const char *interface; /* copied; NULL means all that are up and support multicast */
    bool ipv4, ipv6;
    struct multicast_callbacks callbacks;
};

/* Returns NULL and appends the reason to `error` if no address family can be bound, or if the named
 * interface does not support multicast. */
struct multicast *multicast_new(const struct multicast_config *config, struct buffer *error);
void multicast_free(struct multicast *multicast);

/* Joins the groups on interfaces that have come up, and leaves them on those that are gone. Returns
 * the number of interfaces that are now joined. */
size_t multicast_refresh(struct multicast *multicast);

/* Sends a query to the group, on every interface and in every address family. Errors are
 * ignored. */
void multicast_send_query(struct multicast *multicast, struct span datagram);

/* Sends from the well-known port, either to the peer or, with `group`, to the group on the peer's
 * interface. Errors are ignored. */
void multicast_send_response(struct multicast *multicast, const struct multicast_peer *to,
                             bool group, struct span datagram);

#endif
