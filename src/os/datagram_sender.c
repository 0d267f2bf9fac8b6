/* A send-only UDP socket. It is connected, so that the kernel reports ICMP errors for it. */
#include "datagram_sender.h"

#include "socket_address.h"
#include "system_error.h"

#include <errno.h>
#include <unistd.h>

/* Asks for all ICMP errors. By default, the kernel does not report an unreachable host. */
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
