/* Asks the kernel for the route to each seed node, which sends no packets. Merely having a second
 * address, such as a container bridge or an unused VPN, is no reason for a warning. */
#include "address_check.h"

#include "address_text.h"
#include "interfaces.h"
#include "time_units.h"

#include <stdio.h>

#define REPEAT_DELAY_NS NANOSECONDS_PER_S

enum { WARNING_SIZE_MAX = 8192, NAMED_SEEDS_MAX = 3 };

static const char manual[] = "see \"Choose the address\" in docs/joining.md";

/* --- a loopback address with remote seed nodes --- */

/* Returns the setting that gives the agent a loopback address, or NULL. */
static const char *loopback_setting(const struct agent_addresses *addresses)
{
    if (endpoint_is_loopback(&addresses->bind))
        return addresses->chose_interface ? "interface" : "bind";
    return endpoint_is_loopback(&addresses->advertise) ? "advertise" : NULL;
}

static void remove_local_seeds(struct seed_addresses *seeds, const struct interface_table *table)
{
    size_t kept = 0;
    for (size_t i = 0; i < seeds->count; i++)
        if (!interface_table_find(table, &seeds->items[i]))
            seeds->items[kept++] = seeds->items[i];
    seeds->count = kept;
}

static struct address_doubt doubt_loopback(const struct agent_addresses *addresses,
                                           const struct interface_table *table,
                                           struct seed_addresses *seeds)
{
    remove_local_seeds(seeds, table);
    if (seeds->count == 0)
        return (struct address_doubt){};
    return (struct address_doubt){
        .kind = ADDRESS_DOUBT_LOOPBACK,
        .address = endpoint_is_loopback(&addresses->bind) ? addresses->bind : addresses->advertise,
        .seed = seeds->items[0],
        .setting = loopback_setting(addresses)};
}

static void describe_loopback(struct buffer *out, const struct address_check *check,
                              const struct seed_addresses *seeds)
{
    const struct address_doubt *doubt = &check->doubt;
    buffer_printf(out,
                  "Warning: %s selects the loopback address %s, but seed nodes are on other "
                  "machines (",
                  doubt->setting, ADDRESS_TEXT(&doubt->address));
    for (size_t i = 0; i < seeds->count && i < NAMED_SEEDS_MAX; i++)
        buffer_printf(out, "%s%s", i > 0 ? ", " : "", ADDRESS_TEXT(&seeds->items[i]));
    buffer_printf(out, "%s), which cannot reach it; change or remove that setting (%s)",
                  seeds->count > NAMED_SEEDS_MAX ? ", ..." : "", manual);
    agent_config_append_origin(out, check->config.settings, doubt->setting, NULL);
}

/* --- a chosen address on another network than the seed nodes --- */

static bool is_in_subnet_of(const struct interface_address *entry, const struct endpoint *address)
{
    return subnet_contains(&(struct subnet){entry->address, entry->prefix_length}, address);
}

/* Returns the subnet from which the advertised address was chosen among all interfaces, or NULL. */
static const struct subnet *chosen_from(const struct address_check_config *config)
{
    const struct agent_addresses *addresses = config->addresses;
    const struct subnet *subnet = addresses->advertise.address_size > 0
                                      ? &addresses->advertise_subnet
                                      : &addresses->bind_subnet;
    return subnet_is_set(subnet) && !config->settings->interface ? subnet : NULL;
}

/* Suggests the subnet, which is the same on every machine. An address that has none, as on some
 * VPNs, is suggested as it is, and so is one whose subnet would not rule out the current one. */
static void suggest_bind(struct address_doubt *doubt, const struct interface_table *table,
                         uint16_t port)
{
    const struct interface_address *entry = interface_table_find(table, &doubt->source);
    struct endpoint bind = doubt->source;
    bind.port = port;
    if (!entry || entry->prefix_length == bind.address_size * 8 ||
        is_in_subnet_of(entry, &doubt->address)) {
        snprintf(doubt->bind, sizeof doubt->bind, "%s",
                 port == DEFAULT_BIND_PORT ? ADDRESS_TEXT(&bind) : ENDPOINT_TEXT(&bind));
        return;
    }
    const struct subnet subnet = {entry->address, entry->prefix_length};
    if (port == DEFAULT_BIND_PORT)
        subnet_text(&subnet, doubt->bind);
    else
        snprintf(doubt->bind, sizeof doubt->bind, "%s:%u", SUBNET_TEXT(&subnet), port);
}

/* Containers behind a local bridge reach every address of the machine. A `subnet` in the settings
 * rules out the addresses beyond it on purpose. Within it, a carrier's prefix may cover a VPN's. */
static bool is_other_network(const struct interface_table *table, const struct subnet *subnet,
                             const struct endpoint *advertised, const struct endpoint *source)
{
    const struct interface_address *own = interface_table_find(table, advertised);
    const struct interface_address *other = interface_table_find(table, source);
    if (!own || interface_is_bridge(table, source) || (subnet && !subnet_contains(subnet, source)))
        return false;
    if (!subnet || !other)
        return !is_in_subnet_of(own, source);
    return strcmp(own->interface, other->interface) != 0 &&
           !(is_in_subnet_of(own, source) && is_in_subnet_of(other, advertised));
}

