/* Selects the leaves for a push/pull state (see old_leaves.h). */
#include "old_leaves.h"

#include "left_members.h"
#include "serf_internal.h"

enum { RECENT_INTERVALS = 4 }; /* push_pull_intervals for which a leave is in every state */

/* Covers the rounding of a horizon and its time in transit, and the difference between the times at
 * which two members have seen a leave. */
static const uint64_t horizon_tolerance = 5 * NANOSECONDS_PER_S;

/* The age is that of the departure, so the force-leave of a member that failed long ago is old at
 * once. A peer that misses it still lists that member as failed. */
static bool is_old_leave(const struct serf *serf, uint32_t member)
{
    return intents_lists_as_left(serf, member) &&
           core_member_age(&serf->core, member) >
               RECENT_INTERVALS * serf->config.swim.push_pull_interval;
}

bool old_leaves_omits(const struct serf *serf, const struct leave_selection *selection,
                      uint32_t member)
{
    return selection->omitted_below > 0 && is_old_leave(serf, member) &&
           core_member_age(&serf->core, member) < selection->omitted_below;
}

/* --- peers that have missed a leave --- */

/* An entry that is later than the leave does not count. The peer would ignore that leave, so sending
 * it would never end the difference. */
static bool misses_old_leave(const struct serf *serf, const struct serf_push_pull *state)
{
    const struct member_table *table = &serf->core.table;
    struct msgpack_reader reader = msgpack_reader_of(state->status_ltimes);
    struct left_members left;
    struct span name;
    uint64_t ltime;
    uint32_t count = 0;
    bool misses = false;
    if (left_members_init(&left, &serf->core.pool->key, state->left_members))
        msgpack_read_map(&reader, &count);
    while (!misses && count-- > 0 && msgpack_read_bytes(&reader, &name) == MSGPACK_OK &&
           msgpack_read_unsigned(&reader, UINT64_MAX, &ltime) == MSGPACK_OK) {
        uint32_t member = member_table_find(table, name);
        misses = member != MEMBER_NONE && is_old_leave(serf, member) &&
                 ltime <= member_at(table, member)->status_ltime && !left_members_find(&left, name);
    }
    left_members_fini(&left);
    return misses;
}

static bool may_omit_any(const struct serf *serf)
{
    return serf->core.table.status_count[STATUS_LEFT] > 0 &&
           serf_uses(serf, SERF_MECHANISM_LEAVE_HORIZON);
}

bool old_leaves_are_needed(void *context, struct span remote_state)
{
    struct serf_push_pull state;
    return may_omit_any(context) && remote_state.size > 0 &&
           remote_state.data[0] == SERF_PUSH_PULL &&
           message_read(span_from(remote_state, 1), &serf_push_pull_structure, &state) &&
           misses_old_leave(context, &state);
}

/* --- horizons --- */

/* Returns for how long this member has seen the leaves itself, which are the ones that it lists. */
static uint64_t time_in_cluster(const struct serf *serf)
{
    return serf->core.now - serf->old_leaves.met_at;
}

/* Rounds up, because 0 means that there is no horizon. */
static uint32_t horizon_seconds(uint64_t duration)
{
    uint64_t seconds = duration / NANOSECONDS_PER_S + 1;
    return seconds < UINT32_MAX ? (uint32_t)seconds : UINT32_MAX;
}

/* Returns the age below which the sender of a request needs no old leave. The horizon of a member of
 * another cluster says nothing about the leaves of this one. */
static uint64_t age_known_to_sender(const struct serf *serf, struct span request)
{
    struct serf_push_pull state;
    struct event_summary summary;
    if (!event_summary_read_state(request, &state, &summary) || state.horizon_s == 0 ||
        summary.cluster != serf->cutoff.cluster || misses_old_leave(serf, &state))
        return 0;
    uint64_t horizon = state.horizon_s * NANOSECONDS_PER_S;
    if (time_in_cluster(serf) <= horizon + horizon_tolerance)
        return UINT64_MAX;
    return horizon > horizon_tolerance ? horizon - horizon_tolerance : 0;
}

struct leave_selection old_leaves_select(const struct serf *serf,
                                         const struct swim_state_request *request)
{
    struct leave_selection selection = {};
    if (!serf->exchange.has_met || !serf_uses(serf, SERF_MECHANISM_LEAVE_HORIZON))
        return selection;
    if (request->is_routine) {
        selection.omitted_below = UINT64_MAX;
        selection.horizon_s = horizon_seconds(time_in_cluster(serf) + serf->old_leaves.inherited);
    } else if (request->is_reply && may_omit_any(serf)) {
        selection.omitted_below = age_known_to_sender(serf, request->remote_state);
        if (selection.omitted_below != UINT64_MAX)
            selection.horizon_s = horizon_seconds(time_in_cluster(serf));
    }
    return selection;
}

void old_leaves_note_state(struct serf *serf, const struct serf_push_pull *state, bool reply)
{
    if (!serf->exchange.has_met)
        serf->old_leaves = (struct old_leaves){.met_at = serf->core.now};
    uint64_t horizon = state->horizon_s * NANOSECONDS_PER_S;
    if (reply && horizon > time_in_cluster(serf) + serf->old_leaves.inherited)
        serf->old_leaves.inherited = horizon - time_in_cluster(serf);
}
