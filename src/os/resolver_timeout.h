/* Asks c-ares when it next needs to run, without exposing a struct timeval. */
#ifndef OS_RESOLVER_TIMEOUT_H
#define OS_RESOLVER_TIMEOUT_H

#include <stdint.h>

struct ares_channeldata;

/* Returns the nanoseconds until the next timeout of the channel, at most one second. */
uint64_t resolver_next_timeout(struct ares_channeldata *channel);

#endif
