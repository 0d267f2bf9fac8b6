/* Reconnecting to failed members, and rejoining after a restart (see reconnect.h). */
#include "reconnect.h"

#include "logarithm.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

static const uint64_t rejoin_dial_timeout = 2 * NANOSECONDS_PER_S;

static const struct identity_probe_schedule probe_schedule = {
    .pings = 4,
    .interval = 500 * NANOSECONDS_PER_MS,
};

static const struct identity_probe_schedule single_ping = {
    .pings = 1,
    .interval = NANOSECONDS_PER_S,
};

enum {
    PARTITION_ROUNDS = 8,  /* per reconnect_interval */
    PARTITION_PROBERS = 8, /* members that take part in a round on average, at most */
};

enum probe_purpose {
    PROBE_FOR_RECONNECT,
    PROBE_FOR_REJOIN,    /* it belongs to the sweep */
    PROBE_FOR_PARTITION, /* a single ping, which is logged only if it is answered */
};

struct reconnect_probe {
    uint32_t id;
    struct atom *name; /* reference held */
    struct endpoint address;
    enum probe_purpose purpose;
};

/* --- identity probes --- */

/* A partition may heal while the kernel is retransmitting the SYN. So a periodic reconnect waits as
 * long for its TCP ping as a join would, unless the next reconnect is due earlier. */
static uint64_t tcp_ping_deadline(const struct serf *serf)
{
    uint64_t timeout = serf->config.swim.tcp_timeout, interval = serf->config.reconnect_interval;
    return serf->core.now + (timeout < interval ? timeout : interval);
}

static void free_probe(struct serf *serf, struct reconnect_probe *probe)
{
    swim_identity_probe_cancel(serf->swim, probe->id);
    intern_release(serf->core.pool, probe->name);
    free(probe);
}

/* Returns false if too many probes are running or memory ran out. */
static bool start_probe(struct serf *serf, struct span name, const struct endpoint *address,
                        enum probe_purpose purpose)
{
    assert(serf->state == SERF_ALIVE);
    struct number_map *probes = &serf->reconnect.probes;
    struct reconnect_probe *probe =
        probes->count < RECONNECT_PROBES_MAX ? malloc(sizeof *probe) : NULL;
    if (!probe)
        return false;
    *probe = (struct reconnect_probe){
        .name = intern(serf->core.pool, name), .address = *address, .purpose = purpose};
    if (probe->name)
        probe->id = swim_identity_probe_start(
            serf->swim, name, address,
            purpose == PROBE_FOR_PARTITION ? &single_ping : &probe_schedule,
            purpose == PROBE_FOR_RECONNECT ? tcp_ping_deadline(serf) : 0);
    if (probe->id == 0 || !number_map_insert(probes, probe->id, probe)) {
        free_probe(serf, probe);
        return false;
    }
    serf->reconnect.rejoin_probes += purpose == PROBE_FOR_REJOIN;
    return true;
}

/* Takes a probe out of the table. The caller frees it. */
static void remove_probe(struct serf *serf, const struct reconnect_probe *probe)
{
    assert(serf->reconnect.rejoin_probes >= (probe->purpose == PROBE_FOR_REJOIN));
    number_map_remove(&serf->reconnect.probes, probe->id);
    serf->reconnect.rejoin_probes -= probe->purpose == PROBE_FOR_REJOIN;
}

static struct reconnect_probe *find_probe(const struct serf *serf, struct span name)
{
    EACH_NUMBERED (struct reconnect_probe, probe, &serf->reconnect.probes)
        if (span_equal(atom_span(probe->name), name))
            return probe;
    return NULL;
}

/* --- the sweep after a restart --- */

/* Starts a sweep, or continues one that was waiting for a probe or a join. */
static void resume_sweep(struct serf *serf)
{
    struct reconnect *reconnect = &serf->reconnect;
    if (reconnect->rejoining && !reconnect->candidate && !timer_armed(&reconnect->rejoin_timer))
        timer_set(&serf->core.timers, &reconnect->rejoin_timer, serf->core.now);
}

