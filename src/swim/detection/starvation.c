/* The estimate of CPU starvation, and the extra time that follows from it. */
#include "starvation.h"

#include "swim_internal.h"

#include <assert.h>

enum {
    HARMLESS_DIVISOR = 10,  /* a delay of up to this fraction of probe_timeout is ignored */
    DELAY_TIMEOUTS_MAX = 4, /* so that even a very long pause is forgotten after six ticks */
    /* An indirect probe waits for a CPU four times: at the helper, at the target, at the helper
     * again, and here. It gets half of the allowance, and the direct ping the other half. */
    DELAYS_PER_ALLOWANCE = 8,
    DELAYS_PER_PAUSE = 10,
    /* Each probe tick takes this fraction off the delays. They vary widely during starvation, so
     * they decay slowly then, and quickly once the ticks are on time again. */
    LATE_DECAY_DIVISOR = 16,
    PUNCTUAL_DECAY_DIVISOR = 2,
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static bool is_harmless(const struct swim *swim, uint64_t delay)
{
    return delay <= swim->config.probe_timeout / HARMLESS_DIVISOR;
}

static uint64_t expected_delay(const struct swim *swim)
{
    return is_harmless(swim, swim->starvation.repeated) ? 0 : swim->starvation.repeated;
}

static void decay(struct starvation *starvation, uint64_t divisor)
{
    starvation->longest -= starvation->longest / divisor;
    starvation->repeated -= starvation->repeated / divisor;
}

static void add_delay(struct starvation *starvation, uint64_t delay)
{
    if (delay > starvation->longest) {
        starvation->repeated = starvation->longest;
        starvation->longest = delay;
    } else if (delay > starvation->repeated) {
        starvation->repeated = delay;
    }
}

/* Other timers may be set for a time that has already passed. Without probes, no tick would ever let
 * the estimate decay. */
static bool is_evidence(const struct swim *swim, const struct timer *timer)
{
    if (!swim_rule_enabled(swim, SWIM_RULE_STARVATION) || swim->config.probe_interval == 0)
        return false;
    return timer->kind == TIMER_PROBE_TICK || timer->kind == TIMER_PROBE ||
           timer->kind == TIMER_GOSSIP;
}

void starvation_note_timer(struct swim *swim, const struct timer *timer)
{
    struct starvation *starvation = &swim->starvation;
    uint64_t now = swim->core->now;
    assert(timer->deadline <= now);
    if (!is_evidence(swim, timer))
        return;
    uint64_t lateness = now - timer->deadline;
    if (timer->kind == TIMER_PROBE_TICK)
        decay(starvation,
              is_harmless(swim, lateness) ? PUNCTUAL_DECAY_DIVISOR : LATE_DECAY_DIVISOR);
    /* One pause makes several timers late, but counts only for the first of them. */
    uint64_t delay = smaller(lateness, now - starvation->ran_at);
    add_delay(starvation, smaller(delay, DELAY_TIMEOUTS_MAX * swim->config.probe_timeout));
    starvation->ran_at = now;
    swim->metrics.starvation_allowance = starvation_allowance(swim);
}

uint64_t starvation_allowance(const struct swim *swim)
{
    return smaller(DELAYS_PER_ALLOWANCE * expected_delay(swim),
                   STARVATION_ALLOWANCE_TIMEOUTS_MAX * swim->config.probe_timeout);
}

uint64_t starvation_gossip_pause(const struct swim *swim)
{
    return smaller(DELAYS_PER_PAUSE * expected_delay(swim),
                   STARVATION_PAUSE_INTERVALS_MAX * swim->config.gossip_interval);
}
