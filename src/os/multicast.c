/* Multicast sockets.
 *
 * The well-known port is shared with other mDNS responders on this machine, and anyone can send to
 * it. Only datagrams addressed to the group are accepted there, so a host beyond the link cannot
 * trigger responses.
 *
 * Groups are joined and queries are sent on each interface explicitly, because the routing table
 * could pick any one interface for a multicast address.
 *
 * Each membership has a socket of its own. A single socket can join on only 20 interfaces
 * (igmp_max_memberships), and interfaces that have disappeared still count. The listening socket
 * receives the traffic of all memberships regardless. */
#include "multicast.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <unistd.h>

enum { FAMILIES = 2, V4 = 0, V6 = 1 };

static const int domains[FAMILIES] = {AF_INET, AF_INET6};

struct multicast_socket {
    struct multicast *owner;
    int family; /* V4 or V6 */
    int descriptor;
    bool queries; /* it is the query socket, on an ephemeral port */
    struct loop_watch watch;
};

/* The groups joined on one interface. */
struct membership {
    unsigned interface;        /* the interface index */
    int descriptors[FAMILIES]; /* closing one leaves the group; -1 if not joined */
};

struct multicast {
    struct multicast_config config;
    char interface[IF_NAMESIZE]; /* empty for all interfaces */
    struct multicast_socket listeners[FAMILIES], queries[FAMILIES];
    struct membership memberships[MULTICAST_INTERFACES_MAX];
    size_t membership_count;
    bool active; /* a callback is running */
    bool freed;  /* multicast_free was called during it */
};

static const struct endpoint groups[FAMILIES] = {
    {.address = {224, 0, 0, 251}, .address_size = 4, .port = MULTICAST_PORT},
    {.address = {0xff, 2, [15] = 0xfb}, .address_size = 16, .port = MULTICAST_PORT},
};

static void group_address(union socket_address *address, int family, unsigned interface)
{
    socket_address_make(address, domains[family], &groups[family]);
    if (family == V6)
        address->v6.sin6_scope_id = interface;
}

/* --- opening --- */

static bool set(int descriptor, int level, int option, int value)
{
    return setsockopt(descriptor, level, option, &value, sizeof value) == 0;
}

/* RFC 6762, section 11, asks for a hop limit of 255. Routers never forward these groups anyway. */
static bool prepare(int descriptor, int family)
{
    if (family == V4)
        return set(descriptor, IPPROTO_IP, IP_PKTINFO, 1) &&
               set(descriptor, IPPROTO_IP, IP_MULTICAST_TTL, 255) &&
               set(descriptor, IPPROTO_IP, IP_TTL, 255);
    return set(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, 1) &&
           set(descriptor, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1) &&
           set(descriptor, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255) &&
           set(descriptor, IPPROTO_IPV6, IPV6_UNICAST_HOPS, 255);
}

static int open_socket(int family, uint16_t port)
{
    const struct endpoint any = {.address_size = groups[family].address_size, .port = port};
    union socket_address address;
    socklen_t size = socket_address_make(&address, domains[family], &any);
    int descriptor = socket(domains[family], SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0 || (prepare(descriptor, family) &&
                           (port == 0 || set(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)) &&
                           bind(descriptor, &address.any, size) == 0))
        return descriptor;
    int reason = errno;
    close(descriptor);
    errno = reason;
    return -1;
}

static void on_ready(void *context);

static bool socket_init(struct multicast *multicast, struct multicast_socket *sock, int family,
                        bool queries)
{
    *sock = (struct multicast_socket){.owner = multicast, .family = family, .queries = queries};
    sock->descriptor = open_socket(family, queries ? 0 : MULTICAST_PORT);
    return sock->descriptor >= 0 &&
           loop_watch_init(&sock->watch, multicast->config.loop, sock->descriptor, on_ready,
                           sock) &&
           loop_watch_set(&sock->watch, LOOP_READ);
}

static void socket_fini(struct multicast_socket *sock)
{
    loop_watch_fini(&sock->watch);
    if (sock->owner && sock->descriptor >= 0)
        close(sock->descriptor);
    *sock = (struct multicast_socket){.descriptor = -1};
}

/* --- interfaces --- */

static bool join_group(int descriptor, int family, unsigned interface)
{
    if (family == V4) {
        struct ip_mreqn request = {.imr_ifindex = (int)interface};
        memcpy(&request.imr_multiaddr, groups[V4].address, 4);
        return setsockopt(descriptor, IPPROTO_IP, IP_ADD_MEMBERSHIP, &request, sizeof request) == 0;
    }
    struct ipv6_mreq request = {.ipv6mr_interface = interface};
    memcpy(&request.ipv6mr_multiaddr, groups[V6].address, 16);
    return setsockopt(descriptor, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &request, sizeof request) == 0;
}

/* Returns the socket that holds the new membership, or -1. */
static int join(const struct multicast *multicast, int family, unsigned interface)
{
    if (multicast->listeners[family].descriptor < 0)
        return -1;
    int descriptor = socket(domains[family], SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0 || join_group(descriptor, family, interface))
        return descriptor;
    close(descriptor);
    return -1;
}

