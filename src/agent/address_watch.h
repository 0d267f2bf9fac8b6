/* Changes the advertised address when the machine loses it, for example with a new DHCP lease. It
 * is used only if the agent chose the address itself. */
#ifndef AGENT_ADDRESS_WATCH_H
#define AGENT_ADDRESS_WATCH_H

#include "interfaces.h"
#include "log.h"
#include "loop.h"
#include "node.h"

struct address_watch {
    struct agent_log *log;
    struct node *node;
    const char *interface;
    struct loop_watch netlink;
    struct loop_timer debounce;
};

/* Starts watching the machine's addresses. `interface` restricts the choice to one interface, or is
 * NULL. All pointers are borrowed. If netlink is unavailable, the address just never changes. */
void address_watch_start(struct address_watch *watch, struct loop *loop, struct agent_log *log,
                         struct node *node, const char *interface);
/* Accepts a zeroed watch. */
void address_watch_stop(struct address_watch *watch);

/* Returns the address to advertise, given the machine's current addresses.
 *
 * That is `advertised` for as long as it is on an interface that is up. The cluster is known to
 * reach it, which is not true of a new address such as a VPN's. The exception is a container
 * bridge, which startup takes only as a last resort. A replacement is chosen as at startup, but is
 * never such a bridge. If there is none, the network is probably down, and `advertised` stays. */
struct endpoint address_to_advertise(const struct interface_table *table, const char *interface,
                                     const struct endpoint *advertised);

#endif
