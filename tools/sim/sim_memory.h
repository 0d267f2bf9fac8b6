/* Allocation for the simulator itself. These functions exit with a message when memory runs out,
 * because a run that silently lost an event would prove nothing. Allocations inside the core can
 * still fail, and are handled as in the agent. */
#ifndef SIM_MEMORY_H
#define SIM_MEMORY_H

#include "array.h"

#include <stdio.h>
#include <stdlib.h>

static inline void *sim_checked(void *memory, size_t count, size_t size)
{
    if (memory)
        return memory;
    fprintf(stderr, "serf-sim: out of memory at %zu x %zu bytes: simulate fewer members\n", count,
            size);
    exit(2);
}

/* Returns zeroed memory, never NULL, even for a count of 0. */
static inline void *sim_allocate(size_t count, size_t size)
{
    return sim_checked(calloc(count ? count : 1, size), count, size);
}

/* Like array_extend, but never returns NULL. */
static inline void *sim_extend(void *array, size_t count, size_t size)
{
    return sim_checked(array_extend(array, count, size), count + 1, size);
}

#endif
