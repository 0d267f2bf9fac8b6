/* Who is yet to answer a query of our own.
 *
 * A command about keys concerns everybody. Members come and go while it runs, and gossip need not
 * bring the query to one that has just come. So such a member is asked directly: a key that it
 * lacks would shut it out later.
 *
 * Missing in the end are those that were there from the beginning and have not left since. A member
 * that failed meanwhile is among them, as it may come back. */
#include "serf_internal.h"

enum { REMINDED_MAX = 64 }; /* members that one reminder goes to */

static bool has_answered(const struct serf *serf, const struct collector *collector,
                         uint32_t member)
{
    return sender_set_has(serf->core.pool, &collector->answered,
                          member_name(&serf->core.table, member));
}

/* A member without a handler for the query never answers. But where most that have acknowledged it
 * have answered as well, an answer that is missing was lost, or is about to come. */
static bool answers_are_usual(const struct collector *collector)
{
    return collector->purpose == QUERY_OF_KEYS ||
           2 * collector->answered.count > collector->acked.count;
}

static bool has_replied(const struct serf *serf, const struct collector *collector, uint32_t member)
{
    struct span name = member_name(&serf->core.table, member);
    bool acked = collector->purpose == QUERY_OF_KEYS ||
                 sender_set_has(serf->core.pool, &collector->acked, name);
    return acked && (!answers_are_usual(collector) || has_answered(serf, collector, member) ||
                     sender_set_has(serf->core.pool, &collector->reported, name));
}

void turnout_remind(struct serf *serf, const struct collector *collector)
{
    const struct member_table *table = &serf->core.table;
    uint32_t begin = (uint32_t)random_below(&serf->core.random, table->slot_count), reminded = 0;
    for (uint32_t i = 0; i < table->slot_count && reminded < REMINDED_MAX; i++) {
        uint32_t member = (begin + i) % table->slot_count;
        if (!member_is_live(&table->records[member]) || has_replied(serf, collector, member))
            continue;
        struct endpoint endpoint = member_endpoint(table, member);
        swim_send_user_message(serf->swim, &endpoint, atom_span(collector->message));
        reminded++;
    }
}

/* Whether everybody who is there has answered. The counts tell most of the time that not. */
static bool is_complete(const struct serf *serf, const struct collector *collector)
{
    const struct member_table *table = &serf->core.table;
    if (collector->answered.count < live_count(serf))
        return false;
    for (uint32_t i = 0; i < table->slot_count; i++)
        if (member_is_live(&table->records[i]) && !has_answered(serf, collector, i))
            return false;
    return true;
}

static bool failed_meanwhile(const struct serf *serf, const struct collector *collector,
                             uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->in_swim && record->state == NODE_DEAD && record->status == STATUS_FAILED &&
           core_member_age(&serf->core, member) < serf->core.now - collector->began;
}

bool turnout_next_missing(const struct serf *serf, const struct collector *collector,
                          uint32_t *position, uint32_t *member)
{
    const struct member_table *table = &serf->core.table;
    while (*position < table->slot_count) {
        uint32_t i = (*position)++;
        const struct member_record *record = &table->records[i];
        if (!record->identity || has_answered(serf, collector, i))
            continue;
        bool stays = member_is_live(record) && record->status != STATUS_LEAVING;
        bool came = sender_set_has(serf->core.pool, &collector->newcomers, member_name(table, i));
        if ((!stays || came) && !failed_meanwhile(serf, collector, i))
            continue;
        *member = i;
        return true;
    }
    return false;
}

void turnout_check(struct serf *serf)
{
    EACH_NUMBERED (struct collector, collector, &serf->collectors)
        if (collector->purpose == QUERY_OF_KEYS && is_complete(serf, collector))
            query_end_now(serf, collector->id);
}

void turnout_member_joined(struct serf *serf, uint32_t member)
{
    struct endpoint endpoint = member_endpoint(&serf->core.table, member);
    EACH_NUMBERED (struct collector, collector, &serf->collectors) {
        if (collector->senders_max < UINT32_MAX)
            collector->senders_max++;
        if (collector->purpose != QUERY_OF_KEYS || !collector->message)
            continue;
        sender_set_add(serf->core.pool, &collector->newcomers,
                       member_name(&serf->core.table, member), collector->senders_max);
        swim_send_user_message(serf->swim, &endpoint, atom_span(collector->message));
    }
}
