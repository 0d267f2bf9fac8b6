/* The checker of the reset "dropped" (see resets.h). */
#include "resets.h"

#include "serf_metrics.h"
#include "simulation_internal.h"
#include "swim_metrics.h"

#include <stdlib.h>

struct peer {
    bool unreachable;
    bool has_reaped;     /* the member */
    uint64_t dropped_at; /* when it declared the member failed, if that calls for a reset; or 0 */
};

struct watched_member {
    uint64_t drops, joins; /* the counters from which the agent derives its resets */
    uint64_t reset_at;
    uint64_t healed_at;  /* when a peer last became reachable again, or 0 */
    uint64_t owed_since; /* there must be a reset at this time or later */
    uint64_t stale_at;   /* when data from before its reset last reached any member */
    uint64_t lost_at;    /* when it last declared a peer failed */
    uint32_t series;     /* of such failures in close succession */
    uint32_t side;       /* its size */
    bool may_reset;
    bool lacks_majority;
};

struct resets {
    struct watched_member *members; /* owned */
    struct peer *peers;             /* owned; a row for each member */
};

struct resets *resets_new(uint32_t member_count)
{
    struct resets *resets = sim_allocate(1, sizeof *resets);
    resets->members = sim_allocate(member_count, sizeof *resets->members);
    resets->peers = sim_allocate((size_t)member_count * member_count, sizeof *resets->peers);
    return resets;
}

void resets_free(struct resets *resets)
{
    if (!resets)
        return;
    free(resets->members);
    free(resets->peers);
    free(resets);
}

static struct peer *peer_of(const struct simulation *simulation, uint32_t member, uint32_t other)
{
    return &simulation->resets->peers[(size_t)member * simulation->member_count + other];
}

/* --- ground truth --- */

static bool are_connected(const struct simulation *simulation, uint32_t a, uint32_t b)
{
    return !simulation->machines[a].paused && !simulation->machines[b].paused &&
           !links_blocked(&simulation->links, a, b) && !links_blocked(&simulation->links, b, a);
}

static bool has_clear_sides(const struct simulation *simulation)
{
    return !simulation->links.degraded && simulation->links.block_count == 0 &&
           simulation->slowed_count + simulation->stalled_count == 0;
}

/* Returns whether the member has had time to forget those that were dead at `time`. */
static bool has_forgotten(const struct simulation *simulation, uint32_t member, uint64_t time)
{
    const struct serf_config *config = &simulation->profiles[simulation->machines[member].profile];
    return simulation->now > time + config->swim.gossip_to_the_dead_time;
}

static bool is_healing(const struct simulation *simulation, uint32_t member)
{
    uint64_t healed_at = simulation->resets->members[member].healed_at;
    return healed_at > 0 && !has_forgotten(simulation, member, healed_at);
}

static void assess_side(struct simulation *simulation, uint32_t member)
{
    struct watched_member *watched = &simulation->resets->members[member];
    uint32_t side = 0, unmet = 0, beyond = 0, uncertain = 0;
    bool has_healed = false, has_lost = false, is_detecting = false;
    for (uint32_t other = 0; other < simulation->member_count; other++) {
        enum member_status status = view_table_status(&simulation->checker->views, member, other);
        struct peer *peer = peer_of(simulation, member, other);
        bool runs = simulation->machines[other].serf && !simulation->machines[other].foreign;
        bool reachable = runs && are_connected(simulation, member, other);
        has_healed |= peer->unreachable && reachable;
        has_lost |= !peer->unreachable && !reachable && status == STATUS_ALIVE;
        is_detecting |= peer->unreachable && status == STATUS_ALIVE;
        watched->may_reset |= peer->unreachable && reachable && status == STATUS_LEFT;
        peer->unreachable = !reachable;
        if (reachable && status == STATUS_NONE && other != member)
            unmet++;
        else if (reachable)
            side++;
        else if (runs && status == STATUS_ALIVE)
            beyond++;
        else
            uncertain += runs || status == STATUS_ALIVE;
    }
    bool has_become_majority =
        2 * side > simulation->up_count && side + unmet < simulation->up_count;
    for (uint32_t other = 0; has_become_majority && other < simulation->member_count; other++)
        if (peer_of(simulation, member, other)->unreachable)
            peer_of(simulation, member, other)->dropped_at = 0;
    if (has_healed)
        watched->healed_at = simulation->now;
    watched->may_reset |= has_lost && is_healing(simulation, member);
    watched->side = side;
    watched->lacks_majority = side + unmet <= beyond;
    watched->may_reset |=
        side <= beyond + uncertain || (has_healed && is_detecting) || !has_clear_sides(simulation);
}

static void excuse_reaped(struct simulation *simulation)
{
    for (size_t i = 0; i < (size_t)simulation->member_count * simulation->member_count; i++)
        if (simulation->resets->peers[i].has_reaped)
            simulation->resets->peers[i].dropped_at = 0;
}

void resets_network_changed(struct simulation *simulation)
{
    if (!simulation->resets)
        return;
    if (simulation->links.partitioned)
        excuse_reaped(simulation);
    for (uint32_t i = 0; i < simulation->up_count; i++)
        assess_side(simulation, simulation->up[i]);
}

