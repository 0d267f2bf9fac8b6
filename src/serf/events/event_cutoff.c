/* The cutoff for old user events (see event_cutoff.h). */
#include "event_cutoff.h"

#include "serf_internal.h"

#include <assert.h>

/* Whether the other members in a state include some that this member has met, and some that it has
 * not. */
struct listed_members {
    bool some_met, some_new;
};

static struct listed_members classify_members(const struct serf *serf, struct span status_ltimes)
{
    const struct member_table *table = &serf->core.table;
    struct msgpack_reader reader = msgpack_reader_of(status_ltimes);
    struct listed_members listed = {false, false};
    struct span name;
    uint64_t ltime;
    uint32_t count = 0;
    msgpack_read_map(&reader, &count);
    for (; count > 0 && msgpack_read_bytes(&reader, &name) == MSGPACK_OK &&
           msgpack_read_unsigned(&reader, UINT64_MAX, &ltime) == MSGPACK_OK;
         count--) {
        uint32_t member = member_table_find(table, name);
        if (member == MEMBER_NONE || member == serf->core.self)
            continue;
        bool met = member_at(table, member)->status_ltime > 0;
        listed.some_met |= met;
        listed.some_new |= !met && ltime > 0;
    }
    return listed;
}

static bool is_settling(const struct serf *serf)
{
    return serf->core.now < serf->cutoff.settled_at;
}

/* Returns whether every event in the state is wanted, whichever members it lists. For a settled
 * member, only a state that answers one of its own joins can come from another cluster. */
static bool wants_all_events(const struct serf *serf, uint32_t stream)
{
    for (const struct join *join = serf->joins.first; join; join = join->next)
        if (join->replay)
            return true;
    if (is_settling(serf))
        return serf->cutoff.returning || serf->retry_join.replay;
    return !number_map_find(&serf->joins.streams, stream);
}

void event_cutoff_before_merge(struct serf *serf, uint32_t stream,
                               const struct serf_push_pull *state)
{
    assert(state->event_ltime <= serf->clocks.event || state->event_ltime > LTIME_MAX);
    if (wants_all_events(serf, stream))
        return;
    struct listed_members listed = classify_members(serf, state->status_ltimes);
    bool is_first = serf->cutoff.settled_at == UINT64_MAX;
    bool predates_us = is_settling(serf) ? is_first || listed.some_new : !listed.some_met;
    uint64_t *cutoff =
        is_first || !listed.some_met ? &serf->cutoff.min_ltime : &serf->cutoff.push_pull_min_ltime;
    if (!predates_us || state->event_ltime <= *cutoff)
        return;
    *cutoff = state->event_ltime;
    /* Events that are skipped now must also be skipped after a restart. */
    record_event_time(serf, state->event_ltime - 1);
}

void event_cutoff_after_merge(struct serf *serf)
{
    if (serf->cutoff.settled_at == UINT64_MAX && core_other_live_count(&serf->core) > 0)
        serf->cutoff.settled_at = serf->core.now + serf->config.swim.push_pull_interval;
}

void event_cutoff_member_departed(struct serf *serf)
{
    if (core_other_live_count(&serf->core) == 0 && !is_settling(serf))
        serf->cutoff.was_in_cluster = true;
}
