/* The user events that wait to be coalesced (see held_events.h). */
#include "held_events.h"

#include "array.h"
#include "serf_internal.h"

#include <stdlib.h>

struct held_event {
    struct atom *name, *payload; /* references held */
    struct event_id id;
};

static void release(struct serf *serf, const struct held_event *event)
{
    intern_release(serf->core.pool, event->name);
    intern_release(serf->core.pool, event->payload);
}

static void drop_older(struct serf *serf, const struct held_event *newer)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < serf->held.count; i++) {
        const struct held_event *event = &serf->held.events[i];
        if (event->name != newer->name || event->id.ltime >= newer->id.ltime) {
            serf->held.events[kept++] = *event;
            continue;
        }
        user_event_supersede(serf, event->id);
        release(serf, event);
    }
    serf->held.count = kept;
}

bool held_events_add(struct serf *serf, const struct user_event *event)
{
    const struct serf_config *config = &serf->config;
    if (!event->coalesce || serf->state != SERF_ALIVE || config->user_coalesce_period == 0 ||
        config->user_quiescent_period == 0)
        return false;
    /* At the limit the wait ends for all, so that this event does not overtake them. */
    if (serf->held.count >= HELD_EVENTS_MAX)
        events_flush(serf);
    struct held_event *events = array_extend(serf->held.events, serf->held.count, sizeof *events);
    if (!events)
        return false;
    serf->held.events = events;
    struct held_event held = {.name = intern(serf->core.pool, event->name),
                              .payload = intern(serf->core.pool, event->payload),
                              .id = event->id};
    if (!held.name || !held.payload) {
        release(serf, &held);
        return false;
    }
    struct timer_heap *timers = &serf->core.timers;
    if (!timer_armed(&serf->held.quantum))
        timer_set(timers, &serf->held.quantum, serf->core.now + config->user_coalesce_period);
    timer_set(timers, &serf->held.quiescent, serf->core.now + config->user_quiescent_period);
    event_progress_begin(serf, event->id);
    drop_older(serf, &held);
    events[serf->held.count++] = held;
    return true;
}

void events_flush(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->held.quantum);
    timer_cancel(&serf->core.timers, &serf->held.quiescent);
    for (uint32_t i = 0; i < serf->held.count; i++) {
        const struct held_event *held = &serf->held.events[i];
        user_event_deliver(serf, &(struct user_event){.id = held->id,
                                                      .name = atom_span(held->name),
                                                      .payload = atom_span(held->payload),
                                                      .coalesce = true});
        release(serf, held);
    }
    serf->held.count = 0;
}

void held_events_fini(struct serf *serf)
{
    for (uint32_t i = 0; i < serf->held.count; i++)
        release(serf, &serf->held.events[i]);
    free(serf->held.events);
}
