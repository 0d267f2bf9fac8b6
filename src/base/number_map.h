/* A hash map from 32-bit numbers (IDs, sequence numbers, slots) to pointers. A zeroed struct is an
 * empty map. The hash is not keyed, so use it only for numbers that this program assigns. */
#ifndef BASE_NUMBER_MAP_H
#define BASE_NUMBER_MAP_H

#include <stdint.h>

struct number_map_entry {
    void *value; /* NULL if the bucket is empty */
    uint32_t key;
};

struct number_map {
    struct number_map_entry *entries; /* owned; the values are borrowed */
    uint32_t capacity;                /* 0 or a power of two */
    uint32_t count;
};

void number_map_fini(struct number_map *map);
void number_map_free_values(struct number_map *map); /* frees each value, then the map */

/* Returns the value for `key`, or NULL if there is none. */
void *number_map_find(const struct number_map *map, uint32_t key);

/* Adds an entry. `key` must not be in the map, and `value` must not be NULL. Returns false if
 * memory runs out. */
bool number_map_insert(struct number_map *map, uint32_t key, void *value);

/* Removes the entry for `key` and returns its value, or NULL if there is none. */
void *number_map_remove(struct number_map *map, uint32_t key);

/* Iterates over the values in no particular order. Start with *position = 0; NULL marks the end.
 * The map must not change during the iteration. */
void *number_map_next(const struct number_map *map, uint32_t *position);

/* A loop over number_map_next that declares its variable:
 *
 *     EACH_NUMBERED (struct relay, relay, &swim->relays) */
#define EACH_NUMBERED(type, value, map)                                                            \
    for (uint32_t value##_at = 0; value##_at != UINT32_MAX; value##_at = UINT32_MAX)               \
        for (type * value; (value = number_map_next(map, &value##_at));)

#endif
