/* The wall clock. It can be wrong and can jump, so use loop_now for timeouts. */
#ifndef OS_UNIX_TIME_H
#define OS_UNIX_TIME_H

#include "time_units.h"

#include <time.h>

static inline uint64_t unix_time_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / NANOSECONDS_PER_MS;
}

#endif
