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

bool seed_refusals_has_met(const struct serf *serf, const struct endpoint *address)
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

/* An agent closes a stream with another label before it reads any more, so a complaint about the key
 * shows that it has accepted ours. Only an encrypted HashiCorp Serf agent from before labels existed
 * complains in any case, and cannot be told apart. */
static bool has_only_other_key(const struct serf *serf, const struct contact *contact)
{
    const struct swim_config *config = &serf->config.swim;
    return contact->key_differs && config->label.size > 0 && config->label_mode != LABEL_ACCEPT;
}

static void note_refusal(struct serf *serf, const struct join *join, const struct contact *contact)
{
    const struct endpoint *address = &contact->endpoint;
    uint64_t time = contact->rejected_at;
    bool has_other_key = has_only_other_key(serf, contact);
    bool may_be_balanced =
        serf->retry_join.may_be_balanced && !join->entries[contact->entry].lists_members;
    struct seed_refusals *refusals = &serf->retry_join.refusing;
    for (uint32_t i = 0; i < refusals->count; i++) {
        struct seed_refusal *entry = &refusals->entries[i];
        if (endpoint_equal(&entry->address, address)) {
            entry->last = time > entry->last ? time : entry->last; /* joins overlap */
            entry->has_other_key = has_other_key;
            return;
        }
    }
    if (refusals->count == REFUSING_SEEDS_MAX)
        serf_log(serf, LOG_LEVEL_DEBUG,
                 "serf: Not tracking the refusals of the seed address %s: %d are the limit",
                 ENDPOINT_TEXT(address), REFUSING_SEEDS_MAX);
    else if (has_other_key || !seed_refusals_has_met(serf, address))
        refusals->entries[refusals->count++] =
            (struct seed_refusal){*address, time, time, has_other_key, may_be_balanced};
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
            note_refusal(serf, join, &join->contacts[i]);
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
        if (is_confirmed(entry) && !seed_refusals_has_met(serf, &entry->address)) {
            *address = entry->address;
            *since = entry->first;
            return true;
        }
    }
    return false;
}
