/* The hash index uses linear probing with backward-shift deletion. There are no tombstones, so
 * lookups do not slow down as items come and go. */
#include "hash_index.h"

#include <assert.h>
#include <endian.h>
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

uint32_t hash_index_candidate(const struct hash_index *index, uint64_t hash)
{
    uint32_t distance = 0;
    return index->capacity > 0 ? next_candidate(index, hash, &distance) : HASH_INDEX_NONE;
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

void hash_index_expect_count(struct hash_index *index, uint32_t count)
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

/* --- hashes ---
 *
 * One compression round for each 8-byte word and three to finish. Words are read little-endian, as
 * the paper has them, so the value is the same on every machine. */

struct state {
    uint64_t v0, v1, v2, v3;
};

static uint64_t rotate(uint64_t x, int bits)
{
    return (x << bits) | (x >> (64 - bits));
}

/* Inlined, the state stays in registers, and a short name costs half. */
__attribute__((always_inline)) static inline void sip_round(struct state *s)
{
    s->v0 += s->v1;
    s->v1 = rotate(s->v1, 13) ^ s->v0;
    s->v0 = rotate(s->v0, 32);
    s->v2 += s->v3;
    s->v3 = rotate(s->v3, 16) ^ s->v2;
    s->v0 += s->v3;
    s->v3 = rotate(s->v3, 21) ^ s->v0;
    s->v2 += s->v1;
    s->v1 = rotate(s->v1, 17) ^ s->v2;
    s->v2 = rotate(s->v2, 32);
}

static uint64_t read_word(const uint8_t *p)
{
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return le64toh(word);
}

/* The last `size` bytes, fewer than 8, of a string of `whole`. */
static uint64_t read_last(const uint8_t *p, size_t size, size_t whole)
{
    uint64_t word = 0;
    if (size == 0)
        return 0;
    if (whole >= 8)
        return read_word(p + size - 8) >> (8 * (8 - size));
    for (size_t i = 0; i < size; i++)
        word |= (uint64_t)p[i] << (8 * i);
    return word;
}

uint64_t siphash(const struct siphash_key *key, struct span bytes)
{
    struct state s = {
        key->k0 ^ UINT64_C(0x736f6d6570736575),
        key->k1 ^ UINT64_C(0x646f72616e646f6d),
        key->k0 ^ UINT64_C(0x6c7967656e657261),
        key->k1 ^ UINT64_C(0x7465646279746573),
    };
    const uint8_t *p = bytes.data;
    size_t left = bytes.size;
    for (; left >= 8; p += 8, left -= 8) {
        uint64_t word = read_word(p);
        s.v3 ^= word;
        sip_round(&s);
        s.v0 ^= word;
    }
    uint64_t last = (uint64_t)bytes.size << 56 | read_last(p, left, bytes.size);
    s.v3 ^= last;
    sip_round(&s);
    s.v0 ^= last;
    s.v2 ^= 0xff;
    for (int i = 0; i < 3; i++)
        sip_round(&s);
    return s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
}
