/* Gaps in the Lamport times of user events (see event_gaps.h). */
#include "event_gaps.h"

#include "serf_internal.h"

#include <assert.h>

enum {
    FETCHES_MAX = 2,    /* early push/pulls for one gap, which may be impossible to close */
    LATENESS_SHARE = 4, /* the default query timeout is four times what a broadcast takes */
    STATES_TO_GIVE_UP = 4,
};

static const uint64_t fetch_spacing = 10 * NANOSECONDS_PER_S;
static const uint64_t audit_interval = 5 * NANOSECONDS_PER_S;
/* How long a gap in the window must last before it is reported, and how long if some member is
 * unreachable. */
static const uint64_t shortest_wait = 120 * NANOSECONDS_PER_S;
static const uint64_t wait_for_absent = 300 * NANOSECONDS_PER_S;

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

uint64_t event_gaps_find(const struct serf *serf, uint64_t from, uint64_t to)
{
    uint64_t ltime = later(from, later(serf->gaps.cursor, serf->window.floor));
    while (ltime < to && event_window_first(&serf->window, ltime))
        ltime++;
    return ltime < to ? ltime : to;
}

/* --- counting --- */

void event_gaps_add_missed(struct serf *serf, uint64_t ltime, uint64_t count)
{
    struct event_gaps *gaps = &serf->gaps;
    assert(count > 0);
    if (gaps->missed == 0 || ltime < gaps->first_missed)
        gaps->first_missed = ltime;
    if (gaps->missed == 0 || ltime + count - 1 > gaps->last_missed)
        gaps->last_missed = ltime + count - 1;
    gaps->missed += count;
}

void event_gaps_add_lost(struct serf *serf, uint64_t ltime, uint64_t count)
{
    event_gaps_add_missed(serf, ltime, count);
    serf->gaps.some_lost = true;
    event_gaps_notice(serf, serf->clocks.event);
}

void event_gaps_give_up(struct serf *serf, uint64_t to)
{
    struct event_gaps *gaps = &serf->gaps;
    if (!serf->cutoff.joined)
        gaps->cursor = later(gaps->cursor, to);
    for (; gaps->cursor < to && gaps->cursor < serf->clocks.event; gaps->cursor++)
        if (!event_window_first(&serf->window, gaps->cursor))
            event_gaps_add_missed(serf, gaps->cursor, 1);
    if (gaps->cursor < to) { /* the clock is about to jump over these */
        event_gaps_add_missed(serf, gaps->cursor, to - gaps->cursor);
        gaps->cursor = to;
    }
}

void event_gaps_give_up_interrupted(struct serf *serf, uint64_t to)
{
    for (uint32_t item = serf->progress.count; item-- > 0;) {
        const struct unfinished_event event = serf->progress.events[item];
        if (event.state == EVENT_DUE || event.id.ltime >= to)
            continue;
        if (event.state == EVENT_INTERRUPTED) {
            const struct event_record missed = {.kind = EVENT_RECORD_MISSED, .id = event.id};
            event_gaps_add_missed(serf, event.id.ltime, 1);
            event_progress_apply(&serf->progress, &missed);
            record_event(serf, &missed, false);
        }
        if (event.id.ltime < serf->window.floor)
            event_finish(serf, event.id, false);
    }
}

void event_gaps_excuse(struct serf *serf, uint64_t ltime)
{
    struct event_gaps *gaps = &serf->gaps;
    if (!gaps->some_lost && gaps->last_missed < ltime)
        gaps->missed = 0;
    if (ltime <= gaps->cursor || ltime > LTIME_MAX)
        return;
    bool skips_gap = ltime > serf->clocks.event || event_gaps_find(serf, 0, ltime) < ltime;
    gaps->cursor = ltime;
    if (skips_gap)
        record_event_cursor(serf);
}

void event_gaps_restore(struct serf *serf, const struct snapshot *restored)
{
    serf->gaps.cursor = later(1, later(restored->event_cursor, restored->events_done_below));
}

/* --- watching --- */

static void begin_audit(struct serf *serf)
{
    struct event_gaps *gaps = &serf->gaps;
    gaps->audit_to = serf->clocks.event;
    gaps->audit_began = serf->core.now;
    gaps->states = 0;
}

