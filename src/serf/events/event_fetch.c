/* The receiving side of a transfer in slices (see event_fetch.h).
 *
 * A fetch is a state machine. `transitions`, near the end of this file, shows what each input does
 * in each phase. */
#include "event_fetch.h"

#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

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

enum fetch_input_kind {
    INPUT_OFFER, /* a push/pull has named a member with more events */
    INPUT_TIMER,
    INPUT_SLICE,
    INPUT_END,     /* the source has nothing more */
    INPUT_REFUSAL, /* the source has reached its rate limit */
    INPUT_FAILURE, /* the request got no valid reply from the source */
    INPUT_KINDS,
};

struct fetch_input {
    const struct event_summary *summary; /* of an offer or a valid reply */
    const struct endpoint *dialed;       /* see event_fetch_offer */
    bool follows_jump;                   /* the same */
    const struct serf_push_pull *state;  /* of a valid reply */
    size_t size;                         /* its bytes */
    struct fetch_result *result;         /* filled in at the end */
};

/* --- questions --- */

static enum fetch_phase current_phase(const struct serf *serf)
{
    return serf->fetch ? serf->fetch->phase : PHASE_IDLE;
}

struct span event_fetch_source(const struct serf *serf)
{
    enum fetch_phase phase = current_phase(serf);
    return phase == PHASE_RECEIVING || phase == PHASE_PAUSED ? atom_span(serf->fetch->source)
                                                             : SPAN_EMPTY;
}

uint32_t event_fetch_stream(const struct serf *serf)
{
    enum fetch_phase phase = current_phase(serf);
    return phase == PHASE_CONTACTING || phase == PHASE_RECEIVING ? serf->fetch->stream : 0;
}

bool event_fetch_lacks_window(const struct serf *serf)
{
    return serf->window.floor > 0 && !event_window_first(&serf->window, serf->window.floor);
}

void event_fetch_check_invariants(const struct serf *serf)
{
    const struct event_fetch *fetch = serf->fetch;
    assert(!fetch || (fetch->phase != PHASE_IDLE && fetch->source && timer_armed(&fetch->timer)));
}

/* --- changing the phase --- */

static void enter(struct serf *serf, enum fetch_phase phase, uint64_t timeout)
{
    serf->fetch->phase = phase;
    timer_set(&serf->core.timers, &serf->fetch->timer, serf->core.now + timeout);
}

void event_fetch_stop(struct serf *serf)
{
    if (!serf->fetch)
        return;
    timer_cancel(&serf->core.timers, &serf->fetch->timer);
    intern_release(serf->core.pool, serf->fetch->source);
    free(serf->fetch);
    serf->fetch = NULL;
}

static uint64_t backoff(struct serf *serf, uint32_t attempts)
{
    uint64_t delay = retry_delay << (attempts < DOUBLINGS_MAX ? attempts : DOUBLINGS_MAX);
    return delay + random_below(&serf->core.random, delay);
}

static void shrink_slices(struct event_fetch *fetch)
{
    if (fetch->limit > SLICE_BYTES_MIN)
        fetch->limit /= 2;
}

static void fail(struct serf *serf, const struct fetch_input *input)
{
    (void)input;
    struct event_fetch *fetch = serf->fetch;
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
    shrink_slices(fetch);
    enter(serf, PHASE_RETRYING, backoff(serf, fetch->failures));
}

/* --- requests --- */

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

/* Enters `phase`, unless the request fails at once, which may end the fetch. */
static void request_slice(struct serf *serf, enum fetch_phase phase)
{
    struct event_fetch *fetch = serf->fetch;
    if (fetch->owed.index == 0)
        fetch->owed.ltime = first_owed(serf, fetch->owed.ltime);
    if (fetch->owed.ltime < serf->clocks.event)
        fetch->goal = GOAL_OWED;
    else
        fetch->goal = fetch->sweep.ltime < fetch->sweep_end ? GOAL_WINDOW : GOAL_IDS;
    fetch->requested_at = serf->core.now;
    fetch->stream = swim_partial_push_pull(serf->swim, &fetch->address);
    /* The stream times out sooner, but its report is lost if memory runs out. */
    enter(serf, phase, 3 * serf->config.swim.tcp_timeout);
    if (fetch->stream == 0)
        fail(serf, NULL);
}

