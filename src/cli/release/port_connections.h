/* Finds out whether an application is still serving anyone, from the kernel's table of TCP sockets.
 *
 * The shipped proxy opens a connection for each request, so an open one is a request in flight. The
 * table lacks connections that NAT forwards into another network namespace. */
#ifndef CLI_PORT_CONNECTIONS_H
#define CLI_PORT_CONNECTIONS_H

#include <stdint.h>

/* Returns whether the local `port` has a connection, at any address, that the server has not closed.
 * A table that cannot be read counts as empty. */
bool port_has_connections(uint16_t port);

#endif