static void leave(const struct membership *memberships, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (int family = 0; family < FAMILIES; family++)
            if (memberships[i].descriptors[family] >= 0)
                close(memberships[i].descriptors[family]);
}

static bool is_wanted(const struct multicast *multicast, const struct ifaddrs *entry)
{
    if (multicast->interface[0])
        return strcmp(multicast->interface, entry->ifa_name) == 0;
    return (entry->ifa_flags & IFF_UP) && (entry->ifa_flags & IFF_MULTICAST) &&
           !(entry->ifa_flags & IFF_POINTOPOINT);
}

static bool is_joined(const struct multicast *multicast, unsigned interface)
{
    for (size_t i = 0; i < multicast->membership_count; i++)
        if (multicast->memberships[i].interface == interface)
            return true;
    return false;
}

/* Takes over the old socket of a membership that could not be renewed, for example because
 * descriptors have run out. Returns -1 if there is none. */
static int keep(struct membership *before, size_t count, int family, unsigned interface)
{
    for (size_t i = 0; i < count; i++)
        if (before[i].interface == interface) {
            int descriptor = before[i].descriptors[family];
            before[i].descriptors[family] = -1;
            return descriptor;
        }
    return -1;
}

static void add_interface(struct multicast *multicast, unsigned interface,
                          struct membership *before, size_t count_before)
{
    if (multicast->membership_count == MULTICAST_INTERFACES_MAX || is_joined(multicast, interface))
        return;
    struct membership membership = {
        interface, {join(multicast, V4, interface), join(multicast, V6, interface)}};
    for (int family = 0; family < FAMILIES; family++)
        if (membership.descriptors[family] < 0)
            membership.descriptors[family] = keep(before, count_before, family, interface);
    if (membership.descriptors[V4] >= 0 || membership.descriptors[V6] >= 0)
        multicast->memberships[multicast->membership_count++] = membership;
}

/* New memberships are created before the old ones are closed, so an interface that stays joined
 * sends no IGMP or MLD report. */
size_t multicast_refresh(struct multicast *multicast)
{
    struct ifaddrs *entries = NULL;
    struct membership before[MULTICAST_INTERFACES_MAX];
    size_t count_before = multicast->membership_count;
    if (getifaddrs(&entries) != 0)
        return count_before;
    memcpy(before, multicast->memberships, sizeof before);
    multicast->membership_count = 0;
    for (const struct ifaddrs *entry = entries; entry; entry = entry->ifa_next) {
        unsigned index = is_wanted(multicast, entry) ? if_nametoindex(entry->ifa_name) : 0;
        if (index != 0)
            add_interface(multicast, index, before, count_before);
    }
    freeifaddrs(entries);
    leave(before, count_before);
    return multicast->membership_count;
}

/* --- lifecycle --- */

static void destroy(struct multicast *multicast)
{
    leave(multicast->memberships, multicast->membership_count);
    for (int family = 0; family < FAMILIES; family++) {
        socket_fini(&multicast->listeners[family]);
        socket_fini(&multicast->queries[family]);
    }
    free(multicast);
}

void multicast_free(struct multicast *multicast)
{
    if (!multicast)
        return;
    if (multicast->active)
        multicast->freed = true;
    else
        destroy(multicast);
}

/* Succeeds if at least one family works, since the kernel may lack either. */
static bool open_families(struct multicast *multicast, struct buffer *error)
{
    bool any = false;
    int reason = EAFNOSUPPORT;
    for (int family = 0; family < FAMILIES; family++) {
        multicast->listeners[family].descriptor = multicast->queries[family].descriptor = -1;
        if (family == V4 ? !multicast->config.ipv4 : !multicast->config.ipv6)
            continue;
        if (socket_init(multicast, &multicast->listeners[family], family, false) &&
            socket_init(multicast, &multicast->queries[family], family, true)) {
            any = true;
            continue;
        }
        reason = errno;
        socket_fini(&multicast->listeners[family]);
        socket_fini(&multicast->queries[family]);
    }
    return any || buffer_refuse(error, "listen udp :%d: bind: %s", MULTICAST_PORT,
                                system_error_text(reason));
}

struct multicast *multicast_new(const struct multicast_config *config, struct buffer *error)
{
    struct multicast *multicast = allocate_or_refuse(sizeof *multicast, error);
    if (!multicast)
        return NULL;
    multicast->config = *config;
    if (config->interface)
        memcpy(multicast->interface, config->interface,
               strnlen(config->interface, sizeof multicast->interface - 1));
    bool good = open_families(multicast, error);
    if (good && multicast_refresh(multicast) == 0 && config->interface)
        good = buffer_refuse(error, "the interface '%s' does not support multicast",
                             config->interface);
    if (!good) {
        destroy(multicast);
        return NULL;
    }
    return multicast;
}

/* --- receiving --- */

