/* The members that have yet to reply to a local query (see pending_responders.h). */
#include "pending_responders.h"

#include "serf_internal.h"

#include <assert.h>

enum { RETRY_TARGETS_MAX = 64 }; /* members that one retry goes to */

uint32_t live_count(const struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    return table->state_count[NODE_ALIVE] + table->state_count[NODE_SUSPECT];
}

static bool has_responded(const struct serf *serf, const struct collector *collector,
                          uint32_t member)
{
    return name_set_contains(serf->core.pool, &collector->responded,
                             member_name(&serf->core.table, member));
}

/* A member without a handler for the query never responds, so a missing response proves nothing by
 * itself. But if most members that acknowledged have also responded, it was probably lost or is
 * about to arrive. */
static bool expects_responses(const struct collector *collector)
{
    return collector->owner->purpose == QUERY_KEYS ||
           2 * collector->responded.count > collector->acked.count;
}

/* Returns whether the member has sent everything that is expected of it. */
static bool has_replied(const struct serf *serf, const struct collector *collector, uint32_t member)
{
    struct span name = member_name(&serf->core.table, member);
    bool acked = collector->owner->purpose == QUERY_KEYS ||
                 name_set_contains(serf->core.pool, &collector->acked, name);
    return acked && (!expects_responses(collector) || has_responded(serf, collector, member) ||
                     name_set_contains(serf->core.pool, &collector->reported, name));
}

void pending_responders_retry(struct serf *serf, const struct collector *collector)
{
    assert(collector->retry_message);
    const struct member_table *table = &serf->core.table;
    uint32_t begin = (uint32_t)random_below(&serf->core.random, table->slot_count), sent = 0;
    for (uint32_t i = 0; i < table->slot_count && sent < RETRY_TARGETS_MAX; i++) {
        uint32_t member = (begin + i) % table->slot_count;
        if (member == serf->core.self || !member_is_live(&table->records[member]) ||
            has_replied(serf, collector, member))
            continue;
        struct endpoint endpoint = member_endpoint(table, member);
        swim_send_user_message(serf->swim, &endpoint, atom_span(collector->retry_message));
        sent++;
    }
}

bool pending_responders_none(const struct serf *serf, const struct collector *collector)
{
    const struct member_table *table = &serf->core.table;
    /* The counts usually settle it, without a pass over the member table. */
    if (collector->responded.count < live_count(serf))
        return false;
    for (uint32_t i = 0; i < table->slot_count; i++)
        if (member_is_live(&table->records[i]) && !has_responded(serf, collector, i))
            return false;
    return true;
}

static bool failed_meanwhile(const struct serf *serf, const struct collector *collector,
                             uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->in_swim && record->state == NODE_DEAD && record->status == STATUS_FAILED &&
           core_member_age(&serf->core, member) < serf->core.now - collector->started;
}

bool pending_responders_next(const struct serf *serf, const struct collector *collector,
                             uint32_t *position, uint32_t *member)
{
    const struct member_table *table = &serf->core.table;
    while (*position < table->slot_count) {
        uint32_t i = (*position)++;
        const struct member_record *record = &table->records[i];
        if (!record->identity || has_responded(serf, collector, i))
            continue;
        bool stays = member_is_live(record) && record->status != STATUS_LEAVING;
        bool joined_late =
            name_set_contains(serf->core.pool, &collector->late_joiners, member_name(table, i));
        if ((!stays || joined_late) && !failed_meanwhile(serf, collector, i))
            continue;
        *member = i;
        return true;
    }
    return false;
}
