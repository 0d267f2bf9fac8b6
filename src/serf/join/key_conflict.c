/* The side of a split that must yield (see key_conflict.h). */
#include "key_conflict.h"

#include "serf_internal.h"

/* One join is not enough, because it may end before it has tried the address that refuses. */
enum { CLEAN_JOINS_MIN = 3 };

/* A member that has had no seed nodes, or no DNS, for this long may be running jobs already. */
static const uint64_t newcomer_age_max = 2 * NANOSECONDS_PER_MINUTE;

/* The members that took part in a rotation are still where they were. A refusal from any other address
 * may come from a replacement with a stale key, and the survivor must not yield to that. A lone member
 * may have reaped its peers by now, so it also goes by what it remembers of the seed addresses. */
static bool has_lost_member_at(const struct serf *serf, const struct endpoint *address)
{
    const struct member_table *table = &serf->core.table;
    bool is_listed = false;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (!member_at(table, member)->identity || !member_is_at(table, member, address))
            continue;
        if (member_at(table, member)->status == STATUS_FAILED)
            return true;
        is_listed = true;
    }
    return !is_listed && core_other_live_count(&serf->core) == 0 &&
           serf_member_list_state(serf) == MEMBER_LIST_ISOLATED &&
           seed_members_was_advertised(serf, address);
}

static bool is_newcomer(const struct serf *serf)
{
    const struct key_conflict_state *state = &serf->key_conflict;
    return state->kind == KEY_CONFLICT_NEWCOMER ||
           (!state->is_established && serf->core.now - serf->started < newcomer_age_max);
}

static enum key_conflict find_conflict(const struct serf *serf)
{
    const struct seed_refusals *refusals = &serf->retry_join.refusing;
    uint32_t unmet = 0, lost = 0;
    for (uint32_t i = 0; i < refusals->count; i++) {
        const struct seed_refusal *entry = &refusals->entries[i];
        if (!entry->has_other_key)
            continue;
        unmet += !seed_refusals_has_met(serf, &entry->address);
        lost += has_lost_member_at(serf, &entry->address);
    }
    if (serf->key_conflict.has_lost_member && lost > core_other_live_count(&serf->core))
        return KEY_CONFLICT_LOCKED_OUT;
    return unmet > 0 && is_newcomer(serf) ? KEY_CONFLICT_NEWCOMER : KEY_CONFLICT_NONE;
}

/* Returns whether a join that has left no evidence of a conflict speaks against one. A member that has
 * installed the new key without using it can read its peers, so it lists them as alive now and then,
 * and its checks skip them. */
static bool is_clean(const struct key_conflict_state *state, const struct join *join)
{
    if (state->kind == KEY_CONFLICT_LOCKED_OUT && state->has_lost_member)
        return join->peers > 0 || (join->purpose == JOIN_ATTEMPT && !join->rejected);
    return state->kind != KEY_CONFLICT_NONE || join->reached > 0 || join->skipped > 0;
}

void key_conflict_join_ended(struct serf *serf, const struct join *join)
{
    struct key_conflict_state *state = &serf->key_conflict;
    enum key_conflict found = find_conflict(serf);
    if (found != KEY_CONFLICT_NONE) {
        /* A member that has not joined runs no job anyway, so its time starts when it has. */
        if (found != state->kind || serf_member_list_state(serf) == MEMBER_LIST_NOT_JOINED)
            state->since = serf->core.now;
        state->kind = found;
        state->clean_joins = 0;
    } else if (is_clean(state, join)) {
        state->clean_joins++;
    }
    bool has_expired =
        state->kind != KEY_CONFLICT_NONE && serf->core.now - state->since >= KEY_CONFLICT_EXPIRY_NS;
    if (has_expired)
        state->has_lost_member = false;
    if (has_expired || state->clean_joins >= CLEAN_JOINS_MIN) {
        state->kind = KEY_CONFLICT_NONE;
        state->is_established = true;
    }
}

enum key_conflict serf_key_conflict(const struct serf *serf, uint64_t *since)
{
    *since = serf->key_conflict.since;
    return serf->key_conflict.kind;
}
