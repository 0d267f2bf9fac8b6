/* The overlay's token buckets (see overlay_pacer.h). */
#include "overlay_pacer.h"

#include <assert.h>

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void overlay_pacer_charge_bytes(struct overlay_pacer *pacer, uint64_t now, uint64_t bytes,
                                uint64_t bandwidth)
{
    assert(bandwidth > 0);
    pacer->bandwidth_full_at =
        later(pacer->bandwidth_full_at, now) + bytes * NANOSECONDS_PER_S / bandwidth;
}

void overlay_pacer_charge_cpu(struct overlay_pacer *pacer, uint64_t now, uint64_t cost)
{
    pacer->cpu_full_at = later(pacer->cpu_full_at, now) + cost;
}

uint64_t overlay_pacer_next_send(const struct overlay_pacer *pacer, uint64_t now)
{
    uint64_t full_at = later(pacer->bandwidth_full_at, pacer->cpu_full_at);
    return later(full_at, now + OVERLAY_BURST) - OVERLAY_BURST;
}

bool overlay_pacer_is_quiet(const struct overlay_pacer *pacer, uint64_t now)
{
    return pacer->cpu_full_at <= now + OVERLAY_BURST / 2;
}

uint64_t overlay_pacer_spare_bytes(const struct overlay_pacer *pacer, uint64_t now,
                                   uint64_t bandwidth)
{
    uint64_t used = later(pacer->bandwidth_full_at, now) - now;
    if (used >= OVERLAY_BURST)
        return 0;
    /* In two steps, so that no bandwidth overflows. */
    return bandwidth / (NANOSECONDS_PER_S / NANOSECONDS_PER_MS) *
           ((OVERLAY_BURST - used) / NANOSECONDS_PER_MS);
}

bool overlay_pacer_is_cpu_bound(const struct overlay_pacer *pacer)
{
    return pacer->cpu_full_at > pacer->bandwidth_full_at;
}
