/* The rules for a process that runs late. */
#include "process_stall.h"

#include "last_tags.h"
#include "swim_internal.h"

#include <assert.h>

bool process_stall_delayed(const struct swim *swim, const struct timer *timer)
{
    assert(!timer_armed(timer));
    uint64_t stall_threshold = swim->config.probe_timeout / 2;
    return swim->core->now > timer->deadline + stall_threshold;
}

/* The socket's buffer may have overflowed, so the dead message is not sure to arrive. Peers need one
 * probe and the shortest suspicion timeout. */
static bool may_have_been_declared_dead(const struct swim *swim, uint64_t pause)
{
    uint64_t detection = swim->config.probe_interval + swim->config.suspicion_time;
    return pause > detection && swim->config.probe_interval > 0 &&
           core_other_live_count(swim->core) > 0;
}

/* If we spread our stale list, we would resurrect members that the cluster has reaped. So every
 * live member becomes unconfirmed, which is represented by incarnation 0. We pass on nothing about
 * such a member until a peer's alive message confirms it. */
static void distrust_list(struct swim *swim)
{
    const struct member_table *table = &swim->core->table;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        struct member_record *record = member_at(table, member);
        if (member == swim->core->self || !member_is_live(record))
            continue;
        gossip_cancel(swim, member);
        record->incarnation = 0;
    }
}

/* Peers send no updates to a member that they list as dead, so it asks for their lists. */
void swim_report_pause(struct swim *swim, uint64_t duration)
{
    bool may_be_dead = may_have_been_declared_dead(swim, duration);
    bool is_long = duration > swim->config.gossip_to_the_dead_time;
    if (may_be_dead)
        death_notice_reset(swim);
    if (swim->config.push_pull_interval == 0 || !swim_rule_enabled(swim, SWIM_RULE_PAUSE_RECOVERY))
        return;
    if (is_long) {
        last_tags_note_outage(swim->core, duration);
        swim->backlog_until = swim->core->now + swim->config.gossip_interval;
        distrust_list(swim);
    }
    if (is_long || may_be_dead)
        anti_entropy_note_pause(swim);
}
