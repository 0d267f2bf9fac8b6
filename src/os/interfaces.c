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

#include "address_text.h"
#include "files.h"
#include "ipv6_details.h"
#include "sockets.h"
#include "words.h"

enum { ROUTES_SIZE_MAX = 1024 * 1024, LISTED_ADDRESSES_MAX = 32 };

#define ROUTE_UP     0x1u   /* RTF_UP */
#define ROUTE_REJECT 0x200u /* RTF_REJECT */

/* clang-format off */
#define V4(a, b, c, d, length) {{{a, b, c, d}, 4, 0}, length}
#define V6(length, ...)        {{{__VA_ARGS__}, 16, 0}, length}
/* clang-format on */

/* From the memberlist specification, 9.4. IPv4-mapped addresses have already been converted to
 * IPv4. */
static const struct subnet private_networks[] = {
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
    V6(127, 0), /* :: and ::1 */
    V6(96, 0x00, 0x64, 0xff, 0x9b),
    V6(64, 0x01),
    V6(16, 0x20, 0x01),
    V6(16, 0x20, 0x02),
    V6(7, 0xfc),
    V6(10, 0xfe, 0x80),
};

static const struct subnet not_forwardable_networks[] = {
    V4(0, 0, 0, 0, 8),
    V4(127, 0, 0, 0, 8),
    V4(169, 254, 0, 0, 16),
    V4(192, 0, 0, 0, 24),
    V4(192, 0, 2, 0, 24),
    V4(198, 51, 100, 0, 24),
    V4(203, 0, 113, 0, 24),
    V4(240, 0, 0, 0, 4),
    V6(127, 0), /* :: and ::1 */
    V6(32, 0x20, 0x01, 0x0d, 0xb8),
    V6(28, 0x20, 0x01, 0x00, 0x10),
    V6(10, 0xfe, 0x80),
};

static const struct subnet link_local_networks[] = {
    V4(169, 254, 0, 0, 16),
    V6(10, 0xfe, 0x80),
};

static bool in_list(const struct endpoint *address, const struct subnet *networks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (subnet_contains(&networks[i], address))
            return true;
    }
    return false;
}

#define IN_LIST(address, list) in_list(address, list, sizeof(list) / sizeof *(list))

bool address_is_private(const struct endpoint *address)
{
    return IN_LIST(address, private_networks);
}

