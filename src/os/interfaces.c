/* Interface addresses, and the choice of the one to advertise. The choice is a pure function of the
 * table, so it can be tested without the interfaces. Routes are read from /proc, because most
 * containers lack the `ip route` command that Serf runs. */
#include "interfaces.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "files.h"
#include "sockets.h"
#include "words.h"

enum { ROUTES_SIZE_MAX = 1024 * 1024 };

#define ROUTE_UP     0x1u   /* RTF_UP */
#define ROUTE_REJECT 0x200u /* RTF_REJECT */

struct network {
    uint8_t address[16];
    uint8_t address_size;
    uint8_t prefix_length;
};

#define V4(a, b, c, d, length)                                                                     \
    {                                                                                              \
        {a, b, c, d}, 4, length                                                                    \
    }

/* From the memberlist specification, 9.4. IPv4-mapped addresses have already been converted to
 * IPv4. */
static const struct network private_networks[] = {
    V4(0, 0, 0, 0, 8),
    V4(10, 0, 0, 0, 8),
    V4(100, 64, 0, 0, 10),
    V4(127, 0, 0, 0, 8),
    V4(169, 254, 0, 0, 16),
    V4(172, 16, 0, 0, 12),
    V4(192, 0, 0, 0, 24),
    V4(192, 0, 2, 0, 24),
    V4(192, 88, 99, 0, 24),
    V4(192, 168, 0, 0, 16),
    V4(198, 18, 0, 0, 15),
    V4(198, 51, 100, 0, 24),
    V4(203, 0, 113, 0, 24),
    V4(240, 0, 0, 0, 4),
    {{0}, 16, 127}, /* :: and ::1 */
    {{0x00, 0x64, 0xff, 0x9b}, 16, 96},
    {{0x01}, 16, 64},
    {{0x20, 0x01}, 16, 16},
    {{0x20, 0x02}, 16, 16},
    {{0xfc}, 16, 7},
    {{0xfe, 0x80}, 16, 10},
};

static const struct network not_forwardable_networks[] = {
    V4(0, 0, 0, 0, 8),
    V4(127, 0, 0, 0, 8),
    V4(169, 254, 0, 0, 16),
    V4(192, 0, 0, 0, 24),
    V4(192, 0, 2, 0, 24),
    V4(198, 51, 100, 0, 24),
    V4(203, 0, 113, 0, 24),
    V4(240, 0, 0, 0, 4),
    {{0}, 16, 127}, /* :: and ::1 */
    {{0x20, 0x01, 0x0d, 0xb8}, 16, 32},
    {{0x20, 0x01, 0x00, 0x10}, 16, 28},
    {{0xfe, 0x80}, 16, 10},
};

static const struct network link_local_networks[] = {
    V4(169, 254, 0, 0, 16),
    {{0xfe, 0x80}, 16, 10},
};

static bool in_network(const struct endpoint *address, const struct network *network)
{
    if (address->address_size != network->address_size)
        return false;
    unsigned whole = network->prefix_length / 8, rest = network->prefix_length % 8;
    if (memcmp(address->address, network->address, whole) != 0)
        return false;
    uint8_t mask = (uint8_t)(0xff00u >> rest);
    return rest == 0 || ((address->address[whole] ^ network->address[whole]) & mask) == 0;
}

static bool in_list(const struct endpoint *address, const struct network *networks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (in_network(address, &networks[i]))
            return true;
    }
    return false;
}

#define IN_LIST(address, list) in_list(address, list, sizeof(list) / sizeof *(list))

bool address_is_private(const struct endpoint *address)
{
    return IN_LIST(address, private_networks);
}

/* --- choosing an address --- */

/* Recognizes bridges to local containers and virtual machines by name. Docker names the bridge of a
 * user-defined network "br-" followed by 12 hexadecimal digits. */
static bool is_container_bridge(const char *name)
{
    static const char *const prefixes[] = {"docker", "podman", "cni",    "virbr",
                                           "lxcbr",  "lxdbr",  "incusbr"};
    if (strncmp(name, "br-", 3) == 0)
        return strlen(name) == 15 && strspn(name + 3, "0123456789abcdef") == 12;
    size_t i = 0, count = sizeof prefixes / sizeof *prefixes;
    while (i < count && strncmp(name, prefixes[i], strlen(prefixes[i])) != 0)
        i++;
    return i < count;
}

