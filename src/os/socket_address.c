/* Socket address conversion, including the IPv4-mapped addresses of dual-stack sockets. */
#include "socket_address.h"

socklen_t socket_address_make(union socket_address *address, int family,
                              const struct endpoint *endpoint)
{
    memset(address, 0, sizeof *address);
    if (family == AF_INET && endpoint->address_size == 4) {
        address->v4.sin_family = AF_INET;
        address->v4.sin_port = htons(endpoint->port);
        memcpy(&address->v4.sin_addr, endpoint->address, 4);
        return sizeof address->v4;
    }
    if (family != AF_INET6 || endpoint->address_size == 0)
        return 0;
    address->v6.sin6_family = AF_INET6;
    address->v6.sin6_port = htons(endpoint->port);
    uint8_t *bytes = address->v6.sin6_addr.s6_addr;
    if (endpoint->address_size == 16) {
        memcpy(bytes, endpoint->address, 16);
    } else {
        bytes[10] = bytes[11] = 0xff;
        memcpy(bytes + 12, endpoint->address, 4);
    }
    return sizeof address->v6;
}

bool socket_address_read(struct endpoint *endpoint, const union socket_address *address)
{
    if (address->any.sa_family == AF_INET)
        return endpoint_from_bytes(endpoint, span_make(&address->v4.sin_addr, 4),
                                   ntohs(address->v4.sin_port));
    if (address->any.sa_family == AF_INET6)
        return endpoint_from_bytes(endpoint, span_make(&address->v6.sin6_addr, 16),
                                   ntohs(address->v6.sin6_port));
    return false;
}

bool endpoint_is_any(const struct endpoint *endpoint)
{
    for (size_t i = 0; i < endpoint->address_size; i++) {
        if (endpoint->address[i] != 0)
            return false;
    }
    return true;
}
