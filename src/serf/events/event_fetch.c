/* The receiving side of a transfer in slices (see event_fetch.h). */
#include "event_fetch.h"

#include "serf_internal.h"

#include <assert.h>

enum {
    SLICE_BYTES_FIRST = 32768,
    SLICE_BYTES_MIN = 2048,
    /* A slice should take between these fractions of tcp_timeout. */
    GROW_DIVISOR = 5,
    SHRINK_DIVISOR = 2,
    DOUBLINGS_MAX = 4,    /* of retry_delay */
    REFUSALS_STALLED = 3, /* after which another source is welcome */
};

static const uint64_t retry_delay = 50 * NANOSECONDS_PER_MS;
/* A link on which a slice takes longer could not carry the three copies of a rebroadcast. */
static const uint64_t fast_slice_time = 250 * NANOSECONDS_PER_MS;

void event_fetch_stop(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->fetch.timer);
    intern_release(serf->core.pool, serf->fetch.source);
    serf->fetch.source = NULL;
    serf->fetch.stream = 0;
}

struct span event_fetch_source(const struct serf *serf)
{
    return serf->fetch.source && serf->fetch.confirmed ? atom_span(serf->fetch.source) : SPAN_EMPTY;
}

bool event_fetch_may_supersede(const struct serf *serf, uint64_t ltime)
{
    const struct event_fetch *fetch = &serf->fetch;
    return fetch->source && fetch->sweep.ltime < fetch->end &&
           (ltime <= fetch->sweep.ltime || event_gaps_find(serf, ltime, fetch->end) < fetch->end);
}

/* --- requests --- */

static void back_off(struct serf *serf, uint32_t attempts)
{
    uint64_t delay = retry_delay << (attempts < DOUBLINGS_MAX ? attempts : DOUBLINGS_MAX);
    timer_set(&serf->core.timers, &serf->fetch.timer,
              serf->core.now + delay + random_below(&serf->core.random, delay));
}

static void shrink_slices(struct event_fetch *fetch)
{
    if (fetch->limit > SLICE_BYTES_MIN)
        fetch->limit /= 2;
}

static void fail(struct serf *serf)
{
    struct event_fetch *fetch = &serf->fetch;
    if (++fetch->failures == FETCH_FAILURES_MAX) {
        serf_log(
            serf, serf->state == SERF_ALIVE ? LOG_LEVEL_WARN : LOG_LEVEL_DEBUG,
            "serf: Failed to fetch past user events from %.*s; retrying after the next push/pull",
            SPAN_PRINT(atom_span(fetch->source)));
        event_fetch_stop(serf);
        return;
    }
    struct endpoint failed = fetch->address;
    fetch->address = fetch->other_address;
    fetch->other_address = failed;
    fetch->stream = 0;
    fetch->confirmed = false;
    shrink_slices(fetch);
    back_off(serf, fetch->failures);
}

/* Returns the first time from `from` on with an event that has yet to run here, or the clock. */
static uint64_t first_owed(const struct serf *serf, uint64_t from)
{
    uint64_t first = event_gaps_find(serf, from, serf->clocks.event);
    for (uint32_t i = 0; i < serf->progress.count; i++) {
        const struct unfinished_event *event = &serf->progress.events[i];
        if (event->state == EVENT_INTERRUPTED && event->id.ltime >= from && event->id.ltime < first)
            first = event->id.ltime;
    }
    return first;
}

static void request_slice(struct serf *serf)
{
    struct event_fetch *fetch = &serf->fetch;
    assert(fetch->source);
    if (fetch->urgent.index == 0)
        fetch->urgent.ltime = first_owed(serf, fetch->urgent.ltime);
    fetch->urgent.id_ltime = UINT64_MAX;
    fetch->is_urgent = fetch->urgent.ltime < serf->clocks.event;
    fetch->requested_at = serf->core.now;
    fetch->stream = swim_partial_push_pull(serf->swim, &fetch->address);
    /* The stream times out sooner, but its report is lost if memory runs out. */
    timer_set(&serf->core.timers, &fetch->timer,
              serf->core.now + 3 * serf->config.swim.tcp_timeout);
    if (fetch->stream == 0)
        fail(serf);
}