bool address_is_public(const struct endpoint *address)
{
    static const struct subnet global_unicast = V6(3, 0x20);
    return !address_is_private(address) || subnet_contains(&global_unicast, address);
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

/* The order in which Linux lists an interface's IPv6 addresses cannot be relied on, so their ages
 * decide. The kernel's timestamps are coarse, and addresses that are configured together tie. The
 * list is then taken to be newest first. Both entries must be in the same table. */
static bool is_older_sibling(const struct interface_address *a, const struct interface_address *b)
{
    if (a->address.address_size != 16 || b->address.address_size != 16 ||
        strcmp(a->interface, b->interface) != 0)
        return false;
    return a->created != b->created ? a->created < b->created : a > b;
}

enum age_preference { PREFER_OLDEST, PREFER_NEWEST };

static bool better(const struct interface_address *a, const struct interface_address *b,
                   enum age_preference age)
{
    if (is_container_bridge(a->interface) != is_container_bridge(b->interface))
        return is_container_bridge(b->interface);
    if (a->default_route != b->default_route)
        return a->default_route;
    if (a->address.address_size != b->address.address_size)
        return a->address.address_size == 4;
    if (a->is_transient != b->is_transient)
        return b->is_transient;
    if (a->prefix_length != b->prefix_length)
        return a->prefix_length < b->prefix_length;
    return age == PREFER_OLDEST ? is_older_sibling(a, b) : is_older_sibling(b, a);
}

static const struct interface_address *choose(const struct interface_table *table, bool private)
{
    const struct interface_address *best = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        bool fits = private ? address_is_private(&candidate->address) : candidate->default_route;
        if (candidate->up && fits && !IN_LIST(&candidate->address, not_forwardable_networks) &&
            (!best || better(candidate, best, PREFER_NEWEST)))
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

const struct interface_address *interface_table_find(const struct interface_table *table,
                                                     const struct endpoint *address)
{
    const struct interface_address *found = NULL;
    for (size_t i = 0; i < table->count && !(found && found->up); i++)
        if (endpoint_address_equal(&table->addresses[i].address, address))
            found = &table->addresses[i];
    return found;
}

bool interface_is_bridge(const struct interface_table *table, const struct endpoint *address)
{
    const struct interface_address *entry = interface_table_find(table, address);
    return entry && is_container_bridge(entry->interface);
}

static bool is_on(const struct interface_address *address, const char *interface)
{
    return strcmp(address->interface, interface) == 0 || strcmp(address->label, interface) == 0;
}

static bool comes_before(const struct interface_address *a, const struct interface_address *b)
{
    return a->is_transient != b->is_transient ? b->is_transient : is_older_sibling(b, a);
}

bool interface_first_address(const struct interface_table *table, const char *interface,
                             struct endpoint *address)
{
    const struct interface_address *first = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        if (is_on(candidate, interface) && !IN_LIST(&candidate->address, link_local_networks) &&
            (!first || comes_before(candidate, first)))
            first = candidate;
    }
    if (first)
        *address = first->address;
    return first != NULL;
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

/* --- subnets --- */

/* Other machines cannot use these, so a wide subnet such as 0.0.0.0/0 must not select them. */
static bool is_local_only(const struct endpoint *address)
{
    return endpoint_is_loopback(address) || IN_LIST(address, link_local_networks);
}

bool subnet_address_choose(const struct interface_table *table, const struct subnet *subnet,
                           const char *interface, struct endpoint *address)
{
    const struct interface_address *best = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *candidate = &table->addresses[i];
        if (!candidate->up || !subnet_contains(subnet, &candidate->address) ||
            (interface && !is_on(candidate, interface)) ||
            (is_local_only(&candidate->address) && !is_local_only(&subnet->address)))
            continue;
        bool is_named = endpoint_address_equal(&candidate->address, &subnet->address);
        if (!best || is_named || better(candidate, best, PREFER_OLDEST))
            best = candidate;
        if (is_named)
            break;
    }
    if (best)
        *address = best->address;
    return best != NULL;
}

/* Appends a list such as "10.0.0.5/24 on eth0, 172.17.0.1/16 on docker0 (down)". */
static void append_addresses(struct buffer *out, const struct interface_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *entry = &table->addresses[i];
        if (address_is_link_local(&entry->address) || count++ >= LISTED_ADDRESSES_MAX)
            continue;
        buffer_printf(out, "%s%s/%u on %s%s", count > 1 ? ", " : "", ADDRESS_TEXT(&entry->address),
                      entry->prefix_length, entry->label, entry->up ? "" : " (down)");
    }
    if (count == 0)
        buffer_append_text(out, "no addresses");
    if (count > LISTED_ADDRESSES_MAX)
        buffer_printf(out, " and %zu more", count - LISTED_ADDRESSES_MAX);
}

bool subnet_address_find(const struct subnet *subnet, const char *interface,
                         struct endpoint *address, struct buffer *error)
{
    struct interface_table table;
    uint16_t port = address->port;
    size_t start = error->size;
    if (!interface_table_read(&table, error))
        return buffer_introduce(error, start, "failed to get interface addresses: ");
    bool found = subnet_address_choose(&table, subnet, interface, address);
    address->port = port;
    if (!found) {
        buffer_printf(error, "this machine has no address in %s%s%s; it has ", SUBNET_TEXT(subnet),
                      interface ? " on " : "", interface ? interface : "");
        append_addresses(error, &table);
    }
    interface_table_fini(&table);
    return found;
}

/* --- routes --- */

/* Connecting a UDP socket makes the kernel look up the route, and sends nothing. */
bool route_source(const struct endpoint *destination, struct endpoint *source)
{
    union socket_address to;
    int family = destination->address_size == 4 ? AF_INET : AF_INET6;
    socklen_t size = socket_address_make(&to, family, destination);
    int descriptor = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0)
        return false;
    bool routed = connect(descriptor, &to.any, size) == 0;
    *source = bound_socket_endpoint(descriptor);
    source->port = 0;
    close(descriptor);
    return routed && !endpoint_is_any(source);
}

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
    union socket_address bits = {};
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
    union socket_address address = {};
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
                                  .nl_groups =
                                      RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR};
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
    *table = (struct interface_table){};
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
    ipv6_details_read(table);
    return table->addresses || buffer_refuse(error, "out of memory");
}

void interface_table_fini(struct interface_table *table)
{
    free(table->addresses);
    *table = (struct interface_table){};
}
