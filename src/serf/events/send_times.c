/* The shared clock that orders coalescible events (see send_times.h). */
#include "send_times.h"

#include "serf_internal.h"

#include <assert.h>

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
        send_times_witness(serf,
                           read_clocks(serf).seconds * (NANOSECONDS_PER_S / NANOSECONDS_PER_US));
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

/* Returns whether the send time of `a` is far ahead of that of `b`, although `b` looks newer. The two then
 * come from clocks that were not shared, and the faster one would otherwise win for as long as it is
 * ahead. */
static bool is_implausible(const struct window_entry *a, const struct window_entry *b)
{
    uint64_t bound = a->ltime <= b->ltime ? SEND_TIME_LEAD_DOUBTFUL_US : SEND_TIME_LEAD_ABSURD_US;
    return a->send_time > b->send_time + bound && a->sent_at < b->sent_at;
}

bool send_times_is_later(const struct window_entry *a, const struct window_entry *b)
{
    assert(a->send_time != 0 && b->send_time != 0);
    return a->send_time > b->send_time ? !is_implausible(a, b) : is_implausible(b, a);
}