void resets_started(struct simulation *simulation, uint32_t member)
{
    if (!simulation->resets)
        return;
    bool is_restart = simulation->machines[member].instance > 1;
    simulation->resets->members[member] = (struct watched_member){.may_reset = is_restart};
    for (uint32_t other = 0; other < simulation->member_count; other++)
        *peer_of(simulation, member, other) = *peer_of(simulation, other, member) =
            (struct peer){0};
    bool was_half_down = simulation->up_count - 1 <= simulation->checker->views.dead + 1;
    for (uint32_t i = 0; is_restart && was_half_down && i < simulation->up_count; i++)
        resets_allow(simulation, simulation->up[i]);
    excuse_reaped(simulation);
    resets_network_changed(simulation);
}

void resets_allow(struct simulation *simulation, uint32_t member)
{
    if (simulation->resets)
        simulation->resets->members[member].may_reset = true;
}

void resets_stream_data(struct simulation *simulation, uint64_t sent_at)
{
    for (uint32_t i = 0; simulation->resets && i < simulation->up_count; i++) {
        struct watched_member *watched = &simulation->resets->members[simulation->up[i]];
        if (watched->drops > 0 && sent_at < watched->reset_at) {
            watched->may_reset = true;
            watched->stale_at = simulation->now;
        }
    }
}

/* --- what the members report --- */

static void note_loss(struct simulation *simulation, uint32_t member)
{
    struct watched_member *watched = &simulation->resets->members[member];
    watched->series = has_forgotten(simulation, member, watched->lost_at) ? 1 : watched->series + 1;
    watched->lost_at = simulation->now;
    watched->may_reset |= watched->side <= watched->series;
}

void resets_member_event(struct simulation *simulation, uint32_t viewer,
                         enum member_event_type type, uint32_t subject)
{
    if (!simulation->resets || subject >= simulation->member_count)
        return;
    struct watched_member *watched = &simulation->resets->members[subject];
    struct peer *peer = peer_of(simulation, subject, viewer);
    if (type == MEMBER_EVENT_FAILED)
        note_loss(simulation, viewer);
    if (type == MEMBER_EVENT_FAILED && watched->lacks_majority && peer->unreachable &&
        has_clear_sides(simulation))
        peer->dropped_at = simulation->now;
    peer->has_reaped = type == MEMBER_EVENT_REAP;
    if (peer->has_reaped && simulation->resets->members[viewer].lacks_majority)
        peer->dropped_at = 0;
    if (peer->has_reaped && watched->lacks_majority)
        peer_of(simulation, viewer, subject)->dropped_at = 0;
    if (type == MEMBER_EVENT_FAILED && simulation->links.normal.loss > 0 &&
        simulation->checker->healthy &&
        has_forgotten(simulation, viewer, simulation->checker->healthy_since))
        watched->may_reset = true;
    if (type == MEMBER_EVENT_JOIN && watched->owed_since < peer->dropped_at)
        watched->owed_since = peer->dropped_at;
}

static bool has_recovered(const struct simulation *simulation, uint32_t member)
{
    const struct checker *checker = simulation->checker;
    return checker->healthy && has_forgotten(simulation, member, checker->healthy_since) &&
           checker->agrees && has_forgotten(simulation, member, checker->agrees_since);
}

void resets_check(struct simulation *simulation, uint32_t member)
{
    const struct machine *machine = &simulation->machines[member];
    if (!simulation->resets || machine->foreign)
        return;
    struct watched_member *watched = &simulation->resets->members[member];
    const struct serf_metrics *metrics = serf_metrics(machine->serf);
    uint64_t drops = serf_swim_metrics(machine->serf)->own_deaths;
    bool is_dropped = drops != watched->drops;
    if (is_dropped || metrics->history_skips != watched->joins)
        watched->reset_at = simulation->now;
    watched->drops = drops;
    watched->joins = metrics->history_skips;
    watched->may_reset |= simulation->links.normal.loss > 0 && is_healing(simulation, member) &&
                          serf_swim_metrics(machine->serf)->probes_unanswered > 0;
    if (is_dropped)
        sim_trace_line(simulation, member, "reset dropped");
    if (is_dropped && !watched->may_reset && !machine->leaving)
        checker_violate(simulation->checker, INVARIANT_RESETS, simulation->now, member,
                        CHECKER_NO_MEMBER, "it got a reset although it stayed with the majority");
    if (has_recovered(simulation, member) && has_forgotten(simulation, member, watched->stale_at))
        watched->may_reset = false;
}

void resets_finish(struct simulation *simulation)
{
    for (uint32_t i = 0; simulation->resets && i < simulation->up_count; i++) {
        const struct watched_member *watched = &simulation->resets->members[simulation->up[i]];
        if (watched->reset_at < watched->owed_since)
            checker_violate(simulation->checker, INVARIANT_RESETS, simulation->now,
                            simulation->up[i], CHECKER_NO_MEMBER,
                            "it got no reset after it was declared failed at %.1f s",
                            (double)watched->owed_since / NANOSECONDS_PER_S);
    }
}