static struct slice_cursor requested_cursor(const struct event_fetch *fetch)
{
    struct slice_cursor cursor = fetch->goal == GOAL_OWED ? fetch->owed : fetch->sweep;
    if (fetch->goal == GOAL_OWED)
        cursor.id_ltime = SLICE_CURSOR_END;
    if (fetch->goal == GOAL_IDS)
        cursor.ltime = SLICE_CURSOR_END;
    return cursor;
}

void event_fetch_write_request(struct serf *serf, uint32_t stream, struct buffer *out)
{
    /* The last request of a sweep, whose reply is empty. */
    struct event_summary summary = {.next = {.ltime = SLICE_CURSOR_END, .id_ltime = LTIME_MAX},
                                    .limit = SLICE_BYTES_MIN};
    if (stream == event_fetch_stream(serf))
        summary = (struct event_summary){.next = requested_cursor(serf->fetch),
                                         .limit = serf->fetch->limit};
    event_slice_write(serf, &(struct event_slice){}, serf->clocks.event, &summary, out);
}

static void resume(struct serf *serf, const struct fetch_input *input)
{
    (void)input;
    request_slice(serf, PHASE_RECEIVING);
}

/* Starts a push/pull with a member other than the source, whose address may be a foreign node's by
 * now. The reply offers a new source. */
static void ask_another_member(struct serf *serf)
{
    uint32_t source = member_table_find(&serf->core.table, atom_span(serf->fetch->source)), member;
    if (core_pick_alive(&serf->core, 1, &member, source) == 0)
        return;
    struct endpoint address = member_endpoint(&serf->core.table, member);
    swim_push_pull_with(serf->swim, &address);
}

static void retry(struct serf *serf, const struct fetch_input *input)
{
    (void)input;
    ask_another_member(serf);
    request_slice(serf, PHASE_CONTACTING);
}

/* --- offers --- */

static struct span offered_name(const struct event_summary *summary)
{
    return summary->source.size > 0 ? summary->source : summary->name;
}

/* Returns whether the offered member has itself just replied, and is thus known to be reachable. */
static bool is_direct(const struct fetch_input *offer)
{
    return offer->dialed && offer->summary->source.size == 0;
}

static struct endpoint advertised_address(const struct serf *serf, struct span name)
{
    return member_endpoint(&serf->core.table, member_table_find(&serf->core.table, name));
}

static void use_source(struct serf *serf, const struct fetch_input *offer)
{
    struct event_fetch *fetch = serf->fetch;
    struct span name = offered_name(offer->summary);
    intern_release(serf->core.pool, fetch->source);
    fetch->source = intern(serf->core.pool, name);
    if (!fetch->source) {
        event_fetch_stop(serf);
        return;
    }
    /* The dialed address may be a load balancer, and the advertised one out of date. */
    fetch->address = advertised_address(serf, name);
    fetch->other_address = is_direct(offer) ? *offer->dialed : fetch->address;
    fetch->result.is_initiator = offer->dialed != NULL;
    fetch->refusals = fetch->sweep.index = fetch->owed.index = 0;
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: Fetching past user events from %.*s", SPAN_PRINT(name));
    request_slice(serf, is_direct(offer) ? PHASE_RECEIVING : PHASE_CONTACTING);
}

static void start(struct serf *serf, const struct fetch_input *offer)
{
    serf->fetch = timer_heap_reserve(&serf->core.timers, 1) ? malloc(sizeof *serf->fetch) : NULL;
    if (!serf->fetch)
        return;
    /* After a partition, events can be missing without a gap, and only the sweep keeps them in order. */
    *serf->fetch =
        (struct event_fetch){.timer.kind = TIMER_EVENT_FETCH,
                             .limit = SLICE_BYTES_FIRST,
                             .owed.ltime = serf->exchange.has_met ? serf->clocks.event : 0,
                             .sweep_end = serf->clocks.event,
                             .continues_first_state = !serf->exchange.has_met,
                             .follows_jump = offer->follows_jump};
    use_source(serf, offer);
}

