/* Connects to an RPC server over TCP or a Unix socket.
 *
 * Sockets are non-blocking and every wait goes through poll, because a blocking connect cannot be
 * given a deadline. */
#include "rpc_dial.h"

#include "resolver.h"
#include "rpc_address.h"
#include "sockets.h"
#include "unix_socket.h"

#include <errno.h>
#include <net/if.h>
#include <poll.h>
#include <unistd.h>

enum {
    DIAL_ADDRESSES_MAX = 8, /* addresses tried for one host name */
    DIAL_RETRY_MS = 20,     /* pause while the backlog of a Unix socket is full */
};

uint64_t rpc_step_deadline(uint64_t timeout, uint64_t deadline)
{
    uint64_t end = loop_now() + timeout;
    return end < deadline ? end : deadline;
}

int rpc_wait_for(int descriptor, short events, uint64_t deadline)
{
    for (;;) {
        struct pollfd entry = {descriptor, events, 0};
        int count = poll(&entry, 1, loop_milliseconds_until(deadline));
        if (count > 0)
            return 0;
        if (count < 0 && errno != EINTR)
            return errno;
        if (deadline != RPC_WAIT && loop_now() >= deadline)
            return ETIME;
    }
}

/* Connects to one endpoint. On failure, returns -1 and sets `code`; the message names `shown`. */
static int dial_endpoint(const struct endpoint *endpoint, const struct endpoint *shown,
                         uint32_t interface, uint64_t deadline, enum rpc_open_error *code,
                         struct buffer *error)
{
    union socket_address address;
    int family = endpoint->address_size == 16 ? AF_INET6 : AF_INET;
    socklen_t size = socket_address_make(&address, family, endpoint);
    if (family == AF_INET6)
        address.v6.sin6_scope_id = interface;
    int descriptor = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        dial_error_text(error, "tcp", shown, "socket", errno);
        *code = RPC_OPEN_SYSTEM;
        return -1;
    }
    int failure = connect(descriptor, &address.any, size) == 0 ? 0 : errno;
    if (failure == EINPROGRESS)
        failure = rpc_wait_for(descriptor, POLLOUT, deadline);
    socklen_t length = sizeof failure;
    if (failure == 0)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &failure, &length);
    if (failure == 0) {
        tcp_set_options(descriptor);
        return descriptor;
    }
    dial_error_text(error, "tcp", shown, "connect", failure);
    *code = failure == ECONNREFUSED ? RPC_OPEN_CONNECTION_REFUSED : RPC_OPEN_CONNECT_FAILED;
    close(descriptor);
    return -1;
}

/* Returns the interface index for the zone of "fe80::1%eth0", or 0 if there is no zone. */
static uint32_t interface_in(const char *host)
{
    const char *zone = strchr(host, '%');
    return zone ? if_nametoindex(zone + 1) : 0;
}

/* Tries the endpoints of `host` in order. Each gets an equal share of the remaining time, because
 * one of them may drop packets. If all fail, the failure of the first is reported, as in Go. */
static int dial_in_order(const char *host, const struct endpoint *endpoints, size_t count,
                         uint64_t deadline, enum rpc_open_error *code, struct buffer *error)
{
    enum rpc_open_error ignored;
    size_t start = error->size;
    int descriptor = -1;
    for (size_t i = 0; descriptor < 0 && i < count; i++) {
        const struct endpoint port_only = {.port = endpoints[i].port};
        uint64_t now = loop_now(), left = deadline > now ? deadline - now : 0;
        descriptor = dial_endpoint(&endpoints[i], *host ? &endpoints[i] : &port_only,
                                   interface_in(host), now + left / (count - i),
                                   i == 0 ? code : &ignored, i == 0 ? error : IGNORED_ERROR);
    }
    if (descriptor >= 0) {
        buffer_truncate(error, start);
        *code = RPC_OPEN_OK;
    }
    return descriptor;
}

/* An address without a host (":7373") means this machine. */
static size_t loopback_endpoints(uint16_t port, struct endpoint *endpoints)
{
    endpoint_from_text(&endpoints[0], "127.0.0.1", port);
    endpoint_from_text(&endpoints[1], "::1", port);
    return 2;
}

