/* The machine's own addresses, and which of them to tell others (memberlist specification, 9.4). */
#ifndef OS_INTERFACES_H
#define OS_INTERFACES_H

#include <net/if.h>

#include "buffer.h"
#include "endpoint.h"

enum { INTERFACE_ADDRESSES_MAX = 1024 };

struct interface_address {
    char interface[IF_NAMESIZE];
    char label[IF_NAMESIZE]; /* eth0:1 where the address has been given one, else the interface */
    struct endpoint address; /* port 0 */
    uint8_t prefix_length;   /* of its network */
    bool up;
    bool default_route; /* the machine's default route leads through this interface */
};

struct interface_table {
    struct interface_address *addresses; /* owned */
    size_t count;
};

/* Reads the addresses of all interfaces, in the kernel's order. False with the system's reason in
 * `error`. */
bool interface_table_read(struct interface_table *table, struct buffer *error);
void interface_table_fini(struct interface_table *table);

bool interface_exists(const char *name);

/* The index of the interface that has this address of IPv6, without which the kernel binds no
 * link-local one. 0 when there is none. */
uint32_t interface_index_of(const struct endpoint *address);

/* In these two, `interface` may also be the label of an address. */

/* The first address of the interface that is not link-local; false when it has none. */
bool interface_first_address(const struct interface_table *table, const char *interface,
                             struct endpoint *address);
/* Whether any address (NULL) or this address is on the interface. */
bool interface_has_address(const struct interface_table *table, const char *interface,
                           const struct endpoint *address);

/* A descriptor that is readable when an address of the machine comes or goes. -1: there is none. */
int interface_changes_open(void);

/* The address that a member bound to every address tells others: of the private, forwardable
 * addresses of interfaces that are up, the interface of the default route first, IPv4 before IPv6,
 * the larger network first, and then the table's order. Bridges to containers and virtual machines
 * come last, since other machines don't reach them: the public address of the default route comes
 * before. False when there is none. */
bool private_address_choose(const struct interface_table *table, struct endpoint *address);

/* Whether this address is on such a bridge. */
bool interface_is_bridge(const struct interface_table *table, const struct endpoint *address);

/* Whether the address is in the list of RFC 6890, as Serf interprets it. */
bool address_is_private(const struct endpoint *address);

/* The interface of the default route with the lowest metric, from the text of /proc/net/route and
 * /proc/net/ipv6_route (IPv4's counts first). False when there is none. */
bool default_route_interface(struct span ipv4_routes, struct span ipv6_routes,
                             char interface[IF_NAMESIZE]);

#endif
