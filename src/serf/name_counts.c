/* Counters by name (see name_counts.h).
 *
 * Lookup is a linear scan that compares hashes first. With at most a hundred entries, that costs
 * little next to decoding the message that contained the name. A peer that forces collisions causes
 * at most a hundred short comparisons, so the hash needs no secret key. */
#include "name_counts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { INITIAL_CAPACITY = 8 };

void name_counts_fini(struct name_counts *counts)
{
    free(counts->names);
    *counts = (struct name_counts){};
}

static uint32_t hash_of(struct span name)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (size_t i = 0; i < name.size; i++)
        hash = (hash ^ name.data[i]) * 16777619U;
    return hash;
}

static bool reserve_entry(struct name_counts *counts)
{
    assert(counts->count <= counts->capacity && counts->capacity <= NAME_COUNTS_MAX);
    if (counts->count < counts->capacity)
        return true;
    if (counts->count >= NAME_COUNTS_MAX)
        return false;
    uint32_t capacity = counts->capacity > 0 ? counts->capacity * 2 : INITIAL_CAPACITY;
    if (capacity > NAME_COUNTS_MAX)
        capacity = NAME_COUNTS_MAX;
    struct name_count *names = realloc(counts->names, capacity * sizeof *names);
    if (!names)
        return false;
    counts->names = names;
    counts->capacity = capacity;
    return true;
}

uint32_t name_counts_index(struct name_counts *counts, struct span name)
{
    if (name.size > COUNTED_NAME_SIZE_MAX || span_equal(name, span_text("other")))
        return NAME_COUNTS_OTHER;
    uint32_t hash = hash_of(name);
    for (uint32_t i = 0; i < counts->count; i++)
        if (counts->names[i].hash == hash && span_equal(name_counts_name(counts, i), name))
            return i;
    if (!reserve_entry(counts))
        return NAME_COUNTS_OTHER;
    struct name_count *added = &counts->names[counts->count];
    *added = (struct name_count){.hash = hash, .size = (uint8_t)name.size};
    if (name.size > 0)
        memcpy(added->name, name.data, name.size);
    return counts->count++;
}

void name_counts_add(struct name_counts *counts, struct span name)
{
    uint32_t index = name_counts_index(counts, name);
    if (index == NAME_COUNTS_OTHER)
        counts->other++;
    else
        counts->names[index].count++;
}

struct span name_counts_name(const struct name_counts *counts, uint32_t index)
{
    if (index >= counts->count)
        return span_text("other");
    return span_make(counts->names[index].name, counts->names[index].size);
}

uint64_t name_counts_value(const struct name_counts *counts, uint32_t index)
{
    return index >= counts->count ? counts->other : counts->names[index].count;
}