static bool is_alternative(const struct serf *serf, const struct fetch_input *offer)
{
    return is_direct(offer) && !span_equal(offer->summary->name, atom_span(serf->fetch->source));
}

static void switch_source(struct serf *serf, const struct fetch_input *offer)
{
    if (is_alternative(serf, offer))
        use_source(serf, offer);
}

/* A source that answers is kept, unless it goes on refusing. Both members expect requests now, so the
 * other one is told, or its shutdown would wait for them. */
static void pick_source(struct serf *serf, const struct fetch_input *offer)
{
    if (!is_alternative(serf, offer))
        return;
    bool is_stalled = serf->fetch->refusals >= REFUSALS_STALLED;
    struct endpoint declined =
        is_stalled ? serf->fetch->address : advertised_address(serf, offer->summary->name);
    swim_partial_push_pull(serf->swim, &declined);
    if (is_stalled)
        use_source(serf, offer);
}

/* --- replies --- */

static void accept_fetched(struct serf *serf, const struct user_event *received)
{
    uint64_t elapsed = serf->core.now - serf->fetch->requested_at;
    struct user_event event = *received;
    event_cutoff_correct_transit(&serf->cutoff, &event, elapsed);
    event_slice_accept(serf, &event,
                       !serf->fetch->continues_first_state && !serf->exchange.replaying &&
                           elapsed < fast_slice_time);
}

static void merge_slice(struct serf *serf, const struct serf_push_pull *state,
                        const struct event_summary *summary)
{
    uint64_t clock = serf->clocks.event;
    event_slice_merge(serf, state, summary->floor, accept_fetched);
    serf->fetch->result.some_missed |= evicted_events_merge(serf, summary);
    serf->fetch->progress = PROGRESS_SLICES;
    event_gaps_notice(serf, clock);
}

static void adapt_limit(struct serf *serf, size_t received)
{
    struct event_fetch *fetch = serf->fetch;
    uint64_t elapsed = serf->core.now - fetch->requested_at,
             timeout = serf->config.swim.tcp_timeout;
    if (elapsed > timeout / SHRINK_DIVISOR)
        shrink_slices(fetch);
    else if (elapsed < timeout / GROW_DIVISOR && received > fetch->limit / 2 &&
             fetch->limit < EVENT_SLICE_BYTES_MAX)
        fetch->limit *= 2;
}

/* Newcomers that met each other first all see the clock jump, and would report the times before the
 * window as missed unless they soon learn how old those are. A push/pull names the source. A member
 * whose offer has already brought the oldest events must pass that on too, or the chain ends
 * there. */
static void refer_successors(struct serf *serf)
{
    const struct neighbors *successors = &serf->overlay.topology.successors;
    if (serf->fetch->continues_first_state || serf->fetch->progress != PROGRESS_NONE ||
        !(serf->fetch->follows_jump || event_fetch_lacks_window(serf)))
        return;
    serf->fetch->progress = PROGRESS_REFERRED;
    for (uint32_t i = 0; i < successors->count && i < OVERLAY_RINGS; i++) {
        if (!overlay_is_live_peer(serf, successors->members[i]))
            continue;
        struct endpoint address = member_endpoint(&serf->core.table, successors->members[i]);
        swim_push_pull_with(serf->swim, &address);
    }
}

/* Events that are only kept for others must not monopolize a slow link, unless their source is about
 * to go away. */
static void continue_fetch(struct serf *serf, bool is_urgent)
{
    const struct member_table *table = &serf->core.table;
    uint32_t source = member_table_find(table, atom_span(serf->fetch->source));
    bool stays = source != MEMBER_NONE && member_at(table, source)->status == STATUS_ALIVE;
    uint64_t pause = serf->config.swim.tcp_timeout / GROW_DIVISOR;
    if (stays && !is_urgent && serf->core.now - serf->fetch->requested_at >= pause)
        enter(serf, PHASE_PAUSED, pause);
    else
        request_slice(serf, PHASE_RECEIVING);
}

