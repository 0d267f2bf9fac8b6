/* The choice of a member's address (see member_address.h). */
#include "member_address.h"

#include "address_text.h"
#include "system_command.h"

#include <stdio.h>
#include <stdlib.h>

/* --- the default --- */

static bool is_candidate(const struct interface_table *table, const struct interface_address *entry)
{
    static const struct subnet link_local = {{{169, 254}, 4, 0}, 16};
    return entry->up && !endpoint_is_loopback(&entry->address) &&
           !address_is_link_local(&entry->address) &&
           !subnet_contains(&link_local, &entry->address) &&
           !interface_is_bridge(table, &entry->address);
}

/* Serf's list of private ranges also has some that providers assign, and some that it would not choose. */
static bool is_private(struct interface_address entry)
{
    return !address_is_public(&entry.address) &&
           private_address_choose(&(struct interface_table){&entry, 1}, &(struct endpoint){});
}

static bool is_on_private_network(const struct interface_table *table,
                                  const struct interface_address *entry)
{
    if (!is_candidate(table, entry) || strcmp(entry->interface, "lo") == 0)
        return false;
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *other = &table->addresses[i];
        if (strcmp(other->interface, entry->interface) == 0 &&
            other->address.address_size == entry->address.address_size && !is_private(*other) &&
            is_candidate(table, other))
            return false;
    }
    return true;
}

typedef bool address_filter(const struct interface_table *table,
                            const struct interface_address *entry);

static bool choose_private(const struct interface_table *table, address_filter *fits,
                           struct endpoint *address)
{
    SCOPED(interface_table_fini)
    struct interface_table fitting = {calloc(table->count + 1, sizeof *table->addresses), 0};
    for (size_t i = 0; fitting.addresses && i < table->count; i++)
        if (fits(table, &table->addresses[i]))
            fitting.addresses[fitting.count++] = table->addresses[i];
    return private_address_choose(&fitting, address);
}

static bool is_better(const struct interface_address *a, const struct interface_address *b)
{
    if (a->default_route != b->default_route)
        return a->default_route;
    if (a->address.address_size != b->address.address_size)
        return a->address.address_size == 4;
    return b->is_transient && !a->is_transient;
}

static bool choose_public(const struct interface_table *table, struct endpoint *address)
{
    const struct interface_address *best = NULL;
    for (size_t i = 0; i < table->count; i++)
        if (is_candidate(table, &table->addresses[i]) &&
            (!best || is_better(&table->addresses[i], best)))
            best = &table->addresses[i];
    if (best)
        *address = best->address;
    return best != NULL;
}

bool member_address_default(const struct interface_table *table, struct endpoint *address)
{
    return choose_private(table, is_on_private_network, address) ||
           choose_private(table, is_candidate, address) || choose_public(table, address) ||
           private_address_choose(table, address);
}

/* --- the setting --- */

bool member_address_read(const char *bind, struct endpoint *address, struct buffer *error)
{
    struct subnet subnet;
    address->port = GOSSIP_PORT;
    if (subnet_is_meant(span_text(bind)))
        return subnet_read(span_text(bind), &subnet, &address->port, error) &&
               subnet_address_find(&subnet, NULL, address, error);
    return (address_numeric(span_text(bind), GOSSIP_PORT, address) && address->address_size > 0) ||
           buffer_refuse(
               error,
               "invalid -bind \"%s\": expected an IP address, or a subnet such as 10.0.0.0/24",
               bind);
}

/* Setup writes a machine's address with a prefix length, and users an address or a whole subnet. Their
 * choice stays, because it may be a VPN that is down at the moment. */
static bool is_outdated_choice(const struct interface_table *table, const char *stored)
{
    struct subnet subnet;
    if (!subnet_is_meant(span_text(stored)) ||
        !subnet_read(span_text(stored), &subnet, &(uint16_t){}, IGNORED_ERROR))
        return false;
    const char *ours = FORMATTED("%s/%u", ADDRESS_TEXT(&subnet.address), subnet.prefix_length);
    bool names_machine = subnet.prefix_length + 1 >= 8 * subnet.address.address_size ||
                         strcmp(ours, SUBNET_TEXT(&subnet)) != 0;
    return strcmp(stored, ours) == 0 && names_machine &&
           !subnet_address_choose(table, &subnet, NULL, &(struct endpoint){});
}

static bool choose_for_seed(const struct interface_table *table, const struct endpoint *seed,
                            struct endpoint *address)
{
    if (!seed)
        return member_address_default(table, address);
    *address = *seed;
    return interface_table_find(table, seed) || route_source(seed, address);
}

static void offer_alternatives(const struct interface_table *table,
                               const struct interface_address *chosen)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct interface_address *other = &table->addresses[i];
        if (other != chosen && is_candidate(table, other) && !other->is_transient)
            printf("To use %s instead, repeat this command with -bind=%s\n", other->interface,
                   ADDRESS_TEXT(&other->address));
    }
}

bool member_address_choose(const char *given, const struct endpoint *seed, json_t *settings,
                           struct buffer *error)
{
    SCOPED(interface_table_fini) struct interface_table table = {};
    struct endpoint address = {};
    const char *stored = json_string_value(json_object_get(settings, "bind"));
    if (!interface_table_read(&table, error))
        return false;
    if (!given && stored && !is_outdated_choice(&table, stored))
        return true;
    if (given && !member_address_read(given, &address, error))
        return false;
    if (!given && !choose_for_seed(&table, seed, &address))
        return buffer_refuse(
            error, "found no address that other machines could reach; choose one with -bind");
    const struct interface_address *chosen = interface_table_find(&table, &address);
    if (!chosen)
        return buffer_refuse(error, "invalid -bind: %s is not an address of this machine",
                             ADDRESS_TEXT(&address));
    printf("Using the address %s on %s\n", ADDRESS_TEXT(&address), chosen->interface);
    if (!given && !seed)
        offer_alternatives(&table, chosen);
    const char *with_prefix = FORMATTED("%s/%u", ADDRESS_TEXT(&address), chosen->prefix_length);
    json_object_set_new(settings, "bind", json_string(given ? given : with_prefix));
    return true;
}

bool member_address_is_local(const struct endpoint *address)
{
    SCOPED(interface_table_fini) struct interface_table table = {};
    return interface_table_read(&table, IGNORED_ERROR) && interface_table_find(&table, address);
}
