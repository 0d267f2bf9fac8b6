/* The only call that passes a struct timeval to a library.
 *
 * On a 32-bit system, the project is compiled with a 64-bit time_t even if the system's c-ares was
 * not (see the top-level meson.build). The two would then disagree about the layout of the struct,
 * so this file alone is compiled with the library's time_t. It only handles a short duration, for
 * which 32 bits are enough. */
#ifdef LIBRARIES_HAVE_32_BIT_TIME
#undef _TIME_BITS
#endif

#include "resolver_timeout.h"

#include "time_units.h"

#include <ares.h>

uint64_t resolver_next_timeout(struct ares_channeldata *channel)
{
    struct timeval limit = {.tv_sec = 1}, wait = {};
    const struct timeval *next = ares_timeout(channel, &limit, &wait);
    return (uint64_t)next->tv_sec * NANOSECONDS_PER_S +
           (uint64_t)next->tv_usec * NANOSECONDS_PER_US;
}
