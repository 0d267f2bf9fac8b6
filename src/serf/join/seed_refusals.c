/* The seed nodes that refuse this member (see seed_refusals.h). */
#include "seed_refusals.h"

#include "serf_internal.h"

#include <assert.h>

/* Twice the default TTL of the DNS records in Kubernetes. */
static const uint64_t confirmation_time = 60 * NANOSECONDS_PER_S;

static bool is_confirmed(const struct seed_refusal *entry)
{
    return entry->last - entry->first >= confirmation_time;
}

static bool has_met(const struct serf *serf, const struct endpoint *address)
{
    const struct member_table *table = &serf->core.table;
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (member_at(table, member)->identity && member_is_at(table, member, address))
            return true;
    return seed_members_has_met(serf, address);
}

/* A join that has not tried an address is no evidence either way. */
static bool may_still_refuse(const struct join *join, const struct endpoint *address)
{
    for (uint32_t i = 0; i < join->contact_count; i++)
        if (endpoint_equal(&join->contacts[i].endpoint, address))
            return join->contacts[i].state == CONTACT_WAITING || join->contacts[i].rejected_at > 0;
    return false;
}

static void note_refusal(struct serf *serf, const struct endpoint *address, uint64_t time)
{
    struct seed_refusals *refusals = &serf->retry_join.refusing;
    for (uint32_t i = 0; i < refusals->count; i++) {
        struct seed_refusal *entry = &refusals->entries[i];
        if (endpoint_equal(&entry->address, address)) {
            entry->last = time > entry->last ? time : entry->last; /* joins overlap */
            return;
        }
    }
    if (refusals->count == REFUSING_SEEDS_MAX)
        serf_log(serf, LOG_LEVEL_DEBUG,
                 "serf: Not tracking the refusals of the seed address %s: %d are the limit",
                 ENDPOINT_TEXT(address), REFUSING_SEEDS_MAX);
    else if (!has_met(serf, address))
        refusals->entries[refusals->count++] = (struct seed_refusal){*address, time, time};
}

void seed_refusals_join_ended(struct serf *serf, const struct join *join)
{
    assert(join->purpose == JOIN_ATTEMPT || join->purpose == JOIN_CHECK);
    struct seed_refusals *refusals = &serf->retry_join.refusing;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < refusals->count; i++)
        if (may_still_refuse(join, &refusals->entries[i].address))
            refusals->entries[kept++] = refusals->entries[i];
    refusals->count = kept;
    for (uint32_t i = 0; i < join->contact_count; i++)
        if (join->contacts[i].rejected_at > 0)
            note_refusal(serf, &join->contacts[i].endpoint, join->contacts[i].rejected_at);
}

bool seed_refusals_any_unconfirmed(const struct seed_refusals *refusals)
{
    for (uint32_t i = 0; i < refusals->count; i++)
        if (!is_confirmed(&refusals->entries[i]))
            return true;
    return false;
}

bool serf_next_refusing_seed(const struct serf *serf, uint32_t *position, struct endpoint *address,
                             uint64_t *since)
{
    const struct seed_refusals *refusals = &serf->retry_join.refusing;
    while (*position < refusals->count) {
        const struct seed_refusal *entry = &refusals->entries[(*position)++];
        if (is_confirmed(entry) && !has_met(serf, &entry->address)) {
            *address = entry->address;
            *since = entry->first;
            return true;
        }
    }
    return false;
}
