/* A bounded set of member names, used to count each responder to a query once. Names are interned,
 * so the set compares pointers. */
#ifndef SERF_NAME_SET_H
#define SERF_NAME_SET_H

#include "hash_index.h"
#include "intern.h"

struct name_set {
    struct atom **names; /* owned; references held */
    uint32_t count;
    struct hash_index index;
};

enum name_set_result {
    NAME_ADDED,
    NAME_PRESENT,
    NAME_REFUSED, /* the set is full, or memory ran out */
};

/* The set must not be moved afterward, because its index points back to it. */
void name_set_init(struct name_set *set);
void name_set_fini(struct intern_pool *pool, struct name_set *set);

/* Adds a name, unless the set already holds `maximum` others. */
enum name_set_result name_set_add(struct intern_pool *pool, struct name_set *set, struct span name,
                                  uint32_t maximum);

/* Also returns false when out of memory. */
bool name_set_contains(struct intern_pool *pool, const struct name_set *set, struct span name);

#endif
