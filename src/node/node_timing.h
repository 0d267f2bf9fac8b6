/* The timing settings that both the agent and the library offer: their ranges and their effect. */
#ifndef NODE_NODE_TIMING_H
#define NODE_NODE_TIMING_H

#include "serf.h"
#include "time_units.h"

#define SUSPICION_TIME_MAX ((int64_t)NANOSECONDS_PER_HOUR)
#define FAILOVER_TIME_MIN  (200 * (int64_t)NANOSECONDS_PER_MS)
#define FAILOVER_TIME_MAX  (5 * (int64_t)NANOSECONDS_PER_S)

/* In nanoseconds. 0 is always valid, and keeps the default. */
struct node_timing {
    int64_t suspicion_time, failover_time, reconnect_timeout, tombstone_timeout;
};

/* Overrides the profile's values in `config`. The times must be within their ranges. */
static inline void node_timing_apply(struct serf_config *config, struct node_timing timing)
{
    if (timing.suspicion_time > 0)
        config->swim.suspicion_time = (uint64_t)timing.suspicion_time;
    if (timing.failover_time > 0)
        config->swim.failover_time = (uint64_t)timing.failover_time;
    if (timing.reconnect_timeout > 0)
        config->reconnect_timeout = (uint64_t)timing.reconnect_timeout;
    if (timing.tombstone_timeout > 0)
        config->tombstone_timeout = (uint64_t)timing.tombstone_timeout;
}

#endif