/* Starts a push/pull with a member other than the source, whose address may be a foreign node's by
 * now. The reply offers a new source. */
static void ask_another_member(struct serf *serf)
{
    uint32_t source = member_table_find(&serf->core.table, atom_span(serf->fetch.source)), member;
    if (core_pick_alive(&serf->core, 1, &member, source) == 0)
        return;
    struct endpoint address = member_endpoint(&serf->core.table, member);
    swim_push_pull_with(serf->swim, &address);
}

void event_fetch_timer(struct serf *serf)
{
    if (serf->fetch.failures > 0)
        ask_another_member(serf);
    request_slice(serf);
}

void event_fetch_write_request(struct serf *serf, struct buffer *out)
{
    const struct event_fetch *fetch = &serf->fetch;
    const struct event_summary summary = {.next = fetch->is_urgent ? fetch->urgent : fetch->sweep,
                                          .limit = fetch->limit};
    event_slice_write(serf, &(struct event_slice){0}, serf->clocks.event, &summary, out);
}

/* --- starting --- */

static bool wants_source(const struct event_fetch *fetch, struct span name, bool confirmed)
{
    bool is_stalled = !fetch->confirmed || fetch->refusals >= REFUSALS_STALLED;
    return !fetch->source ||
           (is_stalled && confirmed && !span_equal(name, atom_span(fetch->source)));
}

void event_fetch_start(struct serf *serf, const struct event_summary *summary,
                       const struct endpoint *dialed)
{
    struct event_fetch *fetch = &serf->fetch;
    bool is_referral = summary->source.size > 0, confirmed = dialed && !is_referral;
    struct span name = is_referral ? summary->source : summary->name;
    uint32_t member = member_table_find(&serf->core.table, name);
    if (member == MEMBER_NONE || member == serf->core.self || !wants_source(fetch, name, confirmed))
        return;
    struct atom *source = intern(serf->core.pool, name);
    if (!source)
        return;
    /* After a partition, events can be missing without a gap, and only the sweep keeps them in order. */
    if (!fetch->source)
        *fetch =
            (struct event_fetch){.timer.kind = TIMER_EVENT_FETCH,
                                 .limit = SLICE_BYTES_FIRST,
                                 .urgent.ltime = serf->exchange.has_met ? serf->clocks.event : 0,
                                 .end = serf->clocks.event,
                                 .is_first = !serf->exchange.has_met};
    intern_release(serf->core.pool, fetch->source);
    fetch->source = source;
    /* The dialed address may be a load balancer, and the advertised one out of date. */
    fetch->address = member_endpoint(&serf->core.table, member);
    fetch->other_address = confirmed ? *dialed : fetch->address;
    fetch->confirmed = confirmed;
    fetch->from_reply = dialed != NULL;
    fetch->refusals = fetch->sweep.index = fetch->urgent.index = 0;
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: Fetching past user events from %.*s", SPAN_PRINT(name));
    request_slice(serf);
}

/* --- replies --- */

static void accept_fetched(struct serf *serf, const struct user_event *received)
{
    uint64_t elapsed = serf->core.now - serf->fetch.requested_at;
    struct user_event event = *received;
    event_cutoff_correct_transit(&serf->cutoff, &event, elapsed);
    event_slice_accept(serf, &event,
                       !serf->fetch.is_first && !serf->exchange.replaying &&
                           elapsed < fast_slice_time);
}

static void merge_slice(struct serf *serf, const struct serf_push_pull *state,
                        const struct event_summary *summary)
{
    uint64_t clock = serf->clocks.event;
    event_slice_merge(serf, state, accept_fetched);
    serf->fetch.some_missed |= evicted_events_merge(serf, summary);
    serf->fetch.has_slice = true;
    event_gaps_notice(serf, clock);
}

