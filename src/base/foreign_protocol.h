/* Recognizes a protocol by its first bytes. This makes for a helpful error when a client connects
 * to the wrong port of an agent, or a command connects to a server that is not an agent. */
#ifndef BASE_FOREIGN_PROTOCOL_H
#define BASE_FOREIGN_PROTOCOL_H

#include "span.h"

enum foreign_protocol {
    FOREIGN_UNKNOWN,
    FOREIGN_HTTP, /* a request or a response */
    FOREIGN_TLS,
    FOREIGN_SSH,
    FOREIGN_RPC,    /* an RPC request or response */
    FOREIGN_GOSSIP, /* the push/pull that a member sends when it joins */
};

/* Identifies the protocol from the first bytes that either side of a connection sent. */
enum foreign_protocol foreign_protocol_of(struct span bytes);

/* Returns "HTTP", "TLS", "SSH", "Serf's RPC" or "gossip", and NULL for FOREIGN_UNKNOWN. */
const char *foreign_protocol_name(enum foreign_protocol protocol);

/* The response to an HTTP request on a port that does not serve HTTP. `line` explains the
 * mistake. */
#define FOREIGN_HTTP_ANSWER(line)                                                                  \
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"                      \
    "Connection: close\r\n\r\n" line "\n"

#endif