bool reconnect_restore(struct serf *serf, const struct snapshot *snapshot)
{
    if (snapshot->peer_count == 0)
        return true;
    if (!known_peers_load(serf, snapshot))
        return false;
    serf->reconnect.rejoining = serf->known_peers.count > 0;
    resume_sweep(serf);
    return true;
}

/* Leaves the remaining known peers to the periodic reconnect. They still matter, because two halves
 * of the cluster may have come back separately. */
static void end_rejoin(struct serf *serf)
{
    serf->reconnect.rejoining = false;
    timer_cancel(&serf->core.timers, &serf->reconnect.rejoin_timer);
}

/* Every known peer has either failed to answer, or appeared before it was contacted. */
static void sweep_exhausted(struct serf *serf)
{
    assert(serf->reconnect.rejoin_probes == 0);
    if (core_other_live_count(&serf->core) > 0 || serf->known_peers.count == 0) {
        end_rejoin(serf);
        /* Gossip has brought the members, but only a push/pull brings the missed events. */
        if (!swim_has_remote_state(serf->swim))
            swim_request_push_pull(serf->swim, PUSH_PULL_AFTER_REJOIN);
        return;
    }
    serf_log(serf, LOG_LEVEL_WARN, "serf: Failed to re-join any previously known node");
    /* The next periodic reconnect starts the new sweep. */
    known_peers_restart_sweep(serf);
}

void reconnect_rejoin_timer(struct serf *serf)
{
    struct known_peers *known = &serf->known_peers;
    assert(serf->reconnect.rejoining && !serf->reconnect.candidate);
    if (known->next == known->count) {
        /* If probes are still running, each one resumes the sweep when it ends. */
        if (serf->reconnect.rejoin_probes == 0)
            sweep_exhausted(serf);
        return;
    }
    const struct snapshot_peer *peer = &known->peers[known->next];
    timer_set(&serf->core.timers, &serf->reconnect.rejoin_timer,
              serf->core.now + REJOIN_SPACING_NS);
    if (!start_probe(serf, atom_span(peer->name), &peer->endpoint, PROBE_FOR_REJOIN))
        return; /* the timer tries the same peer again */
    char address[ENDPOINT_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: Attempting re-join to previously known node: %.*s: %s",
             SPAN_PRINT(atom_span(peer->name)), endpoint_text(&peer->endpoint, address));
    known->next++;
}

static void rejoin_done(struct serf *serf, const struct join *join)
{
    assert(join->purpose == JOIN_REJOIN && join->entry_count == 1);
    struct atom *name = serf->reconnect.candidate;
    serf->reconnect.candidate = NULL;
    if (!name)
        return; /* reconnect_stop has ended the sweep */
    if (join->peers == 0) {
        resume_sweep(serf); /* the join failed, or reached only this member */
    } else {
        serf_log(serf, LOG_LEVEL_INFO, "serf: Re-joined to previously known node: %.*s: %s",
                 SPAN_PRINT(atom_span(name)), join->entries[0].text);
        end_rejoin(serf);
    }
    intern_release(serf->core.pool, name);
}

/* Joins a known peer that has answered its probe, and pauses the sweep meanwhile. */
static void rejoin_peer(struct serf *serf, const struct reconnect_probe *probe)
{
    struct reconnect *reconnect = &serf->reconnect;
    if (!reconnect->rejoining)
        return;
    if (reconnect->candidate) { /* this one is next if the join in progress fails */
        known_peers_requeue(serf, atom_span(probe->name));
        return;
    }
    char text[ENDPOINT_TEXT_SIZE];
    struct span address = span_text(endpoint_text(&probe->address, text));
    uint64_t timeout = serf->config.swim.tcp_timeout;
    struct join *join =
        join_start(serf, JOIN_REJOIN, &address, 1, false,
                   timeout < rejoin_dial_timeout ? timeout : rejoin_dial_timeout, rejoin_done);
    if (!join) {
        resume_sweep(serf);
        return;
    }
    timer_cancel(&serf->core.timers, &reconnect->rejoin_timer);
    reconnect->candidate = intern_retain(probe->name);
    join_end_if_done(serf, join);
}

