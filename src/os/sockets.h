/* Opens and binds the sockets behind listener.h and udp.h, and sets TCP options. */
#ifndef OS_SOCKETS_H
#define OS_SOCKETS_H

#include "socket_address.h"
#include "system_error.h"

/* Opens and binds a non-blocking socket of `type` (SOCK_STREAM or SOCK_DGRAM). An unset address,
 * 0.0.0.0 or :: binds all addresses of both families, or of IPv4 alone if the kernel has no IPv6.
 * Returns the descriptor and sets `*family`. On failure, returns -1 and appends an error such as
 * "listen udp 127.0.0.1:7946: bind: address already in use", with a code from error_code.h. */
int bound_socket_open(int type, const struct endpoint *address, int *family, struct buffer *error);

/* For -check-config: returns whether listening on the address would work, unless another process
 * has the port. The address must be local, the port must not need a privilege that we lack, and no
 * earlier check may have claimed it. It briefly binds the address with an ephemeral port. Fails
 * like bound_socket_open. */
bool bound_socket_check(const struct endpoint *address, struct buffer *error);

/* Returns the socket's local address and port. */
struct endpoint bound_socket_endpoint(int descriptor);

/* Disables Nagle's algorithm, so that small messages are sent at once, and enables keepalive.
 * Without keepalive, a side that only reads would never notice that its peer's machine is gone;
 * with it, that takes a few minutes. */
void tcp_set_options(int descriptor);

/* Keeps the segments of both directions within the minimum IPv6 MTU, because tunnels may drop larger
 * ones. Call it before connecting. */
void tcp_limit_segments(int descriptor);

#endif
