/* Writes the current state as a complete snapshot, which the driver uses to compact the file
 * (serf_write_snapshot in serf.h).
 *
 * For a member that has left, the members and clocks still come before the "leave" line, because
 * the next instance may be told to ignore that line. */
#include "serf_internal.h"

#include <assert.h>

/* Returns when a member failed, in Unix seconds. */
static uint64_t failure_time(const struct serf *serf, uint32_t member)
{
    assert(member_at(&serf->core.table, member)->status == STATUS_FAILED);
    uint64_t now = wall_clock_seconds(serf);
    uint64_t age = core_member_age(&serf->core, member) / NANOSECONDS_PER_S;
    return now > age ? now - age : 1;
}

static void write_member(const struct serf *serf, uint32_t member, struct buffer *out)
{
    const struct member_table *table = &serf->core.table;
    const struct member_record *record = member_at(table, member);
    if (!record->identity || !record->in_serf || !record_name_is_valid(member_name(table, member)))
        return;
    struct span name = member_name(table, member);
    struct endpoint endpoint = member_endpoint(table, member);
    if (record->status == STATUS_ALIVE || record->status == STATUS_LEAVING)
        snapshot_write_peer(out, name, &endpoint, 0);
    else if (record->status == STATUS_FAILED)
        snapshot_write_peer(out, name, &endpoint, failure_time(serf, member));
}

static void write_events(const struct serf *serf, struct buffer *out)
{
    if (serf->cutoff.joined) {
        struct snapshot_membership membership = recorded_membership(serf);
        snapshot_write_membership(out, &membership);
    } else if (serf->recorder.newcomer) {
        buffer_append_text(out, SNAPSHOT_NEWCOMER);
    }
    uint64_t highest = event_history_write(serf, out);
    if (serf->gaps.cursor > 1)
        snapshot_write_event_cursor(out, serf->gaps.cursor);
    /* A clock beyond what the lines above account for would mark unfinished events as done. */
    snapshot_write_time(out, "event-clock",
                        highest >= serf->gaps.cursor ? highest : serf->gaps.cursor - 1);
}

bool serf_write_snapshot(const struct serf *serf, struct buffer *out)
{
    for (uint32_t i = 0; i < serf->core.table.slot_count; i++)
        write_member(serf, i, out);
    for (uint32_t i = 0; i < serf->known_peers.count; i++) {
        const struct snapshot_peer *peer = &serf->known_peers.peers[i];
        snapshot_write_peer(out, atom_span(peer->name), &peer->endpoint, peer->failed_at);
    }
    write_events(serf, out);
    coalesce_write_pending(serf, out);
    seed_members_write(serf, out);
    snapshot_write_time(out, "query-clock", serf->recorder.query_clock);
    if (serf->state != SERF_ALIVE)
        buffer_append_text(out, SNAPSHOT_LEAVE);
    snapshot_write_time(out, "clock", serf->recorder.clock);
    return !out->failed;
}