/* --- periodic reconnects --- */

static bool is_failed(const void *context, uint32_t member)
{
    const struct serf *serf = context;
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->in_serf && record->status == STATUS_FAILED;
}

static void log_reconnect(struct serf *serf, struct span name, const struct endpoint *to)
{
    char text[ENDPOINT_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_INFO, "serf: attempting reconnect to %.*s %s", SPAN_PRINT(name),
             endpoint_text(to, text));
}

static void reconnect_to(struct serf *serf, struct span name, const struct endpoint *to)
{
    log_reconnect(serf, name, to);
    if (serf_uses(serf, SERF_MECHANISM_IDENTITY_PROBE))
        start_probe(serf, name, to, PROBE_FOR_RECONNECT);
    else
        swim_join(serf->swim, to, serf->config.swim.tcp_timeout, serf->config.swim.tcp_timeout);
}

/* Contacts one failed member or known peer, or none, at random. */
static void reconnect_to_random_member(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    uint32_t failed = table->status_count[STATUS_FAILED];
    uint32_t candidates = failed + (serf->reconnect.rejoining ? 0 : serf->known_peers.count);
    if (candidates == 0 || serf->state != SERF_ALIVE)
        return;
    uint32_t present = table->serf_count - failed - table->status_count[STATUS_LEFT];
    double probability = (double)candidates / (double)(present > 1 ? present : 1);
    if (random_unit(&serf->core.random) > probability) {
        serf_log(serf, LOG_LEVEL_DEBUG, "serf: forgoing reconnect for random throttling");
        return;
    }
    uint32_t drawn =
        candidates > failed ? (uint32_t)random_below(&serf->core.random, candidates) : 0;
    uint32_t member;
    if (failed == 0 || drawn >= failed) {
        const struct snapshot_peer *peer = &serf->known_peers.peers[drawn - failed];
        reconnect_to(serf, atom_span(peer->name), &peer->endpoint);
    } else if (member_table_pick(table, &serf->core.random, 1, &member, is_failed, serf) > 0) {
        struct endpoint to = member_endpoint(table, member);
        reconnect_to(serf, member_name(table, member), &to);
    }
}

void reconnect_timer(struct serf *serf)
{
    resume_sweep(serf);
    reconnect_to_random_member(serf);
}

/* --- probes across a partition --- */

struct recent_failure {
    const struct serf *serf;
    uint64_t age;
};

static bool failed_more_recently(const void *context, uint32_t member)
{
    const struct recent_failure *than = context;
    return is_failed(than->serf, member) && core_member_age(&than->serf->core, member) < than->age;
}

/* Picks a failed member whose rank by time of failure is roughly log-uniform, so that a hundred old
 * failures do not hide the last three. Each step halves the rank on average. */
static uint32_t pick_recent_failure(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    struct recent_failure than = {serf, UINT64_MAX};
    uint32_t picked = MEMBER_NONE, member;
    uint64_t steps =
        1 + random_below(&serf->core.random, log2_ceiling(table->status_count[STATUS_FAILED]) + 1);
    for (; steps > 0 && member_table_pick(table, &serf->core.random, 1, &member,
                                          failed_more_recently, &than) > 0;
         steps--) {
        picked = member;
        than.age = core_member_age(&serf->core, member);
    }
    return picked;
}

static void ping_across_partition(struct serf *serf, uint32_t live)
{
    uint32_t failed = serf->core.table.status_count[STATUS_FAILED];
    uint32_t known = serf->reconnect.rejoining ? 0 : serf->known_peers.count;
    if (failed + known < live || !serf_uses(serf, SERF_MECHANISM_PARTITION_PROBE))
        return;
    uint32_t drawn = (uint32_t)random_below(&serf->core.random, failed + known);
    if (drawn < known) {
        const struct snapshot_peer *peer = &serf->known_peers.peers[drawn];
        start_probe(serf, atom_span(peer->name), &peer->endpoint, PROBE_FOR_PARTITION);
        return;
    }
    uint32_t member = pick_recent_failure(serf);
    assert(member != MEMBER_NONE);
    struct endpoint to = member_endpoint(&serf->core.table, member);
    start_probe(serf, member_name(&serf->core.table, member), &to, PROBE_FOR_PARTITION);
}

