/* The rules for changing the address, in their order of precedence (see address_choice.h). */
#include "address_choice.h"

#include <stdlib.h>

static bool choose_as_at_startup(const struct interface_table *table,
                                 const struct address_scope *scope, struct endpoint *address)
{
    if (subnet_is_set(&scope->subnet))
        return subnet_address_choose(table, &scope->subnet, scope->interface, address);
    return scope->interface ? interface_first_address(table, scope->interface, address)
                            : private_address_choose(table, address);
}

/* Returns the address's entry if its interface is up, and otherwise NULL. */
static const struct interface_address *find_usable(const struct interface_table *table,
                                                   const struct endpoint *address)
{
    const struct interface_address *entry = interface_table_find(table, address);
    return entry && entry->up ? entry : NULL;
}

/* IPv4 and IPv6 are separate networks, even on one interface. */
static bool is_same_network(const struct interface_address *a, const struct interface_address *b)
{
    return strcmp(a->interface, b->interface) == 0 &&
           a->address.address_size == b->address.address_size;
}

static bool choose_successor(const struct interface_table *table, const struct address_scope *scope,
                             const struct interface_address *primary, struct endpoint *address)
{
    struct interface_table network = {calloc(table->count + 1, sizeof *table->addresses), 0};
    for (size_t i = 0; network.addresses && i < table->count; i++)
        if (table->addresses[i].up && is_same_network(&table->addresses[i], primary))
            network.addresses[network.count++] = table->addresses[i];
    bool found = network.count > 0 && choose_as_at_startup(&network, scope, address);
    interface_table_fini(&network);
    return found;
}

enum address_move address_choose_next(const struct interface_table *table,
                                      const struct address_scope *scope,
                                      const struct interface_address *primary,
                                      const struct endpoint *current, struct endpoint *next)
{
    const struct interface_address *in_use = find_usable(table, current);
    struct endpoint best;
    bool has_other = choose_as_at_startup(table, scope, &best) &&
                     !endpoint_address_equal(&best, current) &&
                     (scope->interface || !interface_is_bridge(table, &best));
    if (has_other && !scope->interface && interface_is_bridge(table, current)) {
        *next = best;
        return ADDRESS_OFF_BRIDGE;
    }
    *next = primary->address;
    if (find_usable(table, next) && !endpoint_address_equal(next, current))
        return ADDRESS_TO_PRIMARY;
    if (!(in_use && (endpoint_address_equal(next, current) || is_same_network(in_use, primary))) &&
        choose_successor(table, scope, primary, next)) {
        const struct subnet known = {primary->address, primary->prefix_length};
        return !in_use || subnet_contains(&known, next) ? ADDRESS_TO_PRIMARY
                                                        : ADDRESS_IF_UNREACHABLE;
    }
    if (!has_other)
        return ADDRESS_STAYS;
    *next = best;
    return in_use ? ADDRESS_IF_UNREACHABLE : ADDRESS_TO_FALLBACK;
}
