/* Opens the connection to an agent's RPC server, blocking until a deadline.
 *
 * A failure is reported twice: as a message in the wording of Go's net.Dial, which users of Serf
 * know, and as a code, so that callers never have to interpret that message. Deadlines are on the
 * clock of loop_now, in nanoseconds. */
#ifndef RPC_RPC_DIAL_H
#define RPC_RPC_DIAL_H

#include "buffer.h"
#include "time_units.h"

#define RPC_CONNECT_TIMEOUT_NS (10 * NANOSECONDS_PER_S)
#define RPC_WAIT               UINT64_MAX /* a deadline or timeout that never expires */

enum rpc_open_error {
    RPC_OPEN_OK,
    RPC_OPEN_BAD_ADDRESS,        /* the address is malformed, or "none" */
    RPC_OPEN_MISSING_PORT,       /* the address is a host without a port */
    RPC_OPEN_LOOKUP_FAILED,      /* the host name did not resolve */
    RPC_OPEN_CONNECTION_REFUSED, /* nothing listens on the TCP port */
    RPC_OPEN_NO_SOCKET,          /* the Unix socket is missing, or nothing listens on it */
    RPC_OPEN_CONNECT_FAILED,     /* connect failed for another reason, or timed out */
    RPC_OPEN_SYSTEM,             /* this process has no socket or memory for the attempt */
    /* The rest happen after connecting, in rpc_client_open_until. */
    RPC_OPEN_TIMED_OUT, /* the peer did not answer in time */
    RPC_OPEN_CLOSED,    /* the peer closed the connection, or does not speak RPC */
    RPC_OPEN_REJECTED,  /* the agent refused the handshake or the token */
};

struct rpc_open_failure {
    enum rpc_open_error code;
    bool local; /* the address is a loopback address or a Unix socket */
    /* A later attempt may succeed. This includes failed lookups, because a container has no DNS
     * name before it runs. It also includes a connection that is closed without any data, which is
     * what a port forwarder (docker-proxy, ssh -L) does while its agent is not listening yet, but
     * also what an agent's gossip port does. */
    bool may_recover;
};

/* Connects to the address `text` (see rpc_address.h) within RPC_CONNECT_TIMEOUT_NS, and by
 * `deadline` at the latest. Returns a non-blocking socket that the caller owns. On failure, returns
 * -1 and appends the reason to `error`. `failure` is filled in either way. */
int rpc_dial(const char *text, uint64_t deadline, struct rpc_open_failure *failure,
             struct buffer *error);

/* Waits until one of the poll `events` occurs on the descriptor. Returns 0 or an errno value, which
 * is ETIME if the deadline passed. */
int rpc_wait_for(int descriptor, short events, uint64_t deadline);

/* Returns the deadline of a step that may take `timeout` but must end by `deadline`. */
uint64_t rpc_step_deadline(uint64_t timeout, uint64_t deadline);

#endif
