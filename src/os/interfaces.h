/* Lists this machine's IP addresses, and chooses the one to advertise (memberlist specification,
 * 9.4). */
#ifndef OS_INTERFACES_H
#define OS_INTERFACES_H

#include <net/if.h>

#include "buffer.h"
#include "endpoint.h"
#include "subnet.h"

enum { INTERFACE_ADDRESSES_MAX = 1024 };

struct interface_address {
    char interface[IF_NAMESIZE];
    char label[IF_NAMESIZE]; /* an alias such as eth0:1, or else the interface's name */
    struct endpoint address; /* with port 0 */
    uint8_t prefix_length;   /* of its subnet */
    bool up;
    bool default_route; /* the default route uses this interface */
    bool is_transient;  /* IPv6: deprecated, as floating addresses are, temporary, or a duplicate */
    uint32_t created;   /* IPv6: in hundredths of a second since boot */
};

struct interface_table {
    struct interface_address *addresses; /* owned */
    size_t count;
};

/* Reads the addresses of all interfaces, in the kernel's order. On failure, returns false and
 * appends the reason to `error`. */
bool interface_table_read(struct interface_table *table, struct buffer *error);
void interface_table_fini(struct interface_table *table);

/* Returns the entry for an address, preferably on an interface that is up, or NULL. */
const struct interface_address *interface_table_find(const struct interface_table *table,
                                                     const struct endpoint *address);

bool interface_exists(const char *name);

/* Returns the index of the interface that has this IPv6 address, or 0 if there is none. The kernel
 * needs it to bind a link-local address. */
uint32_t interface_index_of(const struct endpoint *address);

/* In the next two functions, `interface` may also be an alias such as eth0:1. */

/* Finds the interface's first address that is not link-local, and if possible not transient. Among
 * IPv6 addresses, the newest is the first. Returns false if it has none. */
bool interface_first_address(const struct interface_table *table, const char *interface,
                             struct endpoint *address);
/* Returns whether the interface has this address, or any address if `address` is NULL. */
bool interface_has_address(const struct interface_table *table, const char *interface,
                           const struct endpoint *address);

/* Returns a netlink socket that becomes readable when an address or an interface changes, or -1. */
int interface_changes_open(void);

/* Chooses the address to advertise for a member that is bound to all addresses. The candidates are
 * the private, forwardable addresses of interfaces that are up. It prefers the interface of the
 * default route, then IPv4, then an address that is not transient, then the larger subnet, then the
 * newest of an interface's IPv6 addresses, then the table's order. Bridges to local containers and
 * virtual machines come last, because other machines cannot reach them; even a public address on the
 * default route is preferred to those. Returns false if there is no candidate. */
bool private_address_choose(const struct interface_table *table, struct endpoint *address);

/* Chooses among the addresses in `subnet` whose interface is up, and is `interface` unless that is
 * NULL. The address that the subnet was written with comes first, and the rest are in the order
 * above, except that the oldest of an interface's equal addresses wins in either family. Loopback and
 * link-local addresses match only their own subnets. Returns false if there is no match. */
bool subnet_address_choose(const struct interface_table *table, const struct subnet *subnet,
                           const char *interface, struct endpoint *address);
/* The same for this machine's current addresses, keeping the port of `address`. If there is no
 * match, `error` lists them. */
bool subnet_address_find(const struct subnet *subnet, const char *interface,
                         struct endpoint *address, struct buffer *error);

/* Returns whether the address belongs to a bridge to local containers or virtual machines. */
bool interface_is_bridge(const struct interface_table *table, const struct endpoint *address);

/* Returns whether the address is in one of the special-purpose ranges of RFC 6890, as Serf lists
 * them. */
bool address_is_private(const struct endpoint *address);

/* Returns whether the address may be reachable from the internet. Some addresses are both public
 * and private, because Serf's list includes 2001::/16 and 2002::/16, which providers assign. */
bool address_is_public(const struct endpoint *address);

/* Finds the local address from which packets to `destination` leave, without sending any. Returns
 * false if there is no route. */
bool route_source(const struct endpoint *destination, struct endpoint *source);

/* Finds the interface of the default route with the lowest metric, given the contents of
 * /proc/net/route and /proc/net/ipv6_route. IPv4 takes precedence. Returns false if there is no
 * default route. */
bool default_route_interface(struct span ipv4_routes, struct span ipv6_routes,
                             char interface[IF_NAMESIZE]);

#endif