static int dial_tcp(const struct rpc_address *address, uint64_t deadline,
                    struct rpc_open_failure *failure, struct buffer *error)
{
    struct endpoint endpoints[DIAL_ADDRESSES_MAX];
    size_t start = error->size;
    size_t count = address->host[0] == '\0' ? loopback_endpoints(address->port, endpoints)
                                            : resolve_now(address->host, address->port, endpoints,
                                                          DIAL_ADDRESSES_MAX, error);
    if (count == 0) {
        failure->code = RPC_OPEN_LOOKUP_FAILED;
        buffer_introduce(error, start, "dial tcp: ");
        return -1;
    }
    failure->local = endpoint_is_loopback(&endpoints[0]);
    return dial_in_order(address->host, endpoints, count,
                         rpc_step_deadline(RPC_CONNECT_TIMEOUT_NS, deadline), &failure->code,
                         error);
}

/* Fails like unix_socket_connect, and with the errno of `path` if nothing is at the fallback. */
static int connect_with_fallback(const char *path)
{
    const char *fallback = rpc_fallback_socket(path);
    int descriptor = unix_socket_connect(path, SOCK_STREAM);
    int reason = errno;
    if (descriptor >= 0 || !fallback || (reason != ENOENT && reason != ECONNREFUSED))
        return descriptor;
    descriptor = unix_socket_connect(fallback, SOCK_STREAM);
    if (descriptor < 0 && errno == ENOENT)
        errno = reason;
    return descriptor;
}

/* If the agent is slow to accept, its backlog fills up and connect fails with EAGAIN. No event
 * signals that the backlog has space again, so the connect is retried at an interval. */
static int dial_unix(const char *path, uint64_t deadline, struct rpc_open_failure *failure,
                     struct buffer *error)
{
    uint64_t end = rpc_step_deadline(RPC_CONNECT_TIMEOUT_NS, deadline);
    int descriptor;
    failure->local = true;
    while ((descriptor = connect_with_fallback(path)) < 0 && errno == EAGAIN && loop_now() < end)
        poll(NULL, 0, DIAL_RETRY_MS);
    if (descriptor >= 0)
        return descriptor;
    int reason = errno;
    bool absent = reason == ENOENT || reason == ECONNREFUSED;
    failure->code = absent ? RPC_OPEN_NO_SOCKET : RPC_OPEN_CONNECT_FAILED;
    buffer_printf(error, "dial unix %s: connect: %s%s", path, system_error_text(reason),
                  absent ? "; no agent listens there" : "");
    return -1;
}

static bool may_recover(enum rpc_open_error code)
{
    return code == RPC_OPEN_LOOKUP_FAILED || code == RPC_OPEN_CONNECTION_REFUSED ||
           code == RPC_OPEN_NO_SOCKET || code == RPC_OPEN_CONNECT_FAILED;
}

int rpc_dial(const char *text, uint64_t deadline, struct rpc_open_failure *failure,
             struct buffer *error)
{
    struct rpc_address address;
    size_t start = error->size;
    *failure = (struct rpc_open_failure){.code = RPC_OPEN_OK};
    if (!rpc_address_parse(&address, text, error)) {
        failure->code =
            error->code == ERROR_MISSING_PORT ? RPC_OPEN_MISSING_PORT : RPC_OPEN_BAD_ADDRESS;
        buffer_introduce(error, start, "dial %s: ", address.kind == RPC_OVER_UNIX ? "unix" : "tcp");
        return -1;
    }
    if (address.kind == RPC_NOWHERE) {
        failure->code = RPC_OPEN_BAD_ADDRESS;
        buffer_append_text(
            error, "'none' is not an address: an agent with rpc_addr=none accepts no commands");
        return -1;
    }
    int descriptor = address.kind == RPC_OVER_UNIX
                         ? dial_unix(address.path, deadline, failure, error)
                         : dial_tcp(&address, deadline, failure, error);
    failure->may_recover = may_recover(failure->code);
    return descriptor;
}