static bool has_family_of(const struct seed_addresses *seeds, const struct endpoint *address)
{
    for (size_t i = 0; i < seeds->count; i++)
        if (seeds->items[i].address_size == address->address_size)
            return true;
    return false;
}

/* Seed nodes often have both IPv4 and IPv6 addresses, so the other family counts only if it is the
 * only one. A remote seed node makes a better example than this machine's own entry in the list. */
static struct address_doubt doubt_network(const struct address_check_config *config,
                                          const struct interface_table *table,
                                          const struct seed_addresses *seeds)
{
    struct address_doubt doubt = {.address = node_advertised(config->node)};
    bool skips_other_family = has_family_of(seeds, &doubt.address);
    for (size_t i = 0; i < seeds->count; i++) {
        const struct endpoint *seed = &seeds->items[i];
        struct endpoint source;
        if ((skips_other_family && seed->address_size != doubt.address.address_size) ||
            !route_source(seed, &source) ||
            !is_other_network(table, chosen_from(config), &doubt.address, &source))
            continue;
        doubt.kind = ADDRESS_DOUBT_OTHER_NETWORK;
        doubt.seed = *seed;
        doubt.source = source;
        suggest_bind(&doubt, table, config->addresses->bind.port);
        if (!interface_table_find(table, seed))
            break;
    }
    return doubt;
}

static void describe_network(struct buffer *out, const struct address_doubt *doubt)
{
    buffer_printf(out,
                  "Warning: this agent advertises %s, but its route to the seed node %s leaves "
                  "from %s; if other members cannot reach %s, set bind to %s (%s)",
                  ADDRESS_TEXT(&doubt->address), ADDRESS_TEXT(&doubt->seed),
                  ADDRESS_TEXT(&doubt->source), ADDRESS_TEXT(&doubt->address), doubt->bind, manual);
}

/* --- running the check --- */

static void warn_once(struct address_check *check, const struct seed_addresses *seeds)
{
    const struct address_doubt *doubt = &check->doubt;
    BUFFER(line, WARNING_SIZE_MAX);
    if (doubt->kind == ADDRESS_DOUBT_NONE ||
        endpoint_address_equal(&doubt->address, &check->warned_about))
        return;
    check->warned_about = doubt->address;
    if (doubt->kind == ADDRESS_DOUBT_LOOPBACK)
        describe_loopback(&line, check, seeds);
    else
        describe_network(&line, doubt);
    config_notice_to_log(check->config.log, buffer_text(&line));
}

static void run_check(void *context)
{
    struct address_check *check = context;
    const struct address_check_config *config = &check->config;
    struct seed_addresses seeds = check->looked_up;
    struct interface_table table;
    check->is_idle = true;
    seed_addresses_collect(&seeds, config->settings, node_serf(config->node));
    if (seeds.count == 0 || !interface_table_read(&table, IGNORED_ERROR))
        return;
    check->doubt = loopback_setting(config->addresses)
                       ? doubt_loopback(config->addresses, &table, &seeds)
                       : doubt_network(config, &table, &seeds);
    interface_table_fini(&table);
    warn_once(check, &seeds);
}

/* With a single address, there is no other that a route could leave from. */
static bool has_several_addresses(void)
{
    struct interface_table table;
    size_t count = 0;
    interface_table_read(&table, IGNORED_ERROR);
    for (size_t i = 0; i < table.count; i++) {
        const struct endpoint *address = &table.addresses[i].address;
        count += !endpoint_is_loopback(address) && !address_is_link_local(address);
    }
    interface_table_fini(&table);
    return count > 1;
}

/* The core resolves nothing with -check-config, and keeps no results for `start_join`. */
static void look_up_seeds(struct address_check *check)
{
    const struct agent_config *settings = check->config.settings;
    if (loopback_setting(check->config.addresses) ? !settings->check_only
                                                  : !has_several_addresses())
        return;
    seed_addresses_look_up(&check->looked_up, &settings->start_join);
    if (settings->check_only)
        seed_addresses_look_up(&check->looked_up, &settings->retry_join);
}

bool address_check_start(struct address_check *check, const struct address_check_config *config)
{
    const struct agent_config *settings = config->settings;
    *check = (struct address_check){.config = *config};
    if (settings->start_join.count + settings->retry_join.count == 0 ||
        (!agent_addresses_are_automatic(config->addresses) && !chosen_from(config) &&
         !loopback_setting(config->addresses)))
        return true;
    if (!loop_timer_init(&check->repeat, config->loop, run_check, check))
        return false;
    look_up_seeds(check);
    run_check(check);
    return true;
}

void address_check_on_members_changed(struct address_check *check)
{
    if (check->is_idle)
        loop_timer_set(&check->repeat, loop_now() + REPEAT_DELAY_NS);
    check->is_idle = false;
}

void address_check_stop(struct address_check *check)
{
    loop_timer_fini(&check->repeat);
}
