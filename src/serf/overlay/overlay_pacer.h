/* The rate limit of the ring overlay (overlay.h): one token bucket for bandwidth, and one for CPU.
 *
 * Both buckets are measured in time and hold OVERLAY_BURST. A member may send while neither is
 * empty, and pays afterward, so a packet that costs more than a bucket holds is still sent. */
#ifndef SERF_OVERLAY_PACER_H
#define SERF_OVERLAY_PACER_H

#include "time_units.h"

#include <stdint.h>

#define OVERLAY_BURST (20 * NANOSECONDS_PER_MS)

/* When each bucket will be full again. A zeroed pacer has full buckets. */
struct overlay_pacer {
    uint64_t bandwidth_full_at, cpu_full_at;
};

/* Pays for `bytes` at `bandwidth` bytes per second, which is at least 1. */
void overlay_pacer_charge_bytes(struct overlay_pacer *pacer, uint64_t now, uint64_t bytes,
                                uint64_t bandwidth);

/* Takes `cost` nanoseconds from the CPU bucket. */
void overlay_pacer_charge_cpu(struct overlay_pacer *pacer, uint64_t now, uint64_t cost);

/* Returns the earliest time at which a packet may be sent, which is `now` or later. */
uint64_t overlay_pacer_next_send(const struct overlay_pacer *pacer, uint64_t now);

/* Returns whether the CPU bucket is at least half full. */
bool overlay_pacer_is_quiet(const struct overlay_pacer *pacer, uint64_t now);

/* Returns the bytes that can be sent now without emptying the bandwidth bucket. */
uint64_t overlay_pacer_spare_bytes(const struct overlay_pacer *pacer, uint64_t now,
                                   uint64_t bandwidth);

/* Returns whether the CPU bucket is the emptier one, so that more bandwidth would not help. */
bool overlay_pacer_is_cpu_bound(const struct overlay_pacer *pacer);

#endif
