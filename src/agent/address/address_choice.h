/* Decides which address a running agent should use when the machine's addresses change. It is a
 * pure function of the address table; address_watch.h supplies the table and acts on the result.
 *
 * The address that the agent started with is its *primary* one. Other members are known to reach
 * it, which is not true of any other, such as a VPN's. So the agent keeps it for as long as it
 * exists, and any address on another network is only a *fallback* until it returns. */
#ifndef AGENT_ADDRESS_CHOICE_H
#define AGENT_ADDRESS_CHOICE_H

#include "interfaces.h"

/* The addresses that the settings allow. If neither field is set, those are the private ones. */
struct address_scope {
    const char *interface; /* borrowed, or NULL */
    struct subnet subnet;
};

enum address_move {
    ADDRESS_STAYS,
    /* The primary address is back, or its interface has a successor, as with a new DHCP lease. A
     * successor replaces a fallback this way only if it is in the primary address's subnet. */
    ADDRESS_TO_PRIMARY,
    /* The current address is gone. That may be brief, so the caller should wait before it moves. */
    ADDRESS_TO_FALLBACK,
    /* The current address is on a container bridge, which startup takes only as a last resort. The
     * new one becomes the primary address. */
    ADDRESS_OFF_BRIDGE,
    /* The current address exists, but there is a successor in another subnet, or startup would now
     * choose another one. The caller should move only if other members cannot reach the current
     * one, and then make the new one the primary address. */
    ADDRESS_IF_UNREACHABLE,
};

/* Returns what to do, and sets `next` unless the address stays. It never chooses a container bridge
 * other than the primary address's. If no address is left, the network is probably down, and the
 * current one stays. */
enum address_move address_choose_next(const struct interface_table *table,
                                      const struct address_scope *scope,
                                      const struct interface_address *primary,
                                      const struct endpoint *current, struct endpoint *next);

#endif