static void adapt_limit(struct serf *serf, size_t received)
{
    struct event_fetch *fetch = &serf->fetch;
    uint64_t elapsed = serf->core.now - fetch->requested_at,
             timeout = serf->config.swim.tcp_timeout;
    if (elapsed > timeout / SHRINK_DIVISOR)
        shrink_slices(fetch);
    else if (elapsed < timeout / GROW_DIVISOR && received > fetch->limit / 2 &&
             fetch->limit < EVENT_SLICE_BYTES_MAX)
        fetch->limit *= 2;
}

bool event_fetch_lacks_window(const struct serf *serf)
{
    return serf->window.floor > 0 && !event_window_first(&serf->window, serf->window.floor);
}

/* Newcomers that met each other first all see the clock jump, and would report the times before the
 * window as missed unless they soon learn how old those are. A push/pull names the source. */
static void refer_successors(struct serf *serf)
{
    const struct neighbors *successors = &serf->overlay.topology.successors;
    if (serf->fetch.is_first || serf->fetch.has_referred || !event_fetch_lacks_window(serf))
        return;
    serf->fetch.has_referred = true;
    for (uint32_t i = 0; i < successors->count && i < OVERLAY_RINGS; i++) {
        if (!overlay_is_live_peer(serf, successors->members[i]))
            continue;
        struct endpoint address = member_endpoint(&serf->core.table, successors->members[i]);
        swim_push_pull_with(serf->swim, &address);
    }
}

/* Events that are only kept for others must not monopolize a slow link, unless their source is about
 * to go away. */
static void continue_fetch(struct serf *serf, bool some_delivered)
{
    const struct member_table *table = &serf->core.table;
    uint32_t source = member_table_find(table, atom_span(serf->fetch.source));
    bool stays = source != MEMBER_NONE && member_at(table, source)->status == STATUS_ALIVE;
    uint64_t pause = serf->config.swim.tcp_timeout / GROW_DIVISOR;
    if (stays && !some_delivered && serf->core.now - serf->fetch.requested_at >= pause)
        timer_set(&serf->core.timers, &serf->fetch.timer, serf->core.now + pause);
    else
        request_slice(serf);
}

static bool is_refusal(const struct event_summary *summary, const struct slice_cursor *asked)
{
    return summary->more && summary->next.ltime == asked->ltime &&
           summary->next.index == asked->index && summary->next.id_ltime == asked->id_ltime;
}

bool event_fetch_take_reply(struct serf *serf, uint32_t stream, struct span bytes,
                            struct event_summary *summary)
{
    struct event_fetch *fetch = &serf->fetch;
    struct slice_cursor *cursor = fetch->is_urgent ? &fetch->urgent : &fetch->sweep;
    struct serf_push_pull state;
    if (stream != fetch->stream)
        return false;
    if (!event_summary_read_state(bytes, &state, summary) ||
        !span_equal(summary->name, atom_span(fetch->source)) ||
        !event_slice_visit(NULL, state.events, NULL) ||
        !lamport_time_is_plausible(serf, "a state", state.event_ltime)) {
        fail(serf);
        return false;
    }
    fetch->stream = fetch->failures = 0;
    fetch->confirmed = true;
    if (summary->more && !fetch->has_slice)
        refer_successors(serf);
    if (is_refusal(summary, cursor)) {
        back_off(serf, ++fetch->refusals);
        return false;
    }
    fetch->refusals = 0;
    uint64_t delivered = serf->metrics.events;
    merge_slice(serf, &state, summary);
    if (!summary->more && !fetch->is_urgent) {
        event_fetch_stop(serf);
        return true;
    }
    *cursor = summary->more ? summary->next : (struct slice_cursor){.ltime = serf->clocks.event};
    if (fetch->sweep.ltime >= fetch->end) /* it would never catch up with a steady stream */
        fetch->sweep.ltime = UINT64_MAX;
    adapt_limit(serf, bytes.size);
    continue_fetch(serf, serf->metrics.events > delivered);
    return false;
}
