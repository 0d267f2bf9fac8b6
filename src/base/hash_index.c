/* The hash index uses linear probing with backward-shift deletion. There are no tombstones, so
 * lookups do not slow down as items come and go. */
#include "hash_index.h"

#include <assert.h>
#include <stdlib.h>

enum { FIRST_CAPACITY = 16, CAPACITY_MAX = 1 << 24, ITEM_BITS = 24 };

#define ITEM_MASK    ((UINT32_C(1) << ITEM_BITS) - 1)
#define HASH_MASK    (UINT32_C(15) << 28)
#define DISTANCE_MAX 15 /* the probe distance saturates at this value */

/* Returns the top byte of a bucket that is `distance` buckets after the home bucket of `hash`. The
 * low bits of the hash select the home bucket, so the byte keeps bits 28 to 31, which no capacity
 * uses. */
static uint32_t mark_of(uint64_t hash, uint32_t distance)
{
    return ((uint32_t)hash & HASH_MASK) | (distance < DISTANCE_MAX ? distance : DISTANCE_MAX)
                                              << ITEM_BITS;
}

static uint32_t item_in(uint32_t bucket)
{
    return (bucket & ITEM_MASK) - 1;
}

void hash_index_init(struct hash_index *index, const void *table,
                     uint64_t (*hash_of)(const void *table, uint32_t item),
                     bool (*has_key)(const void *table, uint32_t item, const void *key))
{
    *index = (struct hash_index){.hash_of = hash_of, .has_key = has_key, .table = table};
}

void hash_index_fini(struct hash_index *index)
{
    free(index->buckets);
    index->buckets = NULL;
    index->capacity = index->count = 0;
}

/* Continues the probe sequence at `*distance`. Returns the next item whose stored bits match the
 * hash, or HASH_INDEX_NONE. */
static uint32_t next_candidate(const struct hash_index *index, uint64_t hash, uint32_t *distance)
{
    uint32_t mask = index->capacity - 1;
    for (uint32_t bucket; (bucket = index->buckets[((uint32_t)hash + *distance) & mask]) != 0;)
        if ((bucket & ~ITEM_MASK) == mark_of(hash, (*distance)++))
            return item_in(bucket);
    return HASH_INDEX_NONE;
}

uint32_t hash_index_find(const struct hash_index *index, uint64_t hash, const void *key)
{
    uint32_t distance = 0, item = HASH_INDEX_NONE;
    if (index->capacity > 0)
        do
            item = next_candidate(index, hash, &distance);
        while (item != HASH_INDEX_NONE && !index->has_key(index->table, item, key));
    return item;
}

static void put(uint32_t *buckets, uint32_t capacity, uint64_t hash, uint32_t item)
{
    uint32_t mask = capacity - 1, distance = 0;
    while (buckets[((uint32_t)hash + distance) & mask] != 0)
        distance++;
    buckets[((uint32_t)hash + distance) & mask] = mark_of(hash, distance) | (item + 1);
}

static bool grow_to(struct hash_index *index, uint32_t capacity)
{
    uint32_t *buckets = calloc(capacity, sizeof *buckets);
    if (!buckets)
        return false;
    for (uint32_t i = 0; i < index->capacity; i++)
        if (index->buckets[i] != 0) {
            uint32_t item = item_in(index->buckets[i]);
            put(buckets, capacity, index->hash_of(index->table, item), item);
        }
    free(index->buckets);
    index->buckets = buckets;
    index->capacity = capacity;
    return true;
}

/* Returns how many items fit at the maximum load factor of 3/4. */
static uint32_t items_in(uint32_t capacity)
{
    return capacity - capacity / 4;
}

bool hash_index_reserve(struct hash_index *index)
{
    assert(index->hash_of && index->has_key);
    if (index->count < items_in(index->capacity))
        return true;
    if (index->capacity >= CAPACITY_MAX)
        return false;
    return grow_to(index, index->capacity ? index->capacity * 2 : FIRST_CAPACITY);
}

void hash_index_presize(struct hash_index *index, uint32_t count)
{
    uint32_t capacity = index->capacity ? index->capacity : FIRST_CAPACITY;
    while (items_in(capacity) < count && capacity < CAPACITY_MAX)
        capacity *= 2;
    if (capacity > index->capacity)
        grow_to(index, capacity);
}

void hash_index_insert(struct hash_index *index, uint64_t hash, uint32_t item)
{
    assert(index->count < index->capacity && item < HASH_INDEX_ITEMS_MAX);
    put(index->buckets, index->capacity, hash, item);
    index->count++;
}

/* Returns the probe distance of the item in bucket `i`. */
static uint32_t distance_at(const struct hash_index *index, uint32_t i)
{
    uint32_t distance = index->buckets[i] >> ITEM_BITS & DISTANCE_MAX;
    if (distance < DISTANCE_MAX)
        return distance;
    return (i - (uint32_t)index->hash_of(index->table, item_in(index->buckets[i]))) &
           (index->capacity - 1);
}

void hash_index_remove(struct hash_index *index, uint64_t hash, uint32_t item)
{
    assert(index->count > 0 && item < HASH_INDEX_ITEMS_MAX);
    uint32_t mask = index->capacity - 1;
    uint32_t hole = (uint32_t)hash & mask;
    while (item_in(index->buckets[hole]) != item) {
        assert(index->buckets[hole] != 0);
        hole = (hole + 1) & mask;
    }
    /* Backward shift: move each later item of the run into the hole, unless that would put it
     * before its home bucket. */
    for (uint32_t i = (hole + 1) & mask; index->buckets[i] != 0; i = (i + 1) & mask) {
        uint32_t distance = distance_at(index, i), gap = (i - hole) & mask;
        if (distance < gap)
            continue;
        index->buckets[hole] =
            mark_of(index->buckets[i], distance - gap) | (index->buckets[i] & ITEM_MASK);
        hole = i;
    }
    index->buckets[hole] = 0;
    index->count--;
}
