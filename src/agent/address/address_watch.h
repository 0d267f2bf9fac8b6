/* Follows the machine's addresses, for example to a new DHCP lease. It is used for an address that
 * the agent chose itself: automatically, from an interface or from a subnet. address_choice.h has
 * the rules. */
#ifndef AGENT_ADDRESS_WATCH_H
#define AGENT_ADDRESS_WATCH_H

#include "address_choice.h"
#include "config.h"
#include "log.h"
#include "loop.h"
#include "node.h"

/* All pointers are borrowed. */
struct address_watch_config {
    struct loop *loop;
    struct agent_log *log;
    struct node *node;
    const struct agent_config *settings; /* for the seed nodes */
    struct address_scope scope;
    bool rebinds;    /* the address is the one that the node is bound to */
    bool advertises; /* it is the advertised one; at least one of the two is set */
};

struct address_watch {
    struct address_watch_config config;
    struct interface_address primary;
    uint64_t lost_at; /* since when only a fallback is left, on the loop_now clock; or 0 */
    bool has_moved;   /* at any time since the start */
    bool is_reached;  /* at the last update, a member had answered at the current address */
    bool was_alone;   /* at a notification since the last update */
    bool is_pending;  /* `update` is armed */
    struct loop_watch netlink;
    struct loop_timer update;
};

/* If netlink is unavailable, the address just never changes. */
void address_watch_start(struct address_watch *watch, const struct address_watch_config *config);

/* The next two functions accept a zeroed watch. */

/* Call it after a member event, which may show that the address is unreachable. */
void address_watch_on_members_changed(struct address_watch *watch);
void address_watch_stop(struct address_watch *watch);

#endif
