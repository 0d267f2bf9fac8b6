/* Collects the addresses of the seed nodes. A running agent reuses the core's lookups, so that it
 * does not repeat their DNS queries. */
#include "seed_addresses.h"

#include "address_text.h"
#include "resolver.h"
#include "socket_address.h"
#include "time_units.h"

#define LOOKUP_TIMEOUT_NS NANOSECONDS_PER_S

static void add(struct seed_addresses *seeds, const struct endpoint *address)
{
    for (size_t i = 0; i < seeds->count; i++)
        if (endpoint_address_equal(&seeds->items[i], address))
            return;
    if (seeds->count == SEED_ADDRESSES_MAX || endpoint_is_loopback(address) ||
        endpoint_is_any(address))
        return;
    seeds->items[seeds->count] = *address;
    seeds->items[seeds->count++].port = 0;
}

static void add_numeric(struct seed_addresses *seeds, const struct text_list *list)
{
    struct join_address seed;
    struct endpoint address;
    for (size_t i = 0; i < list->count; i++)
        if (join_address_read(span_text(list->values[i]), 0, &seed, IGNORED_ERROR) &&
            address_numeric(seed.name, 0, &address))
            add(seeds, &address);
}

void seed_addresses_collect(struct seed_addresses *seeds, const struct agent_config *config,
                            const struct serf *serf)
{
    struct endpoint address;
    add_numeric(seeds, &config->start_join);
    add_numeric(seeds, &config->retry_join);
    for (uint32_t position = 0; serf_next_seed_address(serf, &position, &address);)
        add(seeds, &address);
}

struct lookups {
    struct seed_addresses *seeds;
    size_t pending;
};

static void on_resolved(void *context, const struct endpoint *addresses, size_t count,
                        const char *error)
{
    struct lookups *lookups = context;
    (void)error;
    lookups->pending--;
    for (size_t i = 0; i < count; i++)
        add(lookups->seeds, &addresses[i]);
}

static bool start_lookup(struct resolver *resolver, const struct join_address *seed,
                         struct lookups *lookups)
{
    switch (seed->kind) {
    case RESOLVE_HOST:
        return resolver_lookup(resolver, seed->name, 0, on_resolved, lookups);
    case RESOLVE_ADDRESS:
        return resolver_lookup_address(resolver, seed->name, 0, on_resolved, lookups);
    case RESOLVE_SERVICE:
        return resolver_lookup_service(resolver, seed->name, 0, on_resolved, lookups);
    default:
        return false;
    }
}

void seed_addresses_look_up(struct seed_addresses *seeds, const struct text_list *list)
{
    const struct resolver_config settings = {.timeout = LOOKUP_TIMEOUT_NS};
    struct lookups lookups = {.seeds = seeds};
    struct join_address seed;
    struct loop *loop = list->count > 0 ? loop_new() : NULL;
    if (!loop)
        return;
    struct resolver *resolver = resolver_new(loop, &settings);
    for (size_t i = 0; resolver && i < list->count; i++)
        if (join_address_read(span_text(list->values[i]), 0, &seed, IGNORED_ERROR))
            lookups.pending += start_lookup(resolver, &seed, &lookups);
    while (lookups.pending > 0)
        loop_turn(loop, true);
    resolver_free(resolver);
    loop_free(loop);
}
