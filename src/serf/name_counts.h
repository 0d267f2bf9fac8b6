/* Counters keyed by a name that peers choose, such as the name of a user event.
 *
 * To bound memory and the number of metric series, only the first NAME_COUNTS_MAX names get their
 * own counter. Later names, names longer than COUNTED_NAME_SIZE_MAX and the name "other" itself
 * share one counter, called "other". */
#ifndef SERF_NAME_COUNTS_H
#define SERF_NAME_COUNTS_H

#include "span.h"

enum {
    NAME_COUNTS_MAX = 100,
    COUNTED_NAME_SIZE_MAX = 128,         /* bytes */
    NAME_COUNTS_OTHER = NAME_COUNTS_MAX, /* the index of the shared counter */
};

struct name_count {
    uint64_t count;
    uint32_t hash;
    uint8_t size;
    uint8_t name[COUNTED_NAME_SIZE_MAX];
};

/* A zeroed struct is an empty table. */
struct name_counts {
    struct name_count *names; /* owned */
    uint32_t count, capacity;
    uint64_t other;
};

void name_counts_fini(struct name_counts *counts);

/* Returns the index of a name, adding it if it is new. The result is below `counts->count`, or
 * NAME_COUNTS_OTHER if the name gets no counter of its own or memory ran out. */
uint32_t name_counts_index(struct name_counts *counts, struct span name);

/* Increments the counter for a name. */
void name_counts_add(struct name_counts *counts, struct span name);

/* Return the name and the value at an index. Any index from `counts->count` on means "other". */
struct span name_counts_name(const struct name_counts *counts, uint32_t index);
uint64_t name_counts_value(const struct name_counts *counts, uint32_t index);

#endif
