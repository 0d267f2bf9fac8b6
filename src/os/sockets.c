/* "Every address" is one IPv6 socket that also takes IPv4, as in Serf: two would need a port free
 * in both families. IPV6_V6ONLY is always set, since its default depends on the machine. */
#include "sockets.h"

#include <ctype.h>
#include <errno.h>
#include <linux/capability.h>
#include <netinet/tcp.h>
#include <stdio.h>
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

/* -1 with `step` and errno. */
static int open_bound(int type, const struct endpoint *address, int *family, const char **step)
{
    bool any = endpoint_is_any(address);
    struct endpoint wide = {.address_size = 16, .port = address->port};
    *family = any || address->address_size == 16 ? AF_INET6 : AF_INET;
    int descriptor = try_family(type, *family, any ? &wide : address, any, step);
    /* Without IPv6 the socket can't be made, or (when it is merely disabled) not bound. */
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
    const char *step;
    int descriptor = open_bound(type, address, family, &step);
    if (descriptor < 0)
        refuse(type, address, step, error);
    return descriptor;
}

/* --- only looking --- */

/* What was checked by this process, which would have it by the time of the next check. */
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

/* Whether this process may take ports for which others need a privilege. */
static bool may_take_any_port(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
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
        errno = is_privileged(address->port) && !may_take_any_port() ? EACCES
                : is_claimed(address)                                ? EADDRINUSE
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
    union socket_address address = {0};
    socklen_t size = sizeof address;
    struct endpoint endpoint = {0};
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

/* --- senders of datagrams --- */

/* Has the kernel keep what the network says of earlier datagrams: else a host that is away is not reported. */
static void keep_network_errors(int descriptor, int family)
{
    int on = 1;
    if (family == AF_INET6)
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on);
    else
        setsockopt(descriptor, IPPROTO_IP, IP_RECVERR, &on, sizeof on);
}

int datagram_sender_open(const struct endpoint *to, struct buffer *error)
{
    int family = to->address_size == 16 ? AF_INET6 : AF_INET;
    int descriptor = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        dial_error_text(error, "udp", to, "socket", errno);
        return -1;
    }
    keep_network_errors(descriptor, family);
    union socket_address address;
    socklen_t size = socket_address_make(&address, family, to);
    if (connect(descriptor, &address.any, size) == 0)
        return descriptor;
    dial_error_text(error, "udp", to, "connect", errno);
    close(descriptor);
    return -1;
}

int datagram_sender_send(int descriptor, struct span datagram)
{
    if (send(descriptor, datagram.data, datagram.size, MSG_NOSIGNAL) >= 0 || errno == EAGAIN ||
        errno == ENOBUFS || errno == EINTR)
        return 0;
    return errno;
}

int datagram_sender_error(int descriptor)
{
    int error = 0;
    socklen_t size = sizeof error;
    return getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

/* --- texts of errors and addresses ---
 *
 * The kernel's error texts differ from Go's in one thing only, the first letter's case. */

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

const char *system_error_text(int error_number)
{
    /* Aligned as what follows it in memory: mold protects the pages from its address on. */
    static _Thread_local _Alignas(16) char text[128];
    snprintf(text, sizeof text, "%s", strerror(error_number));
    if (!isupper((unsigned char)text[1]))
        text[0] = (char)tolower((unsigned char)text[0]);
    return text;
}

static void append_reason(struct buffer *error, const char *step, int error_number)
{
    if (error_number == ETIME)
        buffer_append_text(error, ": i/o timeout");
    else
        buffer_printf(error, ": %s: %s", step, system_error_text(error_number));
}

void listen_error_text(struct buffer *error, const char *network, const struct endpoint *address,
                       const char *step, int error_number)
{
    error->code = error_number == EADDRINUSE      ? ERROR_ADDRESS_IN_USE
                  : error_number == EADDRNOTAVAIL ? ERROR_ADDRESS_NOT_LOCAL
                                                  : ERROR_LISTEN_FAILED;
    buffer_printf(error, "listen %s %s", network, ENDPOINT_TEXT(address));
    append_reason(error, step, error_number);
}

void dial_error_text(struct buffer *error, const char *network, const struct endpoint *remote,
                     const char *step, int error_number)
{
    buffer_printf(error, "dial %s %s", network, ENDPOINT_TEXT(remote));
    append_reason(error, step, error_number);
}

void stream_error_text(struct buffer *error, const char *operation, const struct endpoint *local,
                       const struct endpoint *remote, int error_number)
{
    buffer_printf(error, "%s tcp %s->%s", operation, ENDPOINT_TEXT(local), ENDPOINT_TEXT(remote));
    append_reason(error, operation, error_number);
}