static bool better(const struct interface_address *a, const struct interface_address *b)
{
    if (is_container_bridge(a->interface) != is_container_bridge(b->interface))
        return is_container_bridge(b->interface);
    if (a->default_route != b->default_route)
        return a->default_route;
    if (a->address.address_size != b->address.address_size)
        return a->address.address_size == 4;
    return a->prefix_length < b->prefix_length;
}

static const struct interface_address *choose(const struct interface_table *table, bool private)
{
    const struct interface_address *best = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        bool fits = private ? address_is_private(&candidate->address) : candidate->default_route;
        if (candidate->up && fits && !IN_LIST(&candidate->address, not_forwardable_networks) &&
            (!best || better(candidate, best)))
            best = candidate;
    }
    return best;
}

bool private_address_choose(const struct interface_table *table, struct endpoint *address)
{
    const struct interface_address *best = choose(table, true), *routed = choose(table, false);
    if (best && routed && is_container_bridge(best->interface))
        best = routed;
    if (best)
        *address = best->address;
    return best != NULL;
}

bool interface_is_bridge(const struct interface_table *table, const struct endpoint *address)
{
    for (size_t i = 0; i < table->count; i++)
        if (endpoint_address_equal(&table->addresses[i].address, address) &&
            is_container_bridge(table->addresses[i].interface))
            return true;
    return false;
}

static bool is_on(const struct interface_address *address, const char *interface)
{
    return strcmp(address->interface, interface) == 0 || strcmp(address->label, interface) == 0;
}

bool interface_first_address(const struct interface_table *table, const char *interface,
                             struct endpoint *address)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        if (is_on(candidate, interface) && !IN_LIST(&candidate->address, link_local_networks)) {
            *address = candidate->address;
            return true;
        }
    }
    return false;
}

bool interface_has_address(const struct interface_table *table, const char *interface,
                           const struct endpoint *address)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        if (is_on(candidate, interface) &&
            (!address || endpoint_address_equal(&candidate->address, address)))
            return true;
    }
    return false;
}

bool interface_exists(const char *name)
{
    return if_nametoindex(name) != 0;
}

/* --- routes --- */

enum { ROUTE_FIELDS = 11 };

/* Splits the next line into fields; missing ones are empty. Returns false at the end of the
 * text. */
static bool next_route(struct span *text, struct span fields[ROUTE_FIELDS])
{
    struct span line;
    if (!take_line(text, &line))
        return false;
    for (size_t i = 0; i < ROUTE_FIELDS; i++)
        fields[i] = take_word(&line);
    return true;
}

static uint32_t number_of(struct span field, int base)
{
    char text[16];
    snprintf(text, sizeof text, "%.*s", SPAN_PRINT(field));
    return (uint32_t)strtoul(text, NULL, base);
}

static bool all_zeros(struct span field)
{
    return field.size > 0 && span_trim(field, "0").size == 0;
}

struct best_route {
    char *interface;
    bool found;
    uint32_t metric;
};

static void consider(struct best_route *best, struct span name, uint32_t metric, uint32_t flags)
{
    if (!(flags & ROUTE_UP) || flags & ROUTE_REJECT || (best->found && metric >= best->metric))
        return;
    best->found = true;
    best->metric = metric;
    snprintf(best->interface, IF_NAMESIZE, "%.*s", SPAN_PRINT(name));
}

bool default_route_interface(struct span ipv4_routes, struct span ipv6_routes,
                             char interface[IF_NAMESIZE])
{
    struct best_route best = {.interface = interface};
    struct span fields[ROUTE_FIELDS];
    /* Columns: Iface Destination Gateway Flags RefCnt Use Metric Mask. The metric is decimal. */
    while (next_route(&ipv4_routes, fields))
        if (all_zeros(fields[1]) && all_zeros(fields[7]))
            consider(&best, fields[0], number_of(fields[6], 10), number_of(fields[3], 16));
    /* Columns: destination length source length gateway metric refcnt use flags interface. */
    while (!best.found && next_route(&ipv6_routes, fields))
        if (all_zeros(fields[0]) && all_zeros(fields[1]) && fields[9].size > 0)
            consider(&best, fields[9], number_of(fields[5], 16), number_of(fields[8], 16));
    return best.found;
}

