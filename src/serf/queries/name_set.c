/* A bounded set of member names (see name_set.h). */
#include "name_set.h"

#include <stdlib.h>

static uint64_t name_hash(const void *table, uint32_t item)
{
    const struct name_set *set = table;
    return set->names[item]->hash;
}

static bool name_equals(const void *table, uint32_t item, const void *name)
{
    const struct name_set *set = table;
    return set->names[item] == name;
}

void name_set_init(struct name_set *set)
{
    *set = (struct name_set){.names = NULL};
    hash_index_init(&set->index, set, name_hash, name_equals);
}

void name_set_fini(struct intern_pool *pool, struct name_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        intern_release(pool, set->names[i]);
    free(set->names);
    hash_index_fini(&set->index);
}

enum name_set_result name_set_add(struct intern_pool *pool, struct name_set *set, struct span name,
                                  uint32_t maximum)
{
    struct atom *atom = intern(pool, name);
    if (!atom)
        return NAME_REFUSED;
    enum name_set_result result = NAME_PRESENT;
    if (hash_index_find(&set->index, atom->hash, atom) == HASH_INDEX_NONE) {
        struct atom **names = NULL;
        if (set->count < maximum && hash_index_reserve(&set->index))
            names = realloc(set->names, (set->count + 1) * sizeof *names);
        result = names ? NAME_ADDED : NAME_REFUSED;
        if (names) {
            set->names = names;
            set->names[set->count] = intern_retain(atom);
            hash_index_insert(&set->index, atom->hash, set->count++);
        }
    }
    intern_release(pool, atom);
    return result;
}

bool name_set_contains(struct intern_pool *pool, const struct name_set *set, struct span name)
{
    struct atom *atom = set->count > 0 ? intern(pool, name) : NULL;
    bool found = atom && hash_index_find(&set->index, atom->hash, atom) != HASH_INDEX_NONE;
    intern_release(pool, atom);
    return found;
}
