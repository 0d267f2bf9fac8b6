/* The shared clock that orders coalescible events (see send_times.h). */
#include "send_times.h"

#include "serf_internal.h"

#include <assert.h>

/* A send time that leads by more than the first of these loses if both the Lamport times and the
 * ages contradict it. Beyond the second, the ages are enough. An age omits the time that an event
 * spends in a paused process or a suspended machine, so the bounds must be longer than those last. */
static constexpr uint64_t lead_doubtful_us = 10 * NANOSECONDS_PER_MINUTE / NANOSECONDS_PER_US;
static constexpr uint64_t lead_absurd_us =
    UINT64_C(180) * 24 * 60 * NANOSECONDS_PER_MINUTE / NANOSECONDS_PER_US;

/* Ages differ between members by the time in transit, so they must not settle a smaller one. */
static constexpr int64_t disagreement_min_us = NANOSECONDS_PER_S / NANOSECONDS_PER_US;

static uint64_t read_clock(const struct serf *serf)
{
    return serf->core.now / NANOSECONDS_PER_US + serf->send_times.offset;
}

static void set_clock(struct serf *serf, uint64_t send_time)
{
    serf->send_times.offset = send_time - serf->core.now / NANOSECONDS_PER_US;
}

void send_times_witness(struct serf *serf, uint64_t send_time)
{
    if (send_time <= SEND_TIME_MAX && send_time >= read_clock(serf))
        set_clock(serf, send_time + 1);
}

/* The wall clock is read anew each time, because a machine may set it only after the agent's start. */
static uint64_t current_send_time(struct serf *serf)
{
    if (serf->send_times.source != SEND_TIMES_SHARED)
        send_times_witness(serf, wall_clock_us(serf));
    return read_clock(serf) <= SEND_TIME_MAX ? read_clock(serf) : 0;
}

uint64_t send_times_next(struct serf *serf)
{
    return serf->send_times.source == SEND_TIMES_NONE ? 0 : current_send_time(serf);
}

void send_times_describe(struct serf *serf, struct event_summary *summary)
{
    if (!serf_uses(serf, SERF_MECHANISM_SEND_TIMES))
        return;
    summary->send_time = current_send_time(serf);
    summary->send_time_is_own = serf->send_times.source != SEND_TIMES_SHARED;
}

/* The clock may go back, but it stays ahead of every send time that another member may know. */
static void adopt(struct serf *serf, uint64_t send_time, uint64_t sent_below)
{
    set_clock(serf, send_time);
    for (uint64_t ltime = serf->window.floor; ltime < sent_below; ltime++)
        for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
             entry = event_window_next(entry))
            send_times_witness(serf, entry->send_time);
}

void send_times_meet(struct serf *serf, const struct event_summary *summary, uint64_t sent_below)
{
    bool is_shared = serf->send_times.source == SEND_TIMES_SHARED;
    if (summary->send_time == 0 || summary->send_time > SEND_TIME_MAX) {
        serf->send_times.source = is_shared ? SEND_TIMES_SHARED : SEND_TIMES_NONE;
        return;
    }
    if (!is_shared && !summary->send_time_is_own)
        adopt(serf, summary->send_time, sent_below);
    else if (!is_shared || !summary->send_time_is_own)
        send_times_witness(serf, summary->send_time);
    serf->send_times.source = SEND_TIMES_SHARED;
}

/* The next two functions are asked if `a` has the higher send time, and return whether `b` is later
 * all the same. */

/* The send times come from groups that have never met, and one of them has a wrong clock. The faster
 * one would otherwise win for as long as it is ahead. */
static bool is_implausible(const struct window_entry *a, const struct window_entry *b)
{
    uint64_t bound = a->ltime <= b->ltime ? lead_doubtful_us : lead_absurd_us;
    return a->send_time > b->send_time + bound && a->sent_at < b->sent_at;
}

/* The wall times say that `b` is later, and the ages, with this error, take their side. */
static bool is_outvoted(const struct window_entry *a, const struct window_entry *b, int64_t error)
{
    int64_t by_wall_time = (int64_t)(event_wall_time(b->send_time, b->wall_time) -
                                     event_wall_time(a->send_time, a->wall_time));
    if (by_wall_time <= 0)
        return false;
    int64_t by_send_time = (int64_t)(b->send_time - a->send_time);
    int64_t by_age =
        b->sent_at / (int64_t)NANOSECONDS_PER_US - a->sent_at / (int64_t)NANOSECONDS_PER_US;
    return by_wall_time - by_send_time > disagreement_min_us && by_age + error > 0 &&
           by_age - error > (by_wall_time + by_send_time) / 2;
}

bool send_times_is_later(const struct window_entry *entry, const struct window_entry *event)
{
    assert(entry->send_time != 0 && event->send_time != 0);
    int64_t error = entry->body ? 0 : WALL_CLOCK_ERROR_MAX / (int64_t)NANOSECONDS_PER_US;
    if (entry->send_time > event->send_time)
        return !is_implausible(entry, event) && !is_outvoted(entry, event, error);
    return is_implausible(event, entry) || is_outvoted(event, entry, error);
}
