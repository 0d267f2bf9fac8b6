/* Per-source accounting and the rate limit on replies to third parties. */
#include "rate_limit.h"

#include "swim_internal.h"

#include "siphash.h"

#include <assert.h>

enum { IPV6_PREFIX_BYTES = 8 };

uint32_t source_bucket(const struct siphash_key *key, const struct endpoint *from)
{
    size_t size = from->address_size > 4 ? IPV6_PREFIX_BYTES : from->address_size;
    return (uint32_t)(siphash(key, span_make(from->address, size)) % SOURCE_BUCKETS);
}

uint32_t source_usage_heaviest(const struct source_usage *usage)
{
    uint32_t heaviest = 0;
    for (uint32_t bucket = 1; bucket < SOURCE_BUCKETS; bucket++)
        if (usage->held[bucket] > usage->held[heaviest])
            heaviest = bucket;
    return heaviest;
}

bool source_usage_should_evict_for(const struct source_usage *usage, uint32_t bucket)
{
    assert(bucket < SOURCE_BUCKETS);
    return usage->held[source_usage_heaviest(usage)] > usage->held[bucket] + SOURCE_USAGE_TOLERANCE;
}

bool rate_limit_third_party_reply(struct swim *swim, uint32_t bucket)
{
    assert(bucket < SOURCE_BUCKETS);
    struct reply_limiter *limiter = &swim->rate_limit;
    if (swim->core->now - limiter->window_start >= NANOSECONDS_PER_S)
        *limiter = (struct reply_limiter){.window_start = swim->core->now};
    /* When one source has used up the budget, each of the others still gets a few replies, up to a
     * hard limit of twice the budget. */
    bool is_light_user = limiter->per_source[bucket] < THIRD_PARTY_REPLIES_PER_SOURCE;
    if (limiter->count >= (is_light_user ? 2 * THIRD_PARTY_REPLIES_MAX : THIRD_PARTY_REPLIES_MAX))
        return false;
    if (is_light_user)
        limiter->per_source[bucket]++;
    limiter->count++;
    return true;
}
