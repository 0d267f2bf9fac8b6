/* An open-addressing hash index that maps keys to item numbers, which are positions in a table that
 * the caller owns.
 *
 * A bucket takes four bytes and holds no key. Instead, callbacks tell whether an item has a given
 * key, and what its hash is when the index grows. One of the four bytes holds the item's probe
 * distance and four more bits of its hash. A lookup therefore almost never examines a wrong item,
 * and a removal normally examines none. That matters because each item examined costs two cache
 * misses. */
#ifndef BASE_HASH_INDEX_H
#define BASE_HASH_INDEX_H

#include "span.h"

#define HASH_INDEX_NONE      UINT32_MAX
#define HASH_INDEX_ITEMS_MAX ((UINT32_C(1) << 24) - 2) /* item numbers are below this */

struct hash_index {
    uint32_t *buckets; /* item + 1 (24 bits), probe distance (4), hash bits (4); 0 if empty */
    uint32_t capacity; /* 0 or a power of two */
    uint32_t count;
    uint64_t (*hash_of)(const void *table, uint32_t item);
    bool (*has_key)(const void *table, uint32_t item, const void *key);
    const void *table; /* borrowed; passed to both callbacks */
};

/* Initializes an empty index. Nothing is allocated before the first reserve. */
void hash_index_init(struct hash_index *index, const void *table,
                     uint64_t (*hash_of)(const void *table, uint32_t item),
                     bool (*has_key)(const void *table, uint32_t item, const void *key));
void hash_index_fini(struct hash_index *index);

/* Returns the item with this key, or HASH_INDEX_NONE. */
uint32_t hash_index_find(const struct hash_index *index, uint64_t hash, const void *key);

/* Grows the index if necessary, so that the next insert cannot fail. Returns false if memory runs
 * out or the index is at its maximum size. */
bool hash_index_reserve(struct hash_index *index);

/* Grows the index to hold `count` items in total. This is only an optimization, so failure is
 * ignored. */
void hash_index_presize(struct hash_index *index, uint32_t count);

/* Adds an item whose key is not in the index yet. Call hash_index_reserve first. */
void hash_index_insert(struct hash_index *index, uint64_t hash, uint32_t item);

/* Removes an item, which must be in the index. `hash_of` must still work for it. */
void hash_index_remove(struct hash_index *index, uint64_t hash, uint32_t item);

#endif
