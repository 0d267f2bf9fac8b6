/* Counts the members that an outage takes and gives back (see majority.h). */
#include "majority.h"

#include "swim_internal.h"

/* A member remembers the dead for this long, so that is how long a partition takes to heal. */
static bool is_recent(const struct swim *swim, uint64_t age)
{
    return age <= swim->config.gossip_to_the_dead_time;
}

static bool is_healing(const struct swim *swim)
{
    uint64_t returned_at = swim->majority.returned_at;
    return returned_at > 0 && is_recent(swim, swim->core->now - returned_at);
}

/* --- the outage --- */

static bool outage_may_resume(const struct swim *swim)
{
    uint64_t failed_at = swim->majority.failed_at;
    return failed_at > swim->majority.returned_at && is_recent(swim, swim->core->now - failed_at);
}

static void mark_all_silent(const struct member_table *table)
{
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (member_is_live(member_at(table, member)))
            member_at(table, member)->silent = true;
}

void majority_on_contact(struct swim *swim, uint32_t member)
{
    if (member != MEMBER_NONE)
        member_at(&swim->core->table, member)->silent = false;
}

static void note_failure(struct swim *swim, bool was_silent, bool others_are_suspect)
{
    struct majority *majority = &swim->majority;
    bool continues = majority->is_open || (was_silent && outage_may_resume(swim));
    /* Silence is still measured from the start of the previous outage, so start over. */
    if (!continues && outage_may_resume(swim))
        mark_all_silent(&swim->core->table);
    uint32_t lost = continues ? majority->lost + 1 : 1;
    /* The failing member is still live, and makes up for the local one in this count. */
    uint32_t stayed = core_other_live_count(swim->core);
    *majority = (struct majority){
        .absent = majority->absent + 1,
        .failed_at = swim->core->now,
        .lost = lost,
        .stayed = stayed,
        .lacking = stayed > lost ? 0 : (lost - stayed) / 2 + 1,
        .is_open = others_are_suspect,
        .is_uncertain = others_are_suspect,
        .own_deaths = swim->metrics.own_deaths,
        .returned_at = majority->returned_at,
        .was_revived = majority->was_revived,
    };
}

void majority_on_transition(struct swim *swim, uint32_t member, enum node_state state)
{
    struct member_record *record = member_at(&swim->core->table, member);
    if (!member_is_live(record) || member == swim->core->self)
        return;
    bool was_suspect = record->state == NODE_SUSPECT;
    bool others_are_suspect = swim->core->table.state_count[NODE_SUSPECT] > (was_suspect ? 1U : 0U);
    if (state == NODE_SUSPECT && !others_are_suspect && !outage_may_resume(swim))
        mark_all_silent(&swim->core->table);
    /* The transition restarts the member's age. */
    record->was_failed = state == NODE_DEAD || majority_was_apart(swim, member);
    if (state != NODE_DEAD)
        swim->majority.is_open &= others_are_suspect;
    else if (was_suspect || !is_healing(swim))
        note_failure(swim, record->silent, others_are_suspect);
    else /* members that return bring old dead messages along, which are no new outage */
        swim->majority.absent++;
}

/* Members that return bring suspicions along. Only our own probes show a loss of contact. */
void majority_on_suspicion(struct swim *swim)
{
    if (swim->metrics.probes_unanswered == 0)
        return;
    swim->majority.is_uncertain = true;
    swim->majority.own_deaths = swim->metrics.own_deaths;
}

/* --- healing --- */

/* Both sides revive each other within the time that a refutation may take to spread. */
static bool is_same_meeting(const struct swim *swim, uint64_t time)
{
    return time > 0 && swim->core->now - time <= swim->config.suspicion_time;
}

/* Members that came back without declaring us dead had only been restarted. */
static uint32_t count_returned(const struct swim *swim)
{
    const struct majority *majority = &swim->majority;
    return is_same_meeting(swim, majority->returned_at) || majority->overruled_at > 0
               ? majority->returned
               : 0;
}

void majority_on_return(struct swim *swim, uint32_t member)
{
    struct majority *majority = &swim->majority;
    member_at(&swim->core->table, member)->was_failed = true;
    majority->returned = count_returned(swim) + 1;
    majority->absent -= majority->absent > 0;
    majority->lacking -= majority->lacking > 0;
    majority->returned_at = swim->core->now;
    if (majority->returned == majority->stayed && is_same_meeting(swim, majority->overruled_at))
        swim->metrics.own_deaths++;
}

void majority_on_reaped_return(struct swim *swim, uint32_t count)
{
    swim->majority.absent -= count < swim->majority.absent ? count : swim->majority.absent;
    swim->majority.lacking -= count < swim->majority.lacking ? count : swim->majority.lacking;
}

void majority_overrule_death(struct swim *swim)
{
    swim->majority.returned = count_returned(swim);
    swim->majority.overruled_at = swim->core->now;
}

/* A peer that we never missed disproves our count of the sides. And if this instance has seen no
 * outage, it was the previous instance that had failed. */
void majority_on_revival(struct swim *swim, uint32_t peer)
{
    bool counts_as_ours =
        peer != MEMBER_NONE && member_is_live(member_at(&swim->core->table, peer)) &&
        core_member_age(swim->core, peer) > swim->core->now - swim->majority.failed_at;
    if (majority_outnumbers(swim, 1) && !counts_as_ours)
        majority_overrule_death(swim);
    else if (majority_has_seen_outage(swim))
        swim->majority.was_revived = true;
}

void majority_on_tick(struct swim *swim)
{
    struct majority *majority = &swim->majority;
    if (majority->was_revived && majority->own_deaths == swim->metrics.own_deaths)
        swim->metrics.own_deaths++;
    majority->was_revived = false;
    /* The last suspicion has been refuted, and not because a partition has healed. */
    if (swim->core->table.state_count[NODE_SUSPECT] == 0 && local_health(swim) == 0 &&
        !is_healing(swim))
        majority->is_uncertain = false;
}

/* --- the verdict --- */

bool majority_was_apart(const struct swim *swim, uint32_t member)
{
    if (member == MEMBER_NONE)
        return false;
    const struct member_record *record = member_at(&swim->core->table, member);
    if (member_is_live(record))
        return record->was_failed && is_recent(swim, core_member_age(swim->core, member));
    return record->was_failed || (record->in_serf && record->status == STATUS_FAILED);
}

bool majority_outnumbers(const struct swim *swim, uint32_t others)
{
    const struct majority *majority = &swim->majority;
    return !majority->is_uncertain && majority->stayed > majority->lost &&
           majority->stayed > others && majority->stayed > count_returned(swim);
}

bool majority_has_seen_outage(const struct swim *swim)
{
    return swim->majority.lost > 0 || swim->majority.is_uncertain;
}

bool majority_is_lost(const struct swim *swim)
{
    return swim->majority.lacking > 0;
}

bool majority_awaits_reaped(const struct swim *swim)
{
    return majority_is_lost(swim) && 2 * (core_other_live_count(swim->core) + 1) <=
                                         swim->majority.lost + swim->majority.stayed;
}

uint32_t majority_absent_count(const struct swim *swim)
{
    return swim->majority.absent;
}
