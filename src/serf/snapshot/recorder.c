/* Appends to the snapshot as the member's state changes (see recorder.h). */
#include "recorder.h"

#include "serf_internal.h"

#include <assert.h>

/* Batches writes of the member clock, which advances with every intent. */
static const uint64_t clock_delay = 500 * NANOSECONDS_PER_MS;

void recorder_init(struct serf *serf, uint64_t now, const struct snapshot *restored)
{
    serf->recorder.wall_clock_read = now;
    if (!restored)
        return;
    serf->recorder.clock = restored->clock;
    serf->recorder.event_clock = restored->event_clock;
    serf->recorder.query_clock = restored->query_clock;
}

uint64_t wall_clock_seconds(const struct serf *serf)
{
    uint64_t begin = serf->config.time_of_day * NANOSECONDS_PER_S;
    uint64_t time = (begin + serf->core.now - serf->recorder.wall_clock_read) / NANOSECONDS_PER_S;
    return time > 0 ? time : 1;
}

/* Starts an EFFECT_RECORD, and returns the buffer for its lines. */
static struct buffer *begin_record(struct serf *serf, bool urgent)
{
    return outbox_begin(&serf->core.outbox,
                        (struct effect){.kind = EFFECT_RECORD, .record.urgent = urgent});
}

/* Returns false if memory ran out, in which case the effect is dropped. */
static bool end_record(struct serf *serf)
{
    return outbox_end(&serf->core.outbox, SPAN_EMPTY).size > 0;
}

/* Writes the clock `name` if `time` is later than the value that was last written. */
static void advance_clock(struct serf *serf, const char *name, uint64_t *recorded, uint64_t time,
                          bool urgent)
{
    if (time <= *recorded)
        return;
    snapshot_write_time(begin_record(serf, urgent), name, time);
    if (end_record(serf))
        *recorded = time;
}

void record_clock(struct serf *serf)
{
    timer_cancel(&serf->core.timers, &serf->recorder.timer);
    if (serf->config.record)
        advance_clock(serf, "clock", &serf->recorder.clock, serf->clocks.member - 1, false);
}

void record_clock_soon(struct serf *serf)
{
    if (serf->config.record && serf->clocks.member - 1 > serf->recorder.clock &&
        !timer_armed(&serf->recorder.timer))
        timer_set(&serf->core.timers, &serf->recorder.timer, serf->core.now + clock_delay);
}

/* Once the member is leaving, nothing more is recorded about members, events or queries. */
static bool is_recording(const struct serf *serf)
{
    return serf->config.record && serf->state == SERF_ALIVE;
}

bool record_name_is_valid(struct span name)
{
    return !memchr(name.data, '\n', name.size);
}

/* `failed_at` is 0 for a member that is alive. */
static void record_peer(struct serf *serf, struct span name, const struct endpoint *endpoint,
                        uint64_t failed_at)
{
    assert(name.size >= 1 && name.size <= MEMBER_NAME_SIZE_MAX);
    if (!is_recording(serf) || !record_name_is_valid(name))
        return;
    snapshot_write_peer(begin_record(serf, false), name, endpoint, failed_at);
    end_record(serf);
}

void record_not_alive(struct serf *serf, struct span name)
{
    if (!is_recording(serf) || !record_name_is_valid(name))
        return;
    snapshot_write_not_alive(begin_record(serf, false), name);
    end_record(serf);
}

void record_member(struct serf *serf, uint32_t member, bool alive)
{
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    if (alive)
        record_peer(serf, member_name(&serf->core.table, member), &endpoint, 0);
    else
        record_not_alive(serf, member_name(&serf->core.table, member));
    if (is_recording(serf))
        record_clock(serf);
}

void record_failed(struct serf *serf, uint32_t member)
{
    assert(member_at(&serf->core.table, member)->status == STATUS_FAILED);
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    record_peer(serf, member_name(&serf->core.table, member), &endpoint, wall_clock_seconds(serf));
}

void record_known_peer(struct serf *serf, const struct snapshot_peer *peer)
{
    assert(peer->failed_at > 0);
    record_peer(serf, atom_span(peer->name), &peer->endpoint, peer->failed_at);
}

void record_event_time(struct serf *serf, uint64_t ltime)
{
    if (!serf->recorder.ended && is_recording(serf))
        advance_clock(serf, "event-clock", &serf->recorder.event_clock, ltime, true);
}

void record_query_time(struct serf *serf, uint64_t ltime)
{
    if (!serf->recorder.ended && is_recording(serf))
        advance_clock(serf, "query-clock", &serf->recorder.query_clock, ltime, true);
}

void record_event_held(struct serf *serf, const struct snapshot_event *event)
{
    if (serf->recorder.ended || !is_recording(serf))
        return;
    bool advances = event->ltime > serf->recorder.event_clock;
    struct buffer *out = begin_record(serf, false);
    if (advances)
        snapshot_write_time(out, "event-clock", event->ltime);
    snapshot_write_event_held(out, event);
    if (end_record(serf) && advances)
        serf->recorder.event_clock = event->ltime;
}

void record_events_delivered(struct serf *serf, const struct snapshot_event *undelivered,
                             uint32_t count)
{
    if (!serf->config.record)
        /* This is written even after a leave, because the next instance may ignore the "leave"
         * line. */
        return;
    struct buffer *out = begin_record(serf, true);
    buffer_append_text(out, SNAPSHOT_EVENTS_DELIVERED);
    for (uint32_t i = 0; i < count; i++)
        snapshot_write_event_held(out, &undelivered[i]);
    end_record(serf);
}

void record_departure_held(struct serf *serf, enum member_event_type type,
                           const struct atom *identity)
{
    assert(is_departure(type));
    if (!is_recording(serf))
        return;
    snapshot_write_departure(begin_record(serf, false), type, identity);
    serf->recorder.departures_held |= end_record(serf);
}

void record_members_delivered(struct serf *serf)
{
    if (!serf->recorder.departures_held)
        return;
    buffer_append_text(begin_record(serf, true), SNAPSHOT_MEMBERS_DELIVERED);
    serf->recorder.departures_held = !end_record(serf);
}

void record_leave(struct serf *serf)
{
    assert(serf->state == SERF_LEAVING);
    if (!serf->config.record)
        return;
    buffer_append_text(begin_record(serf, true), SNAPSHOT_LEAVE);
    end_record(serf);
}
