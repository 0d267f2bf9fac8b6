/* Appends to the snapshot as the member's state changes (see recorder.h). */
#include "recorder.h"

#include "serf_internal.h"

#include <assert.h>

/* Batches writes of the member clock, which advances with every intent. */
static const uint64_t clock_delay = 500 * NANOSECONDS_PER_MS;

void recorder_init(struct serf *serf, const struct snapshot *restored)
{
    if (!restored)
        return;
    serf->recorder.clock = restored->clock;
    serf->recorder.event_clock = restored->event_clock;
    serf->recorder.query_clock = restored->query_clock;
}

static uint64_t wall_clock(const struct serf *serf)
{
    return core_wall_clock(&serf->core, serf->core.now);
}

uint64_t wall_clock_seconds(const struct serf *serf)
{
    uint64_t time = wall_clock(serf) / NANOSECONDS_PER_S;
    return time > 0 ? time : 1;
}

uint64_t wall_clock_us(const struct serf *serf)
{
    return serf->config.time_of_day > 0 ? wall_clock(serf) / NANOSECONDS_PER_US : 0;
}

struct clock_reading read_clocks(const struct serf *serf)
{
    return (struct clock_reading){serf->core.now,
                                  serf->config.time_of_day > 0 ? wall_clock_seconds(serf) : 0};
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

/* Once the member is leaving, nothing more is recorded about members or queries. */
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

void record_seed(struct serf *serf, const struct snapshot_seed *seed)
{
    if (!is_recording(serf) || !record_name_is_valid(atom_span(seed->name)))
        return;
    snapshot_write_seed(begin_record(serf, false), seed);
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
    if (alive && member != serf->core.self && !serf->cutoff.joined)
        record_newcomer(serf);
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

void record_query_time(struct serf *serf, uint64_t ltime)
{
    if (!serf->recorder.ended && is_recording(serf))
        advance_clock(serf, "query-clock", &serf->recorder.query_clock, ltime, true);
}

/* --- user events --- */

/* Ends a record that has finished or skipped the events up to `ltime`. The event clock is for
 * HashiCorp Serf, which does not read the other lines. */
static void end_with_event_clock(struct serf *serf, struct buffer *out, uint64_t ltime)
{
    bool advances = ltime > serf->recorder.event_clock;
    if (advances)
        snapshot_write_time(out, "event-clock", ltime);
    if (end_record(serf) && advances)
        serf->recorder.event_clock = ltime;
}

void record_event(struct serf *serf, const struct event_record *record, bool urgent)
{
    if (!serf->config.record)
        return;
    struct buffer *out = begin_record(serf, urgent);
    snapshot_write_event(out, record);
    end_with_event_clock(serf, out, record->kind == EVENT_RECORD_DONE ? record->id.ltime : 0);
}

void record_event_cursor(struct serf *serf)
{
    if (!serf->config.record)
        return;
    struct buffer *out = begin_record(serf, false);
    snapshot_write_event_cursor(out, serf->gaps.cursor);
    end_with_event_clock(serf, out, serf->gaps.cursor - 1);
}

uint32_t record_name_checksum(const struct serf *serf)
{
    return crc32_ieee(member_name(&serf->core.table, serf->core.self));
}

struct snapshot_membership recorded_membership(const struct serf *serf)
{
    struct snapshot_membership membership = event_cutoff_save(&serf->cutoff, read_clocks(serf));
    membership.name_checksum = record_name_checksum(serf);
    return membership;
}

void record_membership(struct serf *serf)
{
    if (!serf->config.record)
        return;
    struct snapshot_membership membership = recorded_membership(serf);
    snapshot_write_membership(begin_record(serf, false), &membership);
    end_record(serf);
}

void record_newcomer(struct serf *serf)
{
    if (!serf->config.record || serf->recorder.newcomer)
        return;
    buffer_append_text(begin_record(serf, false), SNAPSHOT_NEWCOMER);
    serf->recorder.newcomer = end_record(serf);
}

void record_event_clock_again(struct serf *serf)
{
    if (!serf->config.record || serf->recorder.event_clock == 0)
        return;
    snapshot_write_time(begin_record(serf, false), "event-clock", serf->recorder.event_clock);
    end_record(serf);
}

/* --- member events and leaving --- */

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