/* Whether a datagram was addressed to the group, and the interface on which it arrived. */
struct arrival {
    bool to_group;
    unsigned interface;
};

static struct arrival read_arrival(struct msghdr *header)
{
    struct arrival arrival = {};
    for (struct cmsghdr *part = CMSG_FIRSTHDR(header); part; part = CMSG_NXTHDR(header, part)) {
        if (part->cmsg_level == IPPROTO_IP && part->cmsg_type == IP_PKTINFO) {
            struct in_pktinfo info;
            memcpy(&info, CMSG_DATA(part), sizeof info);
            arrival.interface = (unsigned)info.ipi_ifindex;
            arrival.to_group = memcmp(&info.ipi_addr, groups[V4].address, 4) == 0;
        } else if (part->cmsg_level == IPPROTO_IPV6 && part->cmsg_type == IPV6_PKTINFO) {
            struct in6_pktinfo info;
            memcpy(&info, CMSG_DATA(part), sizeof info);
            arrival.interface = info.ipi6_ifindex;
            arrival.to_group = memcmp(&info.ipi6_addr, groups[V6].address, 16) == 0;
        }
    }
    return arrival;
}

/* Returns false once the socket is drained. */
static bool receive_one(struct multicast_socket *sock)
{
    struct multicast *multicast = sock->owner;
    uint8_t bytes[MULTICAST_DATAGRAM_SIZE_MAX];
    union {
        char bytes[256];
        struct cmsghdr aligned;
    } control;
    struct multicast_peer from = {};
    struct iovec part = {bytes, sizeof bytes};
    struct msghdr header = {.msg_name = &from.address,
                            .msg_namelen = sizeof from.address,
                            .msg_iov = &part,
                            .msg_iovlen = 1,
                            .msg_control = control.bytes,
                            .msg_controllen = sizeof control.bytes};
    ssize_t size = recvmsg(sock->descriptor, &header, MSG_DONTWAIT);
    if (size < 0)
        return errno == EINTR;
    struct arrival arrival = read_arrival(&header);
    from.interface = arrival.interface;
    if ((header.msg_flags & MSG_TRUNC) ||
        (!sock->queries && !(arrival.to_group && is_joined(multicast, arrival.interface))))
        return true;
    multicast->config.callbacks.received(multicast->config.callbacks.context, &from,
                                         span_make(bytes, (size_t)size), sock->queries);
    return true;
}

static void on_ready(void *context)
{
    struct multicast_socket *sock = context;
    struct multicast *multicast = sock->owner;
    multicast->active = true;
    for (int i = 0; i < MULTICAST_TURN_DATAGRAMS && !multicast->freed; i++)
        if (!receive_one(sock))
            break;
    multicast->active = false;
    if (multicast->freed)
        destroy(multicast);
}

/* --- sending --- */

/* Send errors are ignored, since any datagram can be lost anyway. */
static void send_on(int descriptor, int family, unsigned interface, union socket_address *to,
                    struct span datagram)
{
    const struct in_pktinfo v4 = {.ipi_ifindex = (int)interface};
    const struct in6_pktinfo v6 = {.ipi6_ifindex = interface};
    size_t info_size = family == V4 ? sizeof v4 : sizeof v6;
    union {
        char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
        struct cmsghdr aligned;
    } control = {.aligned = {.cmsg_len = CMSG_LEN(info_size),
                             .cmsg_level = family == V4 ? IPPROTO_IP : IPPROTO_IPV6,
                             .cmsg_type = family == V4 ? IP_PKTINFO : IPV6_PKTINFO}};
    memcpy(CMSG_DATA(&control.aligned), family == V4 ? (const void *)&v4 : &v6, info_size);
    struct iovec part = {(void *)(uintptr_t)datagram.data, datagram.size};
    const struct msghdr header = {.msg_name = to,
                                  .msg_namelen = family == V4 ? sizeof to->v4 : sizeof to->v6,
                                  .msg_iov = &part,
                                  .msg_iovlen = 1,
                                  .msg_control = control.bytes,
                                  .msg_controllen = CMSG_SPACE(info_size)};
    sendmsg(descriptor, &header, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void multicast_send_query(struct multicast *multicast, struct span datagram)
{
    for (int family = 0; family < FAMILIES; family++) {
        int descriptor = multicast->queries[family].descriptor;
        for (size_t i = 0; descriptor >= 0 && i < multicast->membership_count; i++) {
            union socket_address group;
            unsigned interface = multicast->memberships[i].interface;
            group_address(&group, family, interface);
            send_on(descriptor, family, interface, &group, datagram);
        }
    }
}

void multicast_send_response(struct multicast *multicast, const struct multicast_peer *to,
                             bool group, struct span datagram)
{
    int family = to->address.any.sa_family == AF_INET ? V4 : V6;
    union socket_address address = to->address;
    if (multicast->listeners[family].descriptor < 0)
        return;
    if (group)
        group_address(&address, family, to->interface);
    send_on(multicast->listeners[family].descriptor, family, to->interface, &address, datagram);
}
