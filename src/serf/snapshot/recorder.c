/* What goes into the snapshot, and when (Serf specification, 8.1 and 8.2). A member's coming and going is recorded as
 * it happens, before the coalescer: what the application has not been told yet must not be forgotten. Departures that
 * the coalescer holds are recorded as well (snapshot.c).
 *
 * The event clock says which user events have come. Those that wait to be coalesced are recorded by themselves, and
 * taken in the next life whatever the clock says: a restart would lose them otherwise. What has been delivered is
 * written immediately, or a crash would have it delivered twice.
 *
 * After the "leave" line only the member clock is recorded: the next life begins anew, unless it is told to ignore
 * that line. For that case, a snapshot that is written anew has the members and clocks before it. */
#include "serf_internal.h"

static const uint64_t clock_delay = 500 * NANOSECONDS_PER_MS;

static struct buffer *begin_record(struct serf *serf, bool urgent)
{
    return outbox_begin(&serf->core.outbox,
                        (struct effect){.kind = EFFECT_RECORD, .record.urgent = urgent});
}

/* False when memory is out. */
static bool end_record(struct serf *serf)
{
    return outbox_end(&serf->core.outbox, SPAN_EMPTY).size > 0;
}

/* Moves a clock of the snapshot on. */
static void record_time_of(struct serf *serf, const char *name, uint64_t *recorded, uint64_t time,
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
    timer_cancel(&serf->core.timers, &serf->recording.timer);
    if (serf->config.record)
        record_time_of(serf, "clock", &serf->recording.clock, serf->clock - 1, false);
}

void record_clock_soon(struct serf *serf)
{
    if (serf->config.record && serf->clock - 1 > serf->recording.clock &&
        !timer_armed(&serf->recording.timer))
        timer_set(&serf->core.timers, &serf->recording.timer, serf->core.now + clock_delay);
}

bool recording_resume(struct serf *serf, uint64_t now)
{
    const struct snapshot *restored = serf->config.restored;
    serf->recording.clock_read = now;
    if (restored) {
        serf->recording.clock = restored->clock;
        serf->recording.event_clock = restored->event_clock;
        serf->recording.query_clock = restored->query_clock;
        clock_witness(&serf->clock, restored->clock);
        clock_witness(&serf->event_clock, restored->event_clock);
        clock_witness(&serf->query_clock, restored->query_clock);
        if (!events_restore_undelivered(serf, restored))
            return false;
    }
    if (restored || serf->config.record) {
        serf->event_min_time = serf->recording.event_clock + 1;
        serf->query_min_time = serf->recording.query_clock + 1;
    }
    return true;
}

/* A member that leaves records nothing more about members. */
static bool is_recording(const struct serf *serf)
{
    return serf->config.record && serf->state == SERF_ALIVE;
}

/* A name with a newline can't be written: it would be two lines. */
static bool is_one_line(struct span name)
{
    return !memchr(name.data, '\n', name.size);
}

/* `failed_at`: 0 when it is alive. */
static void record_peer(struct serf *serf, struct span name, const struct endpoint *endpoint,
                        uint64_t failed_at)
{
    if (!is_recording(serf) || !is_one_line(name))
        return;
    snapshot_write_peer(begin_record(serf, false), name, endpoint, failed_at);
    end_record(serf);
}

void record_gone(struct serf *serf, struct span name)
{
    if (!is_recording(serf) || !is_one_line(name))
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
        record_gone(serf, member_name(&serf->core.table, member));
    if (is_recording(serf))
        record_clock(serf);
}

void serf_set_time_of_day(struct serf *serf, uint64_t now, uint64_t seconds)
{
    serf_enter(serf, now);
    /* The clock of a suspended machine stands still, and only the time of day goes on. */
    if (seconds > record_time(serf)) {
        uint64_t skipped = seconds - record_time(serf);
        swim_report_pause(serf->swim,
                          (skipped < UINT32_MAX ? skipped : UINT32_MAX) * NANOSECONDS_PER_S);
    }
    serf->config.time_of_day = seconds;
    serf->recording.clock_read = serf->core.now;
}

uint64_t record_time(const struct serf *serf)
{
    uint64_t begin = serf->config.time_of_day * NANOSECONDS_PER_S;
    uint64_t time = (begin + serf->core.now - serf->recording.clock_read) / NANOSECONDS_PER_S;
    return time > 0 ? time : 1;
}

