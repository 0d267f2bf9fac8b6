/* The round-trip histogram and the list of recently rejected peers. */
#include "swim_metrics.h"

#define MICROSECONDS(n) ((n) * NANOSECONDS_PER_US)

const uint64_t round_trip_bounds[ROUND_TRIP_BOUNDS] = {
    MICROSECONDS(250),    MICROSECONDS(500),    MICROSECONDS(1000),   MICROSECONDS(2500),
    MICROSECONDS(5000),   MICROSECONDS(10000),  MICROSECONDS(25000),  MICROSECONDS(50000),
    MICROSECONDS(100000), MICROSECONDS(250000), MICROSECONDS(500000),
};

void swim_count_round_trip(struct swim_metrics *metrics, uint64_t round_trip)
{
    size_t bucket = 0;
    while (bucket < ROUND_TRIP_BOUNDS && round_trip > round_trip_bounds[bucket])
        bucket++;
    metrics->round_trips[bucket]++;
    metrics->round_trip_sum += round_trip;
}

static struct rejection *find_or_evict(struct rejection *entries, const struct endpoint *from)
{
    struct rejection *oldest = entries;
    for (int i = 0; i < REJECTIONS_MAX; i++) {
        if (entries[i].last > 0 && endpoint_equal(&entries[i].from, from))
            return &entries[i];
        if (entries[i].last < oldest->last)
            oldest = &entries[i];
    }
    oldest->last = 0;
    return oldest;
}

struct rejection *rejection_note(struct rejection *entries, const struct endpoint *from,
                                 const struct endpoint *member, uint64_t now)
{
    struct rejection *entry = find_or_evict(entries, from);
    if (entry->last == 0 || now - entry->last > REJECTION_KEPT_NS ||
        (member && !endpoint_equal(member, &entry->member)))
        *entry = (struct rejection){.from = *from, .first = now};
    else if (now - entry->last > entry->longest_pause)
        entry->longest_pause = now - entry->last;
    if (member)
        entry->member = *member;
    entry->last = now;
    entry->count += entry->count < UINT32_MAX;
    return entry;
}

struct rejection *rejection_find(struct rejection *entries, const struct endpoint *from)
{
    for (int i = 0; i < REJECTIONS_MAX; i++)
        if (entries[i].last > 0 && endpoint_equal(&entries[i].from, from))
            return &entries[i];
    return NULL;
}