static bool read_default_interface(char interface[IF_NAMESIZE])
{
    BUFFER(ipv4, ROUTES_SIZE_MAX);
    BUFFER(ipv6, ROUTES_SIZE_MAX);
    file_read("/proc/net/route", &ipv4, IGNORED_ERROR);
    file_read("/proc/net/ipv6_route", &ipv6, IGNORED_ERROR);
    return default_route_interface(buffer_span(&ipv4), buffer_span(&ipv6), interface);
}

/* --- the table --- */

static uint8_t mask_length(const struct sockaddr *mask, uint8_t address_size)
{
    union socket_address bits = {0};
    if (!mask)
        return (uint8_t)(address_size * 8);
    memcpy(&bits, mask, address_size == 4 ? sizeof bits.v4 : sizeof bits.v6);
    const uint8_t *bytes =
        address_size == 4 ? (const uint8_t *)&bits.v4.sin_addr : bits.v6.sin6_addr.s6_addr;
    unsigned length = 0;
    for (unsigned i = 0; i < address_size; i++)
        length += (unsigned)__builtin_popcount(bytes[i]);
    return (uint8_t)length;
}

static bool read_entry(struct interface_address *entry, const struct ifaddrs *from)
{
    union socket_address address = {0};
    if (!from->ifa_addr ||
        (from->ifa_addr->sa_family != AF_INET && from->ifa_addr->sa_family != AF_INET6))
        return false;
    memcpy(&address, from->ifa_addr,
           from->ifa_addr->sa_family == AF_INET ? sizeof address.v4 : sizeof address.v6);
    *entry = (struct interface_address){.up = (from->ifa_flags & IFF_UP) != 0};
    if (!socket_address_read(&entry->address, &address))
        return false;
    entry->address.port = 0;
    entry->prefix_length = mask_length(from->ifa_netmask, entry->address.address_size);
    snprintf(entry->label, sizeof entry->label, "%s", from->ifa_name);
    snprintf(entry->interface, sizeof entry->interface, "%.*s", (int)strcspn(from->ifa_name, ":"),
             from->ifa_name);
    return true;
}

uint32_t interface_index_of(const struct endpoint *address)
{
    struct ifaddrs *list = NULL;
    uint32_t index = 0;
    if (getifaddrs(&list) != 0)
        return 0;
    for (struct ifaddrs *entry = list; entry && index == 0; entry = entry->ifa_next) {
        struct interface_address candidate;
        if (read_entry(&candidate, entry) && endpoint_address_equal(&candidate.address, address))
            index = if_nametoindex(candidate.interface);
    }
    freeifaddrs(list);
    return index;
}

int interface_changes_open(void)
{
    struct sockaddr_nl changes = {.nl_family = AF_NETLINK,
                                  .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR};
    int descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    if (descriptor < 0 || bind(descriptor, (struct sockaddr *)&changes, sizeof changes) == 0)
        return descriptor;
    close(descriptor);
    return -1;
}

bool interface_table_read(struct interface_table *table, struct buffer *error)
{
    struct ifaddrs *list = NULL;
    char default_interface[IF_NAMESIZE] = "";
    *table = (struct interface_table){0};
    if (getifaddrs(&list) != 0)
        return buffer_refuse(error, "%s", system_error_text(errno));
    size_t count = 0;
    for (struct ifaddrs *entry = list; entry && count < INTERFACE_ADDRESSES_MAX;
         entry = entry->ifa_next)
        count++;
    table->addresses = calloc(count + 1, sizeof *table->addresses);
    bool found = table->addresses && read_default_interface(default_interface);
    for (struct ifaddrs *entry = list; table->addresses && entry && table->count < count;
         entry = entry->ifa_next) {
        struct interface_address *address = &table->addresses[table->count];
        if (read_entry(address, entry)) {
            address->default_route = found && strcmp(address->interface, default_interface) == 0;
            table->count++;
        }
    }
    freeifaddrs(list);
    return table->addresses || buffer_refuse(error, "out of memory");
}

void interface_table_fini(struct interface_table *table)
{
    free(table->addresses);
    *table = (struct interface_table){0};
}