static uint64_t partition_interval(const struct serf *serf)
{
    uint64_t interval = serf->config.reconnect_interval / PARTITION_ROUNDS;
    return interval > single_ping.interval ? interval : single_ping.interval;
}

void reconnect_partition_timer(struct serf *serf)
{
    if (serf->state != SERF_ALIVE)
        return;
    timer_set(&serf->core.timers, &serf->reconnect.partition_timer,
              serf->core.now + partition_interval(serf));
    uint32_t live = core_other_live_count(&serf->core) + 1;
    if (live > PARTITION_PROBERS && random_below(&serf->core.random, live) >= PARTITION_PROBERS)
        return;
    ping_across_partition(serf, live);
    enum seed_round round = seed_members_begin_round(serf);
    if (round == SEED_ROUND_LOOK_UP)
        retry_join_look_up(serf);
    if (round != SEED_ROUND_NONE)
        seed_members_probe(serf);
}

void reconnect_start(struct serf *serf)
{
    struct core *core = &serf->core;
    if (serf->config.reconnect_interval == 0)
        return;
    timer_set(&core->timers, &serf->reconnect.timer, core->now + serf->config.reconnect_interval);
    /* Members that start together would otherwise all probe at the same moments. */
    timer_set(&core->timers, &serf->reconnect.partition_timer,
              core->now + 1 + random_below(&core->random, partition_interval(serf)));
}

/* --- results --- */

void reconnect_probe_done(struct serf *serf, uint32_t id, bool answered)
{
    struct reconnect_probe *probe = number_map_find(&serf->reconnect.probes, id);
    if (!probe)
        return;
    remove_probe(serf, probe);
    if (!answered && probe->purpose == PROBE_FOR_PARTITION) {
        /* The periodic reconnect logs this often enough. */
    } else if (!answered) {
        char text[ENDPOINT_TEXT_SIZE];
        serf_log(serf, LOG_LEVEL_INFO,
                 "serf: not joining %s: no member there answers to the name %.*s. It is down or "
                 "unreachable, or has another key or label; if another member of this cluster now "
                 "has its address, join it with 'serf join'",
                 endpoint_text(&probe->address, text), SPAN_PRINT(atom_span(probe->name)));
        if (probe->purpose == PROBE_FOR_REJOIN)
            resume_sweep(serf);
    } else if (probe->purpose == PROBE_FOR_REJOIN) {
        rejoin_peer(serf, probe);
    } else {
        if (probe->purpose == PROBE_FOR_PARTITION)
            log_reconnect(serf, atom_span(probe->name), &probe->address);
        uint64_t timeout = serf->config.swim.tcp_timeout;
        swim_join(serf->swim, &probe->address, timeout, timeout);
    }
    free_probe(serf, probe);
}

void reconnect_member_joined(struct serf *serf, uint32_t member)
{
    struct span name = member_name(&serf->core.table, member);
    if (known_peers_remove(serf, name))
        serf->cutoff.found_known_peer = true;
    /* Until a state has arrived, the probe goes on: the push/pull after it brings missed events. */
    if (!swim_has_remote_state(serf->swim))
        return;
    for (struct reconnect_probe *probe; (probe = find_probe(serf, name));) {
        remove_probe(serf, probe);
        if (probe->purpose == PROBE_FOR_REJOIN)
            resume_sweep(serf);
        free_probe(serf, probe);
    }
}

void reconnect_stop(struct serf *serf)
{
    struct reconnect *reconnect = &serf->reconnect;
    EACH_NUMBERED (struct reconnect_probe, probe, &reconnect->probes)
        free_probe(serf, probe);
    number_map_fini(&reconnect->probes);
    reconnect->rejoin_probes = 0;
    intern_release(serf->core.pool, reconnect->candidate);
    reconnect->candidate = NULL;
    end_rejoin(serf);
}
