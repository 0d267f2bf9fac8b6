/* Computes and compares the digests in acks (see state_digest.h). */
#include "state_digest.h"

#include "swim_internal.h"

#include "logarithm.h"
#include "siphash.h"

#include <assert.h>

enum {
    DIGEST_BITS = 16,
    SETTLE_ROUNDS = 4,     /* gossip rounds for each decimal digit of the cluster size */
    DOUBLINGS_MAX = 10,    /* of the delay between attempts, from a second to a quarter hour */
    FORGET_INTERVALS = 10, /* push_pull_intervals without a difference that reset its backoff */
};

void state_digest_invalidate(struct swim *swim, enum digest_kind kind)
{
    assert(kind < DIGEST_KINDS);
    swim->state_digest.digests[kind] = (struct digest){.changed_at = swim->core->now};
}

void swim_note_user_state_change(struct swim *swim)
{
    state_digest_invalidate(swim, DIGEST_USER_STATE);
}

/* Returns how long an update takes to reach every member. */
static uint64_t settle_time(const struct swim *swim)
{
    uint64_t members = (uint64_t)core_other_live_count(swim->core) + 1;
    uint64_t round =
        swim->config.gossip_interval ? swim->config.gossip_interval : swim->config.probe_interval;
    return SETTLE_ROUNDS * round * log10_ceiling(members + 1);
}

/* The hash key is fixed, because all members must get the same sum. */
static uint64_t sum_members(const struct swim *swim)
{
    const struct member_table *table = &swim->core->table;
    uint64_t sum = 0;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (!member_is_live(member_at(table, member)))
            continue;
        const struct identity *identity = member_identity(table, member);
        struct siphash_key key = {};
        key.k0 = siphash(&key, identity_name(identity));
        sum += siphash(&key, identity_meta(identity));
    }
    return sum;
}

/* Returns 0 if the state has not settled, or there is none. */
static uint16_t settled_digest(struct swim *swim, enum digest_kind kind)
{
    struct digest *digest = &swim->state_digest.digests[kind];
    if (swim->core->now - digest->changed_at < settle_time(swim) ||
        (kind == DIGEST_USER_STATE && !swim->hooks.user_state_sum))
        return 0;
    if (digest->value == 0) {
        uint64_t sum = kind == DIGEST_MEMBERS ? sum_members(swim)
                                              : swim->hooks.user_state_sum(swim->hooks.context);
        digest->value = (uint16_t)sum && !swim->config.digests_collide ? (uint16_t)sum : 1;
    }
    return digest->value;
}

static bool is_enabled(const struct swim *swim)
{
    return swim->config.push_pull_interval > 0 && local_leave_stage(swim) == LEAVE_NOT_STARTED &&
           swim_rule_enabled(swim, SWIM_RULE_STATE_DIGESTS);
}

uint32_t state_digest_for_ack(struct swim *swim)
{
    uint32_t digests = 0;
    for (int kind = 0; kind < DIGEST_KINDS && is_enabled(swim); kind++)
        digests |= (uint32_t)settled_digest(swim, (enum digest_kind)kind) << kind * DIGEST_BITS;
    return digests;
}

/* Returns the entry of a difference that has just been seen. */
static struct digest_difference *note_difference(struct swim *swim, uint32_t value)
{
    assert(value != 0);
    struct digest_difference *all = swim->state_digest.differences, *entry = all;
    for (int i = 0; i < DIFFERENCES_MAX && entry->value != value; i++)
        if (all[i].value == value || all[i].seen_at < entry->seen_at)
            entry = &all[i];
    uint64_t now = swim->core->now;
    if (entry->value != value ||
        now - entry->seen_at > FORGET_INTERVALS * swim->config.push_pull_interval)
        *entry = (struct digest_difference){.value = value};
    entry->seen_at = now;
    return entry;
}

void state_digest_compare(struct swim *swim, uint32_t member, uint32_t theirs)
{
    uint64_t now = swim->core->now;
    if (theirs == 0 || !is_enabled(swim) || now < swim->state_digest.next_push_pull)
        return;
    for (int kind = 0; kind < DIGEST_KINDS; kind++) {
        uint16_t peer = (uint16_t)(theirs >> kind * DIGEST_BITS);
        uint16_t own = peer ? settled_digest(swim, (enum digest_kind)kind) : 0;
        if (own == 0 || own == peer)
            continue;
        struct digest_difference *difference =
            note_difference(swim, (uint32_t)kind << DIGEST_BITS | (uint16_t)(own - peer));
        if (now < difference->retry_at)
            continue;
        difference->retry_at = now + (settle_time(swim) << difference->attempts);
        difference->attempts += difference->attempts < DOUBLINGS_MAX;
        swim->state_digest.next_push_pull = now + settle_time(swim);
        anti_entropy_push_pull(swim, member, PUSH_PULL_DIGEST_DIFFERS);
        return;
    }
}
