/* The delivery of user events (see event_delivery.h), and the functions of serf.h with which the
 * driver reports on its handlers. */
#include "event_delivery.h"

#include "serf_internal.h"

/* --- progress --- */

struct event_record event_first_record(const struct serf *serf, enum event_record_kind kind,
                                       struct event_id id)
{
    struct event_record record = {.kind = kind, .id = id};
    const struct window_entry *entry = event_window_find(&serf->window, id);
    if (!entry)
        return record;
    record.value = kind == EVENT_RECORD_DONE ? entry->topic : 0;
    record.nonce = entry->nonce;
    if (entry->topic != 0 && entry->sent_at != EVENT_UNDATED)
        record.sent_at = to_wall_clock(read_clocks(serf), entry->sent_at);
    return record;
}

void event_begin(struct serf *serf, struct event_id id)
{
    bool was_listed = event_progress_find(&serf->progress, id) != NULL;
    if (!event_progress_begin(&serf->progress, id)) {
        event_finish(serf, id, true);
    } else if (!was_listed && serf->config.record) {
        struct event_record record = event_first_record(serf, EVENT_RECORD_DUE, id);
        record_event(serf, &record, false);
    }
}

void event_finish(struct serf *serf, struct event_id id, bool delivered)
{
    bool was_listed = event_progress_find(&serf->progress, id) != NULL;
    event_progress_finish(&serf->progress, id);
    if (!serf->config.record)
        return;
    struct event_record record = event_first_record(serf, EVENT_RECORD_DONE, id);
    if (was_listed) /* the snapshot has the rest already */
        record = (struct event_record){.kind = record.kind, .id = id, .value = record.value};
    record_event(serf, &record, delivered);
}

void serf_event_finished(struct serf *serf, struct event_id event)
{
    if (event_progress_find(&serf->progress, event))
        event_finish(serf, event, true);
}

void serf_event_handler_finished(struct serf *serf, struct event_id event, uint32_t handler)
{
    if (event_progress_add_handler(&serf->progress, event, handler))
        record_event(
            serf,
            &(struct event_record){.kind = EVENT_RECORD_HANDLER, .id = event, .value = handler},
            true);
}

bool serf_event_handler_has_run(const struct serf *serf, struct event_id event, uint32_t handler)
{
    return event_progress_has_handler(&serf->progress, event, handler);
}

/* --- delivery --- */

/* Returns whether an entry with a higher Lamport time is known to be newer than the event.
 *
 * Lamport times decide, so that both sides of a partition end up with the same event. But the clock
 * starts over when all members restart and some have no snapshot. So the send times decide against
 * an event that only the snapshot remembers, and wherever times are known to have been reused. */
static bool is_newer(const struct serf *serf, const struct window_entry *entry,
                     const struct user_event *event)
{
    static const int64_t transit_margin = 1 * NANOSECONDS_PER_S;
    if (!entry->body)
        return entry->sent_at >= event->sent_at;
    return entry->ltime >= serf->cutoff.reused_below || event->sent_at == EVENT_UNDATED ||
           entry->sent_at >= event->sent_at - transit_margin;
}

bool event_is_superseded(const struct serf *serf, const struct user_event *event)
{
    /* An undated event has lost its flag on the way. If its name is used for coalescible events, it
     * most likely was one. */
    if (!event->coalesce && event->sent_at != EVENT_UNDATED)
        return false;
    uint64_t topic = event_topic(event->name);
    for (uint64_t ltime = event_window_newest(&serf->window, topic);
         ltime > event->id.ltime && ltime >= serf->window.floor; ltime--)
        for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
             entry = event_window_next(entry))
            if (entry->topic == topic && is_newer(serf, entry, event))
                return true;
    return false;
}

void event_supersede(struct serf *serf, struct event_id id)
{
    event_receipts_record(serf, id, (struct event_receipt){.result = EVENT_RESULT_SUPERSEDED});
    event_finish(serf, id, false);
}

void event_deliver(struct serf *serf, const struct user_event *event)
{
    if (event_is_superseded(serf, event)) {
        event_supersede(serf, event->id);
        return;
    }
    /* After serf_flush_events, the application may not see the event before it exits. */
    bool stays_due = serf->config.driver_finishes_events || serf->recorder.ended;
    uint64_t age = event->sent_at == EVENT_UNDATED ? EVENT_AGE_UNKNOWN
                                                   : serf->core.now - (uint64_t)event->sent_at;
    outbox_add(&serf->core.outbox, (struct effect){.kind = EFFECT_USER_EVENT,
                                                   .user = {.ltime = event->id.ltime,
                                                            .name = event->name,
                                                            .payload = event->payload,
                                                            .coalesce = event->coalesce,
                                                            .mark = event->id.mark,
                                                            .age = age}});
    if (stays_due)
        event_begin(serf, event->id);
    else
        event_finish(serf, event->id, true);
}