void event_gaps_notice(struct serf *serf, uint64_t from)
{
    struct event_gaps *gaps = &serf->gaps;
    uint64_t clock = serf->clocks.event;
    bool is_missing = event_gaps_find(serf, from, clock) < clock || serf->progress.interrupted > 0;
    bool has_news = is_missing || gaps->missed > 0;
    bool is_owed = serf->cutoff.joined || gaps->some_lost;
    /* A gap before `from` has no audit yet if gossip opened it ahead of the first state. */
    if (is_owed && !timer_armed(&gaps->audit_timer) &&
        (has_news || (!serf->exchange.has_met && event_gaps_find(serf, 0, clock) < clock))) {
        begin_audit(serf);
        timer_set(&serf->core.timers, &gaps->audit_timer, serf->core.now + audit_interval);
    }
    if (!has_news || from >= clock || !serf_uses(serf, SERF_MECHANISM_GAP_DETECTION))
        return;
    gaps->fetch_to = clock;
    if (timer_armed(&gaps->fetch_timer))
        return;
    gaps->fetch_from = from;
    gaps->fetches = 0;
    timer_set(&serf->core.timers, &gaps->fetch_timer,
              serf->core.now + serf_query_timeout(serf) / LATENESS_SHARE);
}

void event_gaps_fetch_timer(struct serf *serf)
{
    struct event_gaps *gaps = &serf->gaps;
    bool is_missing = event_gaps_find(serf, gaps->fetch_from, gaps->fetch_to) < gaps->fetch_to ||
                      serf->progress.interrupted > 0;
    if (serf->config.swim.push_pull_interval == 0 || gaps->fetches == FETCHES_MAX || !is_missing)
        return;
    uint64_t earliest = gaps->fetched_at > 0 ? gaps->fetched_at + fetch_spacing : 0;
    if (serf->core.now < earliest) {
        timer_set(&serf->core.timers, &gaps->fetch_timer, earliest);
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: user events are missing, starting a push/pull early");
    gaps->fetches++;
    gaps->fetched_at = serf->core.now;
    swim_request_push_pull(serf->swim, PUSH_PULL_MISSING_EVENTS);
    timer_set(&serf->core.timers, &gaps->fetch_timer, serf->core.now + fetch_spacing);
}

/* --- reporting --- */

bool event_gaps_member_is_absent(const struct serf *serf)
{
    return serf->core.table.status_count[STATUS_FAILED] > 0 || serf->known_peers.count > 0;
}

/* Returns whether the events that were missing when the audit began can no longer be expected. */
static bool is_hopeless(const struct serf *serf)
{
    const struct event_gaps *gaps = &serf->gaps;
    uint64_t waited = serf->core.now - gaps->audit_began;
    bool some_absent = event_gaps_member_is_absent(serf);
    if (core_other_live_count(&serf->core) == 0)
        return !some_absent && waited >= wait_for_absent;
    return !serf->fetch && gaps->states >= STATES_TO_GIVE_UP &&
           waited >= (some_absent ? wait_for_absent : shortest_wait);
}

static void report(struct serf *serf)
{
    struct event_gaps *gaps = &serf->gaps;
    struct effect effect = {.kind = EFFECT_EVENTS_MISSED,
                            .missed = {gaps->missed, gaps->first_missed, gaps->last_missed}};
    if (!outbox_add(&serf->core.outbox, effect))
        return;
    serf->metrics.events_missed += gaps->missed;
    gaps->missed = 0;
    gaps->some_lost = false;
    record_event_cursor(serf);
}

void event_gaps_report_now(struct serf *serf)
{
    if (serf->gaps.missed > 0 && serf->cutoff.joined && !fetch_awaits_first_slice(serf->fetch))
        report(serf);
}

void event_gaps_audit_timer(struct serf *serf)
{
    struct event_gaps *gaps = &serf->gaps;
    bool hopeless = is_hopeless(serf);
    if (hopeless)
        event_gaps_give_up(serf, gaps->audit_to);
    event_gaps_give_up_interrupted(serf, later(hopeless ? gaps->audit_to : 0, serf->window.floor));
    /* The first slice of a fetch may show that the missed events are from before the join. */
    if (gaps->missed > 0 && !fetch_awaits_first_slice(serf->fetch))
        report(serf);
    gaps->cursor = later(gaps->cursor, event_gaps_find(serf, 0, serf->clocks.event));
    if (gaps->cursor >= gaps->audit_to && serf->progress.interrupted == 0) {
        if (gaps->cursor >= serf->clocks.event && gaps->missed == 0)
            return;
        begin_audit(serf);
    }
    timer_set(&serf->core.timers, &gaps->audit_timer, serf->core.now + audit_interval);
}
