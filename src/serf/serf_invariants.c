/* serf_check_invariants: the conditions that hold between any two calls into the core.
 *
 * The assertions in each module check one function's preconditions. These check what several
 * modules have to maintain together, and that everything a peer can grow stays within its limit. A
 * failure is always a bug in the core, whatever the input was. */
#include "serf_internal.h"

#include <assert.h>

static void check_members(const struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    uint32_t by_status[STATUS_FAILED + 1] = {}, total = 0;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        if (!record->identity)
            continue;
        /* All reports have been dispatched, so both layers agree on which members are up. */
        assert(!member_is_live(record) || record->in_serf);
        if (!record->in_serf)
            continue;
        assert(record->status >= STATUS_ALIVE && record->status <= STATUS_FAILED);
        assert(member_is_live(record) ==
               (record->status == STATUS_ALIVE || record->status == STATUS_LEAVING));
        by_status[record->status]++;
        total++;
    }
    assert(total == table->serf_count);
    for (int status = STATUS_ALIVE; status <= STATUS_FAILED; status++)
        assert(by_status[status] == table->status_count[status]);
    assert(serf->members.prunes.count <= PRUNES_MAX);
    assert(serf->intent_buffer.count <= serf->intent_buffer.used);
    assert(serf->intent_buffer.count <= BUFFERED_INTENTS_MAX);
    assert(serf->name_conflict.matching <= serf->name_conflict.responses);
    assert(serf->name_conflict.probes.count <= CONFLICT_PROBES_MAX);
}

static void check_local_member(const struct serf *serf)
{
    const struct member_record *self = member_at(&serf->core.table, serf->core.self);
    assert(self->identity && self->in_serf);
    assert(serf->state != SERF_ALIVE || self->status == STATUS_ALIVE);
    const struct command *leave = serf->commands.leave;
    assert((serf->state == SERF_LEAVING) == (leave && leave->leave_stage != LEAVE_EVENTS));
    assert(serf->commands.by_id.count <= COMMANDS_MAX);
}

static void check_clocks(const struct serf *serf)
{
    /* The snapshot never records a time that has not been used yet. */
    assert(serf->recorder.clock < serf->clocks.member);
    assert(serf->recorder.event_clock < serf->clocks.event);
    assert(serf->recorder.query_clock < serf->clocks.query);
    /* A local event or query must not be rejected as too old. */
    assert(serf->progress.done_below <= serf->clocks.event);
    assert(serf->window.floor <= serf->gaps.cursor && serf->gaps.cursor <= serf->clocks.event);
    assert(serf->responder.min_ltime <= serf->clocks.query);
}

/* Whatever waits must have a timer, or it would wait forever. */
static void check_delivery(const struct serf *serf)
{
    assert(serf->coalescer.count == 0 || timer_armed(&serf->coalescer.quiescent));
    assert(serf->coalescer.by_member.count <= serf->coalescer.count);
    assert(serf->event_coalescer.count == 0 || timer_armed(&serf->event_coalescer.quiescent));
    assert(serf->event_coalescer.count <= COALESCED_EVENTS_MAX);
    event_fetch_check_invariants(serf);
    assert(serf->window.bytes <= EVENT_WINDOW_BYTES_MAX);
    assert(serf->progress.interrupted <= serf->progress.count);
    assert((serf->gaps.missed == 0 && serf->progress.interrupted == 0) ||
           timer_armed(&serf->gaps.audit_timer));
}

static void check_overlay(const struct overlay *overlay)
{
    assert(overlay->queries <= overlay->count && overlay->count <= overlay->capacity);
    assert((overlay->count == 0) == (overlay->bytes == 0));
    assert(overlay->bytes < OVERLAY_QUEUE_BYTES_MAX + OVERLAY_MESSAGE_MAX);
    assert(overlay->count - overlay->queries <= overlay->events_queued);
    assert(overlay->count == 0 || timer_armed(&overlay->timer));

    assert(overlay->topology.successors.count <= NEIGHBORS_MAX);
    assert(overlay->topology.predecessors.count <= OVERLAY_RINGS);

    const struct overlay_repair *repair = &overlay->repair;
    assert(repair->checked <= repair->count && repair->count <= FORWARDED_MAX);
    assert(repair->bytes <= FORWARDED_BYTES_MAX);
    assert(repair->count == 0 || timer_armed(&repair->timer));
}

static void check_queries(const struct serf *serf)
{
    assert(serf->responder.open.count <= OPEN_QUERIES_MAX);
    assert(serf->collectors.by_id.count <= COLLECTORS_MAX);
    EACH_NUMBERED (struct collector, collector, &serf->collectors.by_id) {
        assert(timer_armed(&collector->timer) && collector->timer.deadline <= collector->deadline);
        assert(collector->ltime < serf->clocks.query || collector->ltime >= LTIME_MAX);
        assert(collector->retries <= QUERY_RETRIES_MAX);
        assert(collector->acked.count <= collector->senders_max);
        assert(collector->responded.count <= collector->senders_max);
    }
}

static void check_joins(const struct serf *serf)
{
    uint32_t joins = 0, streams = 0, lookups = 0, automatic = 0;
    for (const struct join *join = serf->joins.first; join; join = join->next) {
        /* A join that waits for nothing would never end. */
        assert(join->running_count > 0 || join->unresolved > 0);
        assert(join->running_count <= CONTACTS_AT_ONCE_MAX);
        assert(join->contacts_started <= join->contact_count);
        assert(join->peers <= join->reached && join->reached <= join->contacts_started);
        joins++;
        streams += join->running_count;
        lookups += join->unresolved;
        automatic += join->purpose != JOIN_COMMAND && join->purpose != JOIN_REJOIN;
    }
    assert(joins == serf->joins.count && joins <= JOINS_MAX);
    assert(streams == serf->joins.streams.count);
    assert(lookups == serf->joins.resolutions.count);
    assert(automatic == serf->retry_join.in_flight + serf->clock_wait.is_checking);
    assert(serf->retry_join.in_flight <= ATTEMPTS_AT_ONCE_MAX);
    assert((serf->retry_join.phase != RETRY_JOIN_OFF) == timer_armed(&serf->retry_join.timer));
    assert(serf->state == SERF_ALIVE || serf->retry_join.phase == RETRY_JOIN_OFF);
}

static void check_reconnect(const struct serf *serf)
{
    const struct reconnect *reconnect = &serf->reconnect;
    assert(serf->known_peers.next <= serf->known_peers.count);
    assert(reconnect->rejoin_probes <= reconnect->probes.count);
    assert(reconnect->probes.count <= RECONNECT_PROBES_MAX);
    assert(!timer_armed(&reconnect->rejoin_timer) ||
           (reconnect->rejoining && !reconnect->candidate));
    assert(serf->state == SERF_ALIVE || reconnect->probes.count == 0);
}

void serf_check_invariants(const struct serf *serf)
{
    swim_check_invariants(serf->swim);
    check_members(serf);
    check_local_member(serf);
    check_clocks(serf);
    check_delivery(serf);
    check_overlay(&serf->overlay);
    check_queries(serf);
    check_joins(serf);
    check_reconnect(serf);
}