void record_failed(struct serf *serf, uint32_t member)
{
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    record_peer(serf, member_name(&serf->core.table, member), &endpoint, record_time(serf));
}

void record_absent(struct serf *serf, const struct snapshot_peer *peer)
{
    record_peer(serf, atom_span(peer->name), &peer->endpoint, peer->failed_at);
}

void record_event_time(struct serf *serf, uint64_t ltime)
{
    if (!serf->recording.ended && is_recording(serf))
        record_time_of(serf, "event-clock", &serf->recording.event_clock, ltime, true);
}

void record_query_time(struct serf *serf, uint64_t ltime)
{
    if (!serf->recording.ended && is_recording(serf))
        record_time_of(serf, "query-clock", &serf->recording.query_clock, ltime, true);
}

void record_event_held(struct serf *serf, const struct snapshot_event *event)
{
    if (serf->recording.ended || !is_recording(serf))
        return;
    bool moves = event->ltime > serf->recording.event_clock;
    struct buffer *out = begin_record(serf, false);
    if (moves)
        snapshot_write_time(out, "event-clock", event->ltime);
    snapshot_write_event_held(out, event);
    if (end_record(serf) && moves)
        serf->recording.event_clock = event->ltime;
}

void record_events_delivered(struct serf *serf)
{
    if (!serf->config.record)
        return; /* even after a leave, which the next life may ignore */
    struct buffer *out = begin_record(serf, true);
    buffer_append_text(out, SNAPSHOT_EVENTS_DELIVERED);
    write_events_undelivered(serf, out);
    end_record(serf);
}

void record_departure_held(struct serf *serf, enum member_event_type type,
                           const struct atom *identity)
{
    if (!is_recording(serf))
        return;
    snapshot_write_departure(begin_record(serf, false), type, identity);
    serf->recording.departures_held |= end_record(serf);
}

void record_members_delivered(struct serf *serf)
{
    if (!serf->recording.departures_held)
        return;
    buffer_append_text(begin_record(serf, true), SNAPSHOT_MEMBERS_DELIVERED);
    serf->recording.departures_held = !end_record(serf);
}

void record_leave(struct serf *serf)
{
    if (!serf->config.record)
        return;
    buffer_append_text(begin_record(serf, true), SNAPSHOT_LEAVE);
    end_record(serf);
}

void serf_record_clock(struct serf *serf, uint64_t now)
{
    serf_enter(serf, now);
    record_clock(serf);
}

static uint64_t failure_time(const struct serf *serf, uint32_t member)
{
    uint64_t now = record_time(serf);
    uint64_t age = core_member_age(&serf->core, member) / NANOSECONDS_PER_S;
    return now > age ? now - age : 1;
}

static void write_member(const struct serf *serf, uint32_t member, struct buffer *out)
{
    const struct member_table *table = &serf->core.table;
    const struct member_record *record = member_at(table, member);
    if (!record->identity || !record->in_serf || !is_one_line(member_name(table, member)))
        return;
    struct span name = member_name(table, member);
    struct endpoint endpoint = member_endpoint(table, member);
    if (record->status == STATUS_ALIVE || record->status == STATUS_LEAVING)
        snapshot_write_peer(out, name, &endpoint, 0);
    else if (record->status == STATUS_FAILED)
        snapshot_write_peer(out, name, &endpoint, failure_time(serf, member));
}

bool serf_write_snapshot(const struct serf *serf, struct buffer *out)
{
    for (uint32_t i = 0; i < serf->core.table.slot_count; i++)
        write_member(serf, i, out);
    for (uint32_t i = 0; i < serf->rejoin.count; i++) {
        const struct snapshot_peer *peer = &serf->rejoin.peers[i];
        snapshot_write_peer(out, atom_span(peer->name), &peer->endpoint, peer->failed_at);
    }
    snapshot_write_time(out, "event-clock", serf->recording.event_clock);
    write_events_held(serf, out);
    write_events_undelivered(serf, out);
    write_departures_held(serf, out);
    snapshot_write_time(out, "query-clock", serf->recording.query_clock);
    if (serf->state != SERF_ALIVE)
        buffer_append_text(out, SNAPSHOT_LEAVE);
    snapshot_write_time(out, "clock", serf->recording.clock);
    return !out->failed;
}
