/* The checker of the delivery guarantee (see guarantee.h). */
#include "guarantee.h"

#include "serf_internal.h"
#include "simulation_internal.h"

#include <inttypes.h>
#include <stdlib.h>

enum { HANDLERS = 2, ALL_HANDLERS = (1 << HANDLERS) - 1, DEPLOY_EVERY = 3, NUMBER_SIZE = 4 };

static const uint64_t handler_time = 100 * NANOSECONDS_PER_MS;
/* A member can list its first peer this long before their push/pull has ended. */
static const uint64_t joining_time = 2 * NANOSECONDS_PER_S;
/* An event's age omits its time in transit, so it can look this much younger than it is. */
static const uint64_t transit_time = 3 * NANOSECONDS_PER_S;

struct waiting_event {
    struct event_id id;
    uint32_t number;
};

struct history {
    uint64_t began;
    uint64_t in_cluster;          /* since when; TIME_NEVER until then */
    uint64_t newest_deploy;       /* the Lamport time of the last one that ran */
    uint64_t missed;              /* as reported by the core */
    uint8_t ran[USER_EVENTS_MAX]; /* a bit for each handler */

    /* The handler queue of the current instance, which receives each event at most once. */
    struct waiting_event queue[USER_EVENTS_MAX];
    uint32_t next, count;
    uint64_t next_due;
};

struct guarantee {
    struct history *histories; /* owned; by member */
    bool formed;               /* all members have agreed once, and were then in the cluster */
    uint64_t pauses, jumps;    /* their total durations */
    bool from_cluster[USER_EVENTS_MAX]; /* the sender was in the cluster */
};

struct guarantee *guarantee_new(uint32_t member_count)
{
    struct guarantee *guarantee = sim_allocate(1, sizeof *guarantee);
    guarantee->histories = sim_allocate(member_count, sizeof *guarantee->histories);
    return guarantee;
}

void guarantee_free(struct guarantee *guarantee)
{
    if (guarantee)
        free(guarantee->histories);
    free(guarantee);
}

void guarantee_started(struct simulation *simulation, uint32_t member, bool restored)
{
    struct history *history = &simulation->guarantee->histories[member];
    if (!restored) {
        memset(history, 0, sizeof *history);
        history->began = simulation->now;
    }
    /* An instance that never completed a push/pull has left nothing to come back to. */
    if (!simulation->machines[member].serf->cutoff.joined)
        history->in_cluster = TIME_NEVER;
    history->next = history->count = 0;
}

void guarantee_paused(struct guarantee *guarantee, uint64_t duration)
{
    guarantee->pauses += duration;
}

void guarantee_jumped(struct guarantee *guarantee, uint64_t by)
{
    guarantee->jumps += by;
}

static bool is_deploy(uint32_t event)
{
    return event % DEPLOY_EVERY == 0;
}

/* Returns UINT32_MAX for a payload that guarantee_send has not made. */
static uint32_t number_in(struct span payload)
{
    uint32_t number = 0;
    for (size_t i = 0; i < payload.size; i++)
        number = number << 8 | payload.data[i];
    return payload.size == NUMBER_SIZE && number < USER_EVENTS_MAX ? number : UINT32_MAX;
}

static void note_formation(struct simulation *simulation)
{
    struct guarantee *guarantee = simulation->guarantee;
    if (guarantee->formed || !simulation->checker->agrees ||
        simulation->up_count < simulation->member_count)
        return;
    guarantee->formed = true;
    for (uint32_t member = 0; member < simulation->member_count; member++)
        guarantee->histories[member].in_cluster = simulation->now;
}

void guarantee_send(struct simulation *simulation, struct machine *machine, uint32_t event)
{
    struct guarantee *guarantee = simulation->guarantee;
    BUFFER(payload, NUMBER_SIZE);
    buffer_append_u32(&payload, event);
    guarantee->from_cluster[event] = guarantee->histories[machine->number].in_cluster != TIME_NEVER;
    serf_user_event(machine->serf, machine_now(simulation, machine),
                    span_text(is_deploy(event) ? "deploy" : "job"), buffer_span(&payload),
                    is_deploy(event), IGNORED_ERROR);
}

/* --- while the scenario runs --- */

static void note_joins(struct simulation *simulation, struct history *history,
                       const struct effect *effect)
{
    note_formation(simulation);
    for (size_t i = 0; effect->members.type == MEMBER_EVENT_JOIN && i < effect->members.count;
         i++) {
        uint32_t peer = machine_number(effect->members.members[i].name);
        if (history->in_cluster == TIME_NEVER && peer < simulation->member_count &&
            simulation->guarantee->formed &&
            simulation->guarantee->histories[peer].in_cluster != TIME_NEVER)
            history->in_cluster = simulation->now;
    }
}

static void queue_event(struct simulation *simulation, struct history *history,
                        const struct effect *effect)
{
    uint32_t number = number_in(effect->user.payload);
    if (number == UINT32_MAX || history->count == USER_EVENTS_MAX)
        return;
    if (history->next == history->count)
        history->next_due = simulation->now + handler_time;
    history->queue[history->count++] =
        (struct waiting_event){{effect->user.ltime, effect->user.mark}, number};
}

void guarantee_effect(struct simulation *simulation, struct machine *machine,
                      const struct effect *effect)
{
    struct history *history = &simulation->guarantee->histories[machine->number];
    if (effect->kind == EFFECT_RECORD)
        buffer_append_span(&machine->snapshot, effect->record.lines);
    else if (effect->kind == EFFECT_MEMBER_EVENT)
        note_joins(simulation, history, effect);
    else if (effect->kind == EFFECT_USER_EVENT)
        queue_event(simulation, history, effect);
    else if (effect->kind == EFFECT_EVENTS_MISSED)
        history->missed += effect->missed.count;
}

