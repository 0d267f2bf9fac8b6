/* Local user events that were sent while the member was alone (see unsent_events.h). */
#include "unsent_events.h"

#include "serf_internal.h"

#include <stdlib.h>

struct unsent_event {
    struct user_event event;
    struct atom *body; /* keeps the spans valid; reference held */
};

bool unsent_events_add(struct serf *serf, uint64_t ltime)
{
    struct unsent_events *unsent = &serf->unsent;
    if (core_other_live_count(&serf->core) > 0)
        return false;
    if (unsent->count == 0)
        unsent->first = ltime;
    /* If events from others have come in between, theirs must not be moved. */
    unsent->keep_times |= unsent->first + unsent->count != ltime;
    unsent->keep_times |= serf->exchange.has_met;
    unsent->count = ltime + 1 - unsent->first;
    return true;
}

uint64_t unsent_events_clock(const struct serf *serf)
{
    const struct unsent_events *unsent = &serf->unsent;
    if (unsent->count == 0 || unsent->keep_times)
        return serf->clocks.event;
    return unsent->first > serf->window.floor ? unsent->first : serf->window.floor;
}

void unsent_events_write_topics(const struct serf *serf, struct buffer *out)
{
    uint32_t count = 0;
    for (uint64_t ltime = unsent_events_clock(serf);
         ltime < serf->clocks.event && count < UNSENT_TOPICS_MAX; ltime++) {
        const struct window_entry *entry = event_window_first(&serf->window, ltime);
        if (!entry || entry->topic == 0 ||
            event_window_newest(&serf->window, entry->topic) != ltime)
            continue;
        msgpack_write_unsigned(out, entry->topic);
        count++;
    }
}

void unsent_events_compare(struct serf *serf, const struct user_event *event)
{
    struct unsent_events *unsent = &serf->unsent;
    if (!event->coalesce || unsent->keep_times)
        return;
    uint64_t newest = event_window_newest(&serf->window, event_topic(event->name));
    const struct window_entry *own =
        newest >= unsent->first ? event_window_first(&serf->window, newest) : NULL;
    unsent->keep_times = own && own->sent_at < event->sent_at;
}

/* Copies the events that are still in the window, and returns their number. */
static uint32_t collect(struct serf *serf, struct unsent_event *events, bool moves)
{
    const struct unsent_events *unsent = &serf->unsent;
    uint64_t ltime = unsent->first > serf->window.floor ? unsent->first : serf->window.floor;
    uint32_t count = 0;
    for (; ltime < unsent->first + unsent->count && count < serf->config.event_buffer; ltime++) {
        struct window_entry *entry = event_window_first(&serf->window, ltime);
        if (!entry || !entry->body || entry->sent_at == EVENT_UNDATED)
            continue;
        events[count++] =
            (struct unsent_event){event_window_event(entry), intern_retain(entry->body)};
        if (moves)
            event_history_withdraw(serf, entry);
    }
    return count;
}

void unsent_events_release(struct serf *serf, uint64_t clock)
{
    struct unsent_events *unsent = &serf->unsent;
    /* Without memory, the events keep their times and spread by push/pull. */
    struct unsent_event *events =
        unsent->count > 0 ? calloc(serf->config.event_buffer, sizeof *events) : NULL;
    /* If the first events have been evicted, the rest may be ahead of `clock` already. Moving them
     * back would put them below the floor, where no member accepts them. */
    bool moves = events && !unsent->keep_times && clock > unsent_events_clock(serf);
    if (moves)
        event_coalescing_flush(serf); /* or a held event would be superseded by its own new copy */
    uint32_t count = events ? collect(serf, events, moves) : 0;
    for (uint32_t i = 0; i < count; i++) {
        struct user_event *event = &events[i].event;
        if (moves) {
            receipt_polling_moved(serf, event->id, clock + i);
            event->id.ltime = clock + i;
            event->id = event_window_identify(&serf->window, event->id, event->nonce);
            enum window_result result = event_history_add(serf, event);
            if (result == WINDOW_NEW || result == WINDOW_RELEARNED)
                event_finish(serf, event->id, true);
        }
        event_history_rebroadcast(serf, event);
        intern_release(serf->core.pool, events[i].body);
    }
    free(events);
    *unsent = (struct unsent_events){0};
}

void unsent_events_member_joined(struct serf *serf)
{
    if (serf->unsent.count > 0 && serf->exchange.has_met)
        unsent_events_release(serf, 0);
}