static void advance(struct serf *serf, const struct fetch_input *reply)
{
    struct event_fetch *fetch = serf->fetch;
    const struct event_summary *summary = reply->summary;
    uint64_t delivered = serf->metrics.events;
    fetch->failures = fetch->refusals = 0;
    if (summary->more)
        refer_successors(serf);
    merge_slice(serf, reply->state, summary);
    if (fetch->goal != GOAL_OWED)
        fetch->sweep = summary->next;
    else
        fetch->owed =
            summary->more ? summary->next : (struct slice_cursor){.ltime = serf->clocks.event};
    adapt_limit(serf, reply->size);
    continue_fetch(serf, serf->metrics.events > delivered || summary->stopping);
}

static void finish(struct serf *serf, const struct fetch_input *reply)
{
    merge_slice(serf, reply->state, reply->summary);
    *reply->result = serf->fetch->result;
    reply->result->summary = *reply->summary;
    reply->result->address = serf->fetch->address;
    event_fetch_stop(serf);
}

static void back_off(struct serf *serf, const struct fetch_input *reply)
{
    (void)reply;
    serf->fetch->failures = 0;
    refer_successors(serf);
    enter(serf, PHASE_PAUSED, backoff(serf, ++serf->fetch->refusals));
}

/* --- the state machine --- */

typedef void fetch_action(struct serf *serf, const struct fetch_input *input);

/* NULL marks what cannot happen: only a pending request has a reply, and only a fetch a timer. */
/* clang-format off */
static fetch_action *const transitions[PHASES][INPUT_KINDS] = {
    /*                    offer          timer   slice    end     refusal   failure */
    [PHASE_IDLE]       = {start,         NULL,   NULL,    NULL,   NULL,     NULL},
    [PHASE_CONTACTING] = {switch_source, retry,  advance, finish, back_off, fail},
    [PHASE_RECEIVING]  = {pick_source,   resume, advance, finish, back_off, fail},
    [PHASE_PAUSED]     = {pick_source,   resume, NULL,    NULL,   NULL,     NULL},
    [PHASE_RETRYING]   = {switch_source, retry,  NULL,    NULL,   NULL,     NULL},
};
/* clang-format on */

static void handle(struct serf *serf, enum fetch_input_kind kind, const struct fetch_input *input)
{
    fetch_action *action = transitions[current_phase(serf)][kind];
    assert(action);
    action(serf, input);
}

void event_fetch_offer(struct serf *serf, const struct event_summary *summary,
                       const struct endpoint *dialed, bool follows_jump)
{
    uint32_t member = member_table_find(&serf->core.table, offered_name(summary));
    if (member != MEMBER_NONE && member != serf->core.self)
        handle(serf, INPUT_OFFER,
               &(struct fetch_input){
                   .summary = summary, .dialed = dialed, .follows_jump = follows_jump});
}

void event_fetch_timer(struct serf *serf)
{
    handle(serf, INPUT_TIMER, NULL);
}

static enum fetch_input_kind read_reply(struct serf *serf, struct span bytes,
                                        struct serf_push_pull *state, struct event_summary *summary)
{
    if (!event_summary_read_state(bytes, state, summary) ||
        !span_equal(summary->name, atom_span(serf->fetch->source)) ||
        !event_slice_visit(NULL, state->events, NULL) ||
        !lamport_time_is_plausible(serf, "a state", state->event_ltime))
        return INPUT_FAILURE;
    if (!summary->more)
        return serf->fetch->goal == GOAL_OWED ? INPUT_SLICE : INPUT_END;
    const struct slice_cursor asked = requested_cursor(serf->fetch), next = summary->next;
    bool has_moved =
        next.ltime != asked.ltime || next.index != asked.index || next.id_ltime != asked.id_ltime;
    return has_moved ? INPUT_SLICE : INPUT_REFUSAL;
}

bool event_fetch_take_reply(struct serf *serf, uint32_t stream, struct span bytes,
                            struct fetch_result *result)
{
    struct serf_push_pull state;
    struct event_summary summary;
    assert(stream != 0);
    if (stream != event_fetch_stream(serf))
        return false;
    enum fetch_input_kind kind = read_reply(serf, bytes, &state, &summary);
    const struct fetch_input reply = {
        .summary = &summary, .state = &state, .size = bytes.size, .result = result};
    handle(serf, kind, &reply);
    return kind == INPUT_END;
}
