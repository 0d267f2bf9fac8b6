/* The address of an agent's RPC server, as written in `rpc_addr`, -rpc-addr and SERF_RPC_ADDR. The
 * agent and its clients share this parser, so they accept the same forms:
 *
 *     host:port      TCP. An IPv6 address, with or without brackets, may omit the port (7373).
 *     unix:PATH      A Unix socket.
 *     none           The agent has no RPC server.
 *
 * Errors about TCP addresses use Serf's wording (agent specification, 1.3). */
#ifndef RPC_RPC_ADDRESS_H
#define RPC_RPC_ADDRESS_H

#include "buffer.h"

enum {
    RPC_HOST_SIZE = 256,
    RPC_PATH_SIZE = 108, /* the size of sun_path, including the terminator */
};

#define RPC_ADDRESS_DEFAULT "127.0.0.1:7373"
#define RPC_ADDRESS_NONE    "none"
#define RPC_ADDRESS_UNIX    "unix:"

#define AGENT_RUNTIME_DIRECTORY "/run/cserf" /* serf.service has systemd create it */

enum rpc_address_kind { RPC_OVER_TCP, RPC_OVER_UNIX, RPC_NOWHERE };

struct rpc_address {
    enum rpc_address_kind kind;
    char host[RPC_HOST_SIZE]; /* a name or an IP address without brackets; "" if omitted */
    uint16_t port;
    char path[RPC_PATH_SIZE];
};

/* Parses an address such as "127.0.0.1:7373", "[::1]:7373", "localhost:7373", ":7373",
 * "unix:/run/serf.sock" or "none". On failure, returns false with a message such as "address foo:
 * missing port in address" in `error`. `kind` is set even then. */
bool rpc_address_parse(struct rpc_address *address, const char *text, struct buffer *error);

/* Returns where an agent listens while its disk has no space for the socket at `path`, or NULL. Only
 * the socket of `serf setup` has such a fallback, because it takes a directory in memory to which no
 * other user can write. */
const char *rpc_fallback_socket(const char *path);

#endif
