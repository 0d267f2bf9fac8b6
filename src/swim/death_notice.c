/* Compares a peer's state with the member table (see death_notice.h). */
#include "death_notice.h"

#include "datagram.h"
#include "ping.h"
#include "refutation.h"
#include "swim_internal.h"

#include <stdlib.h>

enum {
    NOTICE_TRANSMITS = 4,
    REVIVAL_PINGS = 16, /* that a member gets on average, however large the cluster is */
};

struct comparison {
    uint32_t remote_live; /* the live members in the state */
    uint32_t apart;       /* those of them that we had declared failed */
    uint32_t missing;     /* our live members that it lacks, including the local one */
    enum shared_past past;
};

/* Sets deaths[member] to the incarnation at which the state lacks each of our live members, and to
 * 0 for all others. An entry's own incarnation lets the member recognize a death that it has already
 * heard of. */
static struct comparison compare_state(const struct swim *swim, struct span message,
                                       uint32_t *deaths)
{
    const struct member_table *table = &swim->core->table;
    struct comparison sides = {0};
    struct push_pull_reader nodes;
    for (uint32_t member = 0; member < table->slot_count; member++)
        if (member_is_live(member_at(table, member)))
            deaths[member] = member_at(table, member)->incarnation;
    push_pull_open(&nodes, message);
    for (struct push_node_state node; push_pull_next(&nodes, &node);) {
        uint32_t member = swim_find_member(swim, node.name);
        bool is_live = node.state == NODE_ALIVE || node.state == NODE_SUSPECT;
        sides.remote_live += is_live;
        sides.apart += is_live && majority_was_apart(swim, member_table_find(table, node.name));
        if (member != MEMBER_NONE)
            deaths[member] = node.state == NODE_DEAD && node.incarnation <= deaths[member]
                                 ? node.incarnation
                                 : 0;
    }
    for (uint32_t member = 0; member < table->slot_count; member++)
        sides.missing += deaths[member] > 0;
    sides.past = swim->hooks.shared_past(swim->hooks.context, push_pull_user_state(&nodes),
                                         sides.remote_live <= 1);
    return sides;
}

static void send_notice(struct swim *swim, uint32_t member, uint32_t incarnation)
{
    struct suspect_message dead = {.incarnation = incarnation,
                                   .node = member_name(&swim->core->table, member),
                                   .from = local_name(swim)};
    if (datagram_begin(swim, MESSAGE_DEAD, &suspect_structure, &dead))
        datagram_send_to_member(swim, member);
}

void death_notice_fini(struct swim *swim)
{
    free(swim->death_notice.deaths);
    swim->death_notice = (struct death_notices){0};
}

void death_notice_on_tick(struct swim *swim)
{
    struct death_notices *notices = &swim->death_notice;
    for (uint32_t member = 0; member < notices->count; member++)
        if (notices->deaths[member] > 0 && member != swim->core->self &&
            member_at(&swim->core->table, member)->in_swim)
            send_notice(swim, member, notices->deaths[member]);
    if (notices->deaths && --notices->transmits_left == 0)
        death_notice_fini(swim);
}

/* Takes over `deaths`, and adds the notices that are still being repeated. */
static void start_notices(struct swim *swim, uint32_t *deaths)
{
    struct death_notices *notices = &swim->death_notice;
    for (uint32_t member = 0; member < notices->count; member++)
        if (deaths[member] < notices->deaths[member])
            deaths[member] = notices->deaths[member];
    free(notices->deaths);
    *notices = (struct death_notices){deaths, swim->core->table.slot_count, NOTICE_TRANSMITS};
    death_notice_on_tick(swim);
}

void death_notice_on_return(struct swim *swim, uint32_t member)
{
    struct core *core = swim->core;
    uint32_t peers = core_other_live_count(core);
    if (peers > REVIVAL_PINGS && random_below(&core->random, peers) >= REVIVAL_PINGS)
        return;
    struct ping_message ping =
        ping_make(swim, local_next_sequence(swim), member_name(&core->table, member));
    ping.revived = true;
    if (datagram_begin(swim, MESSAGE_PING, &ping_structure, &ping))
        datagram_send_to_member(swim, member);
}

/* Returns whether the state lacks our side because that had no majority and was declared failed. A
 * peer that has reaped us looks like one that never knew us, so then we must have lost members too. */
static bool was_dropped(const struct comparison *sides, const struct death_evidence *evidence)
{
    bool is_outnumbered = sides->missing <= sides->remote_live;
    bool may_be_lost_side = is_outnumbered && (sides->apart > 0 || evidence->may_list_reaped) &&
                            (evidence->absent >= sides->missing || evidence->had_lost_majority);
    switch (sides->past) {
    case SHARED_PAST_MEMBER:
        return is_outnumbered || evidence->had_lost_majority;
    case SHARED_PAST_CLUSTER: /* a lone peer that we still list has only been restarted */
        return (evidence->may_list_reaped && evidence->awaited_reaped) ||
               (may_be_lost_side && sides->remote_live > 1);
    case SHARED_PAST_UNKNOWN:
        return may_be_lost_side;
    case SHARED_PAST_UNLIKELY: /* unless the other side has restarted without snapshots */
        return is_outnumbered && sides->apart > 0 && evidence->had_lost_majority;
    case SHARED_PAST_NONE:
        break;
    }
    return false;
}

struct death_evidence death_notice_begin(const struct swim *swim)
{
    return (struct death_evidence){.had_lost_majority = majority_is_lost(swim),
                                   .awaited_reaped = majority_awaits_reaped(swim),
                                   .absent = majority_absent_count(swim)};
}

void death_notice_on_state(struct swim *swim, struct span message,
                           const struct death_evidence *evidence, uint32_t arrivals)
{
    /* Contact is lost in both directions, so without a suspicion there has been no partition. */
    bool compares = swim->hooks.shared_past && swim->metrics.suspect + swim->metrics.dead > 0;
    uint32_t *deaths = compares ? calloc(swim->core->table.slot_count, sizeof *deaths) : NULL;
    struct comparison sides = {.past = SHARED_PAST_NONE};
    if (deaths)
        sides = compare_state(swim, message, deaths);
    bool is_overruled = sides.apart > 0 && majority_outnumbers(swim, arrivals);
    if (is_overruled && sides.past == SHARED_PAST_MEMBER)
        majority_overrule_death(swim);
    if (!is_overruled && evidence->incarnation > 0)
        refutation_note_death(swim, evidence->incarnation);
    bool is_dropped = deaths && !is_overruled && was_dropped(&sides, evidence);
    if (is_dropped) {
        swim->metrics.own_deaths += evidence->incarnation == 0;
        if (evidence->may_list_reaped)
            majority_on_reaped_return(swim, arrivals);
    }
    /* A member that started during the outage does not know who was on which side. */
    if (is_dropped && majority_has_seen_outage(swim))
        start_notices(swim, deaths);
    else
        free(deaths);
}

bool death_notice_overrule(struct swim *swim, const struct suspect_message *dead)
{
    bool is_leave = span_equal(dead->node, dead->from);
    if (is_leave || !majority_was_apart(swim, member_table_find(&swim->core->table, dead->from)))
        return false;
    bool outnumbers = majority_outnumbers(swim, 1);
    /* A member that joined during the outage has no verdict, and sides with those that it joined. */
    if (!local_name_is(swim, dead->node))
        return outnumbers || !majority_has_seen_outage(swim);
    if (outnumbers)
        majority_overrule_death(swim);
    return outnumbers;
}