static void run_handler(struct simulation *simulation, uint32_t member,
                        const struct waiting_event *event, uint32_t handler)
{
    struct history *history = &simulation->guarantee->histories[member];
    uint64_t sent = simulation->checker->deliveries.event_times[event->number];
    const char *fault = NULL;
    if (history->ran[event->number] >> handler & 1)
        fault = "for the second time";
    else if (sent + transit_time + simulation->guarantee->pauses < history->began)
        fault = "although it is older than the member";
    else if (is_deploy(event->number) && event->id.ltime < history->newest_deploy)
        fault = "after a newer deploy";
    if (fault)
        checker_violate(simulation->checker, INVARIANT_GUARANTEE, simulation->now, member,
                        CHECKER_NO_MEMBER, "it ran a handler for user event %" PRIu32 " %s",
                        event->number, fault);
    history->ran[event->number] |= (uint8_t)(1 << handler);
    if (is_deploy(event->number))
        history->newest_deploy = event->id.ltime;
}

void guarantee_run_handlers(struct simulation *simulation, struct machine *machine)
{
    struct history *history = &simulation->guarantee->histories[machine->number];
    for (; history->next < history->count && history->next_due <= simulation->now;
         history->next_due += handler_time) {
        const struct waiting_event *event = &history->queue[history->next];
        uint32_t handler = serf_event_handler_has_run(machine->serf, event->id, 0) ? 1 : 0;
        run_handler(simulation, machine->number, event, handler);
        if (handler + 1 < HANDLERS) {
            serf_event_handler_finished(machine->serf, event->id, handler);
        } else {
            serf_event_finished(machine->serf, event->id);
            history->next++;
        }
    }
}

/* --- at the end --- */

/* Stores the Lamport time of each event that the member holds. */
static void find_held(const struct serf *serf, uint64_t ltimes[USER_EVENTS_MAX])
{
    for (uint64_t ltime = serf->window.floor; ltime < serf->clocks.event; ltime++)
        for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
             entry = event_window_next(entry)) {
            uint32_t number =
                entry->body ? number_in(event_window_event(entry).payload) : UINT32_MAX;
            if (number != UINT32_MAX)
                ltimes[number] = ltime;
        }
}

/* Marks the events that the member's current instance has received. */
static void find_received(const struct history *history, bool received[USER_EVENTS_MAX])
{
    for (uint32_t i = 0; i < history->count; i++)
        received[history->queue[i].number] = true;
}

/* Returns the Lamport time of the newest deploy that is held or that any member has run. */
static uint64_t newest_deploy(const struct simulation *simulation, const uint64_t *held)
{
    uint64_t newest = 0;
    for (uint32_t event = 0; event < USER_EVENTS_MAX; event += DEPLOY_EVERY)
        newest = held[event] > newest ? held[event] : newest;
    for (uint32_t member = 0; member < simulation->member_count; member++)
        if (simulation->guarantee->histories[member].newest_deploy > newest)
            newest = simulation->guarantee->histories[member].newest_deploy;
    return newest;
}

static bool is_owed(const struct simulation *simulation, const struct history *history,
                    uint32_t event)
{
    const struct guarantee *guarantee = simulation->guarantee;
    return guarantee->from_cluster[event] && history->in_cluster != TIME_NEVER &&
           simulation->checker->deliveries.event_times[event] >
               history->in_cluster + joining_time + guarantee->jumps;
}

static void check_history(struct simulation *simulation, uint32_t member, const uint64_t *held,
                          const bool *received)
{
    const struct history *history = &simulation->guarantee->histories[member];
    const struct deliveries *deliveries = &simulation->checker->deliveries;
    uint64_t newest = newest_deploy(simulation, held), left_out = 0;
    for (uint32_t event = 0; event < deliveries->event_count; event++) {
        if (history->ran[event] == ALL_HANDLERS)
            continue;
        left_out += held[event] == 0;
        bool lost = held[event] > 0 && (!is_deploy(event) || held[event] == newest);
        bool silent =
            held[event] == 0 && received[event] && !is_deploy(event) && history->missed == 0;
        if ((lost || silent) && is_owed(simulation, history, event))
            checker_violate(simulation->checker, INVARIANT_GUARANTEE, simulation->now, member,
                            CHECKER_NO_MEMBER,
                            "it never ran user event %" PRIu32 ", sent at %.1f s%s", event,
                            (double)deliveries->event_times[event] / NANOSECONDS_PER_S,
                            silent ? ", and reported no missed events" : "");
    }
    if (history->missed > left_out)
        checker_violate(simulation->checker, INVARIANT_GUARANTEE, simulation->now, member,
                        CHECKER_NO_MEMBER, "it reported %" PRIu64 " missed events, not %" PRIu64,
                        history->missed, left_out);
}

void guarantee_finish(struct simulation *simulation)
{
    uint64_t *held = sim_allocate(USER_EVENTS_MAX, sizeof *held);
    bool *received = sim_allocate(USER_EVENTS_MAX, sizeof *received);
    for (uint32_t i = 0; i < simulation->up_count; i++) {
        find_held(simulation->machines[simulation->up[i]].serf, held);
        find_received(&simulation->guarantee->histories[simulation->up[i]], received);
    }
    for (uint32_t i = 0; i < simulation->up_count; i++)
        check_history(simulation, simulation->up[i], held, received);
    free(received);
    free(held);
}
