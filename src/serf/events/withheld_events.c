/* Local user events that were sent while the member was alone (see withheld_events.h). */
#include "withheld_events.h"

#include "serf_internal.h"

#include <stdlib.h>

struct withheld_event {
    struct user_event event;
    struct atom *body; /* keeps the spans valid; reference held */
};

bool withheld_events_add(struct serf *serf, uint64_t ltime)
{
    struct withheld_events *withheld = &serf->withheld;
    if (core_other_live_count(&serf->core) > 0)
        return false;
    if (withheld->count == 0)
        withheld->first = ltime;
    /* If events from others have come in between, theirs must not be moved. */
    withheld->keep_times |= withheld->first + withheld->count != ltime;
    withheld->keep_times |= serf->exchange.has_met;
    withheld->count = ltime + 1 - withheld->first;
    return true;
}

uint64_t withheld_events_clock(const struct serf *serf)
{
    const struct withheld_events *withheld = &serf->withheld;
    if (withheld->count == 0 || withheld->keep_times)
        return serf->clocks.event;
    return withheld->first > serf->window.floor ? withheld->first : serf->window.floor;
}

void withheld_events_compare(struct serf *serf, const struct user_event *event)
{
    struct withheld_events *withheld = &serf->withheld;
    if (!event->coalesce || withheld->keep_times)
        return;
    uint64_t newest = event_window_newest(serf, event_topic(event->name));
    const struct window_entry *own =
        newest >= withheld->first ? event_window_first(serf, newest) : NULL;
    withheld->keep_times = own && own->sent_at < event->sent_at;
}

/* Copies the events that are still in the window, and returns their number. */
static uint32_t collect(struct serf *serf, struct withheld_event *events, bool moves)
{
    const struct withheld_events *withheld = &serf->withheld;
    uint64_t ltime = withheld->first > serf->window.floor ? withheld->first : serf->window.floor;
    uint32_t count = 0;
    for (; ltime < withheld->first + withheld->count && count < serf->config.event_buffer;
         ltime++) {
        struct window_entry *entry = event_window_first(serf, ltime);
        if (!entry || !entry->body || entry->sent_at == EVENT_UNDATED)
            continue;
        events[count++] =
            (struct withheld_event){event_window_event(entry), intern_retain(entry->body)};
        if (moves)
            event_window_drop_body(serf, entry);
    }
    return count;
}

void withheld_events_release(struct serf *serf, uint64_t clock)
{
    struct withheld_events *withheld = &serf->withheld;
    /* Without memory, the events keep their times and spread by push/pull. */
    struct withheld_event *events =
        withheld->count > 0 ? calloc(serf->config.event_buffer, sizeof *events) : NULL;
    bool moves = events && !withheld->keep_times && clock > withheld->first;
    if (moves)
        events_flush(serf); /* or a held event would be superseded by its own new copy */
    uint32_t count = events ? collect(serf, events, moves) : 0;
    for (uint32_t i = 0; i < count; i++) {
        struct user_event *event = &events[i].event;
        if (moves) {
            awaited_events_moved(serf, event->id, clock + i);
            event->id.ltime = clock + i;
            event_window_witness(serf, event->id.ltime);
            if (event_window_add(serf, event) == WINDOW_NEW)
                event_progress_finish(serf, event->id, true);
        }
        user_event_rebroadcast(serf, event);
        intern_release(serf->core.pool, events[i].body);
    }
    free(events);
    *withheld = (struct withheld_events){0};
}

void withheld_events_member_joined(struct serf *serf)
{
    if (serf->withheld.count > 0 && serf->exchange.has_met)
        withheld_events_release(serf, 0);
}
