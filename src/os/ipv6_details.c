/* Dumps the IPv6 addresses over netlink, because /proc/net/if_inet6 does not have their ages. */
#include "ipv6_details.h"

#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { DATAGRAM_SIZE_MAX = 32 * 1024 }; /* the most that the kernel sends at once in a dump */

/* Copies a struct from the start of `bytes`, which need not be aligned. */
static bool copy_start(void *out, size_t size, struct span bytes)
{
    if (bytes.size < size)
        return false;
    memcpy(out, bytes.data, size);
    return true;
}

static bool read_attribute(struct span attributes, uint16_t type, void *out, size_t size)
{
    struct rtattr header;
    while (copy_start(&header, sizeof header, attributes) && header.rta_len >= sizeof header) {
        if (header.rta_type == type)
            return header.rta_len >= sizeof header + size &&
                   copy_start(out, size, span_from(attributes, sizeof header));
        attributes = span_from(attributes, RTA_ALIGN(header.rta_len));
    }
    return false;
}

static void read_address(struct interface_table *table, struct span body)
{
    struct ifaddrmsg header;
    struct ifa_cacheinfo times = {};
    struct endpoint address = {.address_size = 16};
    char interface[IF_NAMESIZE];
    /* A kernel without IPv6 answers with the addresses of the other families. */
    if (!copy_start(&header, sizeof header, body) || header.ifa_family != AF_INET6 ||
        !if_indextoname(header.ifa_index, interface))
        return;
    struct span attributes = span_from(body, sizeof header);
    /* On a point-to-point link, IFA_ADDRESS is the peer's. */
    if (!read_attribute(attributes, IFA_LOCAL, address.address, sizeof address.address) &&
        !read_attribute(attributes, IFA_ADDRESS, address.address, sizeof address.address))
        return;
    read_attribute(attributes, IFA_CACHEINFO, &times, sizeof times);
    for (size_t i = 0; i < table->count; i++) {
        struct interface_address *entry = &table->addresses[i];
        if (!endpoint_address_equal(&entry->address, &address) ||
            strcmp(entry->interface, interface) != 0)
            continue;
        entry->created = times.cstamp;
        entry->is_transient =
            (header.ifa_flags & (IFA_F_DEPRECATED | IFA_F_TEMPORARY | IFA_F_DADFAILED)) != 0;
    }
}

/* Returns whether the dump continues. The kernel queues each part before the previous call returns,
 * so this never has to wait. */
static bool read_datagram(struct interface_table *table, int descriptor)
{
    uint8_t bytes[DATAGRAM_SIZE_MAX];
    struct nlmsghdr header;
    ssize_t size = recv(descriptor, bytes, sizeof bytes, MSG_DONTWAIT);
    if (size <= 0)
        return false;
    struct span rest = span_make(bytes, (size_t)size);
    while (copy_start(&header, sizeof header, rest)) {
        if (header.nlmsg_type != RTM_NEWADDR || header.nlmsg_len < sizeof header ||
            header.nlmsg_len > rest.size)
            return false;
        read_address(table, span_from(span_make(rest.data, header.nlmsg_len), sizeof header));
        rest = span_from(rest, NLMSG_ALIGN(header.nlmsg_len));
    }
    return true;
}

void ipv6_details_read(struct interface_table *table)
{
    const struct {
        struct nlmsghdr header;
        struct ifaddrmsg body;
    } request = {.header = {.nlmsg_len = sizeof request,
                            .nlmsg_type = RTM_GETADDR,
                            .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 .body = {.ifa_family = AF_INET6}};
    int descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (descriptor < 0)
        return;
    bool continues = send(descriptor, &request, sizeof request, 0) > 0;
    while (continues)
        continues = read_datagram(table, descriptor);
    close(descriptor);
}
