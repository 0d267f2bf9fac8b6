/* Binds sockets. As in Serf, the wildcard address is one dual-stack IPv6 socket, because two
 * sockets would need a port that is free in both families. IPV6_V6ONLY is always set explicitly,
 * because its default is a sysctl. */
#include "sockets.h"

#include <assert.h>
#include <errno.h>
#include <linux/capability.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "address_text.h"
#include "interfaces.h"
#include "files.h"

enum { CLAIMS_MAX = 8 };

static int open_socket(int type, int family, bool both)
{
    int descriptor = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int only_v6 = !both;
    if (descriptor >= 0 && family == AF_INET6 &&
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &only_v6, sizeof only_v6) != 0) {
        close(descriptor);
        return -1;
    }
    return descriptor;
}

static bool bind_socket(int descriptor, int type, int family, const struct endpoint *endpoint)
{
    int on = 1;
    if (type == SOCK_STREAM)
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    union socket_address address;
    socklen_t size = socket_address_make(&address, family, endpoint);
    if (address_is_link_local(endpoint))
        address.v6.sin6_scope_id = interface_index_of(endpoint);
    return bind(descriptor, &address.any, size) == 0;
}

static int try_family(int type, int family, const struct endpoint *endpoint, bool both,
                      const char **step)
{
    *step = "socket";
    int descriptor = open_socket(type, family, both);
    if (descriptor < 0)
        return -1;
    *step = "bind";
    if (bind_socket(descriptor, type, family, endpoint))
        return descriptor;
    int reason = errno;
    close(descriptor);
    errno = reason;
    return -1;
}

/* On failure, returns -1, sets errno, and points `*step` to the name of the failed call. */
static int open_bound(int type, const struct endpoint *address, int *family, const char **step)
{
    bool any = endpoint_is_any(address);
    struct endpoint wide = {.address_size = 16, .port = address->port};
    *family = any || address->address_size == 16 ? AF_INET6 : AF_INET;
    int descriptor = try_family(type, *family, any ? &wide : address, any, step);
    /* Fall back to IPv4. Without IPv6 support socket fails, and with IPv6 merely disabled bind
     * does. */
    if (descriptor < 0 && any && errno != EADDRINUSE && errno != EACCES) {
        struct endpoint narrow = {.address_size = 4, .port = address->port};
        *family = AF_INET;
        descriptor = try_family(type, *family, &narrow, false, step);
    }
    return descriptor;
}

static void refuse(int type, const struct endpoint *address, const char *step, struct buffer *error)
{
    listen_error_text(error, type == SOCK_STREAM ? "tcp" : "udp", address, step, errno);
}

int bound_socket_open(int type, const struct endpoint *address, int *family, struct buffer *error)
{
    assert(type == SOCK_STREAM || type == SOCK_DGRAM);
    const char *step;
    int descriptor = open_bound(type, address, family, &step);
    if (descriptor < 0)
        refuse(type, address, step, error);
    return descriptor;
}

/* --- checking without listening --- */

/* The addresses that have been checked. A real start would hold them by the time it binds the next
 * one, so two settings with the same address are a conflict. */
static struct endpoint claims[CLAIMS_MAX];
static size_t claim_count;

static bool is_claimed(const struct endpoint *address)
{
    for (size_t i = 0; i < claim_count; i++)
        if (address->port != 0 && claims[i].port == address->port &&
            (endpoint_is_any(address) || endpoint_is_any(&claims[i]) ||
             endpoint_equal(address, &claims[i])))
            return true;
    if (claim_count < CLAIMS_MAX)
        claims[claim_count++] = *address;
    return false;
}

/* Returns whether we have CAP_NET_BIND_SERVICE, or cannot tell. */
static bool may_bind_privileged_ports(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};
    return syscall(SYS_capget, &header, sets) != 0 ||
           (sets[0].effective & 1u << CAP_NET_BIND_SERVICE) != 0;
}

static bool is_privileged(uint16_t port)
{
    BUFFER(text, 32);
    bool read = file_read("/proc/sys/net/ipv4/ip_unprivileged_port_start", &text, IGNORED_ERROR);
    unsigned long first = read ? strtoul(buffer_text(&text), NULL, 10) : 1024;
    return port != 0 && port < first;
}

bool bound_socket_check(const struct endpoint *address, struct buffer *error)
{
    struct endpoint any_port = *address;
    const char *step = "bind";
    int family;
    any_port.port = 0;
    int descriptor = open_bound(SOCK_STREAM, &any_port, &family, &step);
    if (descriptor >= 0) {
        close(descriptor);
        errno = is_privileged(address->port) && !may_bind_privileged_ports() ? EACCES
                : is_claimed(address)                                        ? EADDRINUSE
                                                                             : 0;
        step = "bind";
        if (errno == 0)
            return true;
    }
    refuse(SOCK_STREAM, address, step, error);
    return false;
}

struct endpoint bound_socket_endpoint(int descriptor)
{
    union socket_address address = {};
    socklen_t size = sizeof address;
    struct endpoint endpoint = {};
    if (getsockname(descriptor, &address.any, &size) == 0)
        socket_address_read(&endpoint, &address);
    return endpoint;
}

enum { KEEPALIVE_SECONDS = 15 }; /* as in Serf */

void tcp_set_options(int descriptor)
{
    int on = 1, seconds = KEEPALIVE_SECONDS;
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
}

void tcp_limit_segments(int descriptor)
{
    const int size = 1220; /* 1280, less the headers of IPv6 and TCP */
    setsockopt(descriptor, IPPROTO_TCP, TCP_MAXSEG, &size, sizeof size);
}
