/* Converts between struct endpoint and the kernel's socket addresses. */
#ifndef OS_SOCKET_ADDRESS_H
#define OS_SOCKET_ADDRESS_H

#include <netinet/in.h>
#include <sys/socket.h>

#include "endpoint.h"

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Converts an endpoint for a socket of this family; for AF_INET6, an IPv4 address becomes
 * IPv4-mapped. Returns the length of the address, or 0 if the family cannot represent it. */
socklen_t socket_address_make(union socket_address *address, int family,
                              const struct endpoint *endpoint);

/* Converts a socket address; an IPv4-mapped one becomes an IPv4 endpoint. Returns false for
 * families other than AF_INET and AF_INET6. */
bool socket_address_read(struct endpoint *endpoint, const union socket_address *address);

/* Returns whether the address is 0.0.0.0, :: or unset. */
bool endpoint_is_any(const struct endpoint *endpoint);

#endif
