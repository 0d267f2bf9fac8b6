/* Schedules the periodic push/pull, and early ones after many arrivals. */
#include "anti_entropy.h"

#include "swim_internal.h"

#include "logarithm.h"

#include <assert.h>

enum {
    EARLY_PARTICIPANTS_MAX = 1024, /* in a larger cluster, only about this many members take part */
    LARGE_CLUSTER = 256,           /* members; above it, a second push/pull follows */
    DOUBLINGS_MAX = 6,
    SPACING_ROUNDS = 3, /* gossip rounds between early push/pulls */
    DECAY_ROUNDS = 4,   /* gossip rounds without arrivals in which the count decays by an eighth */
    PUSH_PULLS_AFTER_PAUSE = 3,
};

static void push_pull_with_random_member(struct swim *swim)
{
    struct core *core = swim->core;
    uint32_t member;
    if (local_leave_stage(swim) == LEAVE_ANNOUNCED ||
        core_pick_alive(core, 1, &member, MEMBER_NONE) == 0)
        return;
    struct endpoint to = member_endpoint(&core->table, member);
    stream_table_dial(swim, STREAM_KIND_ANTI_ENTROPY, &to,
                      member_at(&core->table, member)->identity,
                      core->now + swim->config.tcp_timeout);
}

void swim_request_push_pull(struct swim *swim, enum push_pull_reason reason)
{
    (void)reason;
    if (timer_armed(&swim->anti_entropy.periodic_timer))
        timer_set(&swim->core->timers, &swim->anti_entropy.periodic_timer, swim->core->now);
}

void anti_entropy_start(struct swim *swim)
{
    struct core *core = swim->core;
    uint64_t interval = swim->config.push_pull_interval;
    swim->anti_entropy.periodic_timer.kind = TIMER_PUSH_PULL;
    swim->anti_entropy.early_timer.kind = TIMER_ANTI_ENTROPY;
    if (interval > 0)
        timer_set(&core->timers, &swim->anti_entropy.periodic_timer,
                  core->now + interval + random_below(&core->random, interval));
}

/* As in memberlist, the interval grows by one push_pull_interval with each doubling of the cluster
 * beyond 32 members, because each push/pull grows with the cluster too. */
static uint64_t periodic_interval(const struct swim *swim)
{
    enum { UNSCALED_MEMBERS_LOG2 = 5 };
    uint32_t bits = log2_ceiling(swim->core->table.swim_count);
    uint64_t factor = bits <= UNSCALED_MEMBERS_LOG2 ? 1 : bits - UNSCALED_MEMBERS_LOG2 + 1;
    return swim->config.push_pull_interval * factor;
}

void anti_entropy_on_periodic_timer(struct swim *swim)
{
    timer_set(&swim->core->timers, &swim->anti_entropy.periodic_timer,
              swim->core->now + periodic_interval(swim));
    push_pull_with_random_member(swim);
}

/* --- early push/pulls --- */

static uint64_t round_time(const struct swim *swim)
{
    return swim->config.gossip_interval ? swim->config.gossip_interval : NANOSECONDS_PER_S / 2;
}

static bool many_are_new(const struct swim *swim)
{
    uint32_t members = swim->core->table.swim_count;
    return members > swim->config.gossip_nodes + 1 &&
           4 * (uint64_t)swim->anti_entropy.recent > members;
}

void anti_entropy_note_arrivals(struct swim *swim, uint32_t count, bool unsolicited)
{
    assert(count > 0);
    struct core *core = swim->core;
    struct anti_entropy *state = &swim->anti_entropy;
    if (swim->config.push_pull_interval == 0 || !swim_rule_enabled(swim, SWIM_RULE_ANTI_ENTROPY))
        return;
    uint64_t periods = (core->now - state->last_arrival) / (DECAY_ROUNDS * round_time(swim));
    state->unsolicited &= periods == 0;
    for (; periods > 0 && state->recent > 0; periods--)
        state->recent = state->recent * 7 / 8;
    if (state->recent == 0)
        state->consecutive = 0;
    state->recent += count;
    state->unsolicited |= unsolicited;
    state->last_arrival = core->now;
    if (!timer_armed(&state->early_timer))
        timer_set(&core->timers, &state->early_timer,
                  core->now + round_time(swim) + random_below(&core->random, round_time(swim) / 2));
}

void anti_entropy_note_pause(struct swim *swim)
{
    swim->anti_entropy.due = PUSH_PULLS_AFTER_PAUSE;
    timer_set(&swim->core->timers, &swim->anti_entropy.early_timer, swim->core->now);
}

/* While a large cluster keeps growing, early push/pulls back off exponentially. */
static bool is_backing_off(const struct swim *swim, uint64_t spacing)
{
    const struct anti_entropy *state = &swim->anti_entropy;
    uint32_t limit = swim->core->table.swim_count / LARGE_CLUSTER;
    uint32_t doublings = state->consecutive < limit ? state->consecutive : limit;
    return state->consecutive > 0 && swim->core->now < state->last_arrival + spacing &&
           swim->core->now < state->last_early + (spacing << doublings);
}

void anti_entropy_on_early_timer(struct swim *swim)
{
    struct core *core = swim->core;
    struct anti_entropy *state = &swim->anti_entropy;
    uint64_t spacing = SPACING_ROUNDS * round_time(swim);
    if (!is_backing_off(swim, spacing)) {
        if (state->last_arrival > state->last_early && state->unsolicited && many_are_new(swim))
            state->due = core->table.swim_count > LARGE_CLUSTER ? 2 : 1;
        if (state->due == 0)
            return;
        state->due--;
        state->recent -= state->recent / 8;
        state->last_early = core->now;
        state->consecutive += state->consecutive < DOUBLINGS_MAX;
        if (random_below(&core->random, core->table.swim_count) < EARLY_PARTICIPANTS_MAX)
            push_pull_with_random_member(swim);
    }
    timer_set(&core->timers, &state->early_timer, core->now + spacing);
}
