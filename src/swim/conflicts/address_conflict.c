/* Address conflicts, from both points of view: that of a bystander, and that of the member whose
 * name is in question. The "holder" is the instance at the address in our table, and the "claimant"
 * is the one at the new address. */
#include "address_conflict.h"

#include "alive_summary.h"
#include "datagram.h"
#include "state.h"
#include "swim_internal.h"

#include <assert.h>
#include <stdlib.h>

/* --- another member's name ---
 *
 * The holder is probed at once, without waiting for its turn in the probe schedule. What a second
 * of silence means depends on where the alive message came from:
 *
 * - From the claimant itself: the holder becomes suspect, and refutes or dies like any suspect. If
 *   it refutes, both are told about each other. If it dies, the claimant is sent the dead message,
 *   refutes that with a higher incarnation, and thereby takes over the name.
 * - From another member: members rebroadcast only what they have accepted, so that member has
 *   already seen the holder die. The holder is declared dead and the new address is adopted. */

/* Beyond this many conflicts at once, the regular failure detector has to do. */
enum { PEER_CONFLICTS_MAX = 256 };

static const struct identity_probe_schedule holder_schedule = {
    .pings = 2,
    .interval = 500 * NANOSECONDS_PER_MS,
    .indirect = true,
};

/* A conflict lasts at least this long. Claimants repeat their alive messages, so this also limits
 * how often the holder is probed. */
static const uint64_t peer_conflict_duration = 2 * NANOSECONDS_PER_S;
static const uint64_t suspect_poll_interval = 200 * NANOSECONDS_PER_MS;

struct peer_conflict {
    struct timer timer; /* must be first: the timer handler casts it to the conflict */
    struct peer_conflict *next;
    struct identity_probe holder_probe;
    bool holder_is_silent;
    struct endpoint claimant;
    uint32_t claimant_incarnation;
    bool heard_claimant;   /* the claim came from the claimant itself, so it is not old gossip */
    struct atom *accepted; /* the claimant's identity if another member has accepted it, or NULL */
};

static void free_conflict(struct swim *swim, struct peer_conflict *conflict)
{
    intern_release(swim->core->pool, conflict->holder_probe.identity);
    intern_release(swim->core->pool, conflict->accepted);
    free(conflict);
}

static void remove_conflict(struct swim *swim, struct peer_conflict *conflict)
{
    assert(!timer_armed(&conflict->timer) && swim->address_conflict.peer_count > 0);
    struct peer_conflict **link = &swim->address_conflict.peers;
    while (*link != conflict)
        link = &(*link)->next;
    *link = conflict->next;
    swim->address_conflict.peer_count--;
    identity_probe_end(swim, &conflict->holder_probe);
    free_conflict(swim, conflict);
}

/* Returns the holder's slot, or MEMBER_NONE if the conflict is moot because the holder's entry has
 * changed or we are leaving. */
static uint32_t find_holder(const struct swim *swim, const struct peer_conflict *conflict)
{
    const struct atom *identity = conflict->holder_probe.identity;
    uint32_t member = swim_find_member(swim, identity_name(identity_of(identity)));
    bool is_current = member != MEMBER_NONE && local_leave_stage(swim) != LEAVE_ANNOUNCED &&
                      member_at(&swim->core->table, member)->identity == identity;
    return is_current ? member : MEMBER_NONE;
}

static void act_on_silence(struct swim *swim, struct peer_conflict *conflict)
{
    assert(conflict->holder_is_silent);
    uint32_t holder = find_holder(swim, conflict);
    if (holder == MEMBER_NONE)
        return;
    struct suspect_message report = local_suspect_message(swim, holder);
    if (!conflict->accepted) {
        state_apply_suspect(swim, &report);
        return;
    }
    state_apply_dead(swim, &report);
    /* Adopt the new address from the timer, after the Serf layer has seen the failure. */
    timer_set(&swim->core->timers, &conflict->timer, swim->core->now);
}

static void on_holder_probe(struct swim *swim, struct identity_probe *probe,
                            enum identity_probe_event event)
{
    struct peer_conflict *conflict = probe->owner;
    if (event == IDENTITY_PROBE_ANSWERED)
        identity_probe_end(swim, probe);
    conflict->holder_is_silent = event == IDENTITY_PROBE_SILENT;
    if (conflict->holder_is_silent)
        act_on_silence(swim, conflict);
}

/* Returns the conflict about this holder, or NULL if a new one cannot be started. */
static struct peer_conflict *find_or_start_conflict(struct swim *swim, struct atom *holder)
{
    struct address_conflicts *conflicts = &swim->address_conflict;
    struct peer_conflict *conflict = conflicts->peers;
    while (conflict && conflict->holder_probe.identity != holder)
        conflict = conflict->next;
    if (conflict || conflicts->peer_count == PEER_CONFLICTS_MAX)
        return conflict;
    conflict = malloc(sizeof *conflict);
    if (!conflict || !timer_heap_reserve(&swim->core->timers, 2)) {
        free(conflict);
        return NULL;
    }
    *conflict = (struct peer_conflict){
        .timer.kind = TIMER_ADDRESS_CONFLICT,
        .next = conflicts->peers,
        .holder_probe = {.schedule = &holder_schedule,
                         .report = on_holder_probe,
                         .owner = conflict,
                         .identity = intern_retain(holder)},
    };
    conflicts->peers = conflict;
    conflicts->peer_count++;
    timer_set(&swim->core->timers, &conflict->timer, swim->core->now + peer_conflict_duration);
    identity_probe_begin(swim, &conflict->holder_probe, 0);
    return conflict;
}

static void on_peer_name(struct swim *swim, uint32_t holder, const struct alive_message *alive,
                         const struct endpoint *claimant, bool from_claimant)
{
    const struct member_record *record = member_at(&swim->core->table, holder);
    assert(holder != swim->core->self && member_is_live(record));
    if (!swim_rule_enabled(swim, SWIM_RULE_ADDRESS_CONFLICT))
        return;
    struct peer_conflict *conflict = find_or_start_conflict(swim, record->identity);
    if (!conflict || conflict->accepted)
        return;
    conflict->claimant_incarnation = alive->incarnation;
    conflict->heard_claimant = from_claimant || (conflict->heard_claimant &&
                                                 endpoint_equal(&conflict->claimant, claimant));
    conflict->claimant = *claimant;
    if (from_claimant || alive->versions.size < VERSIONS_SIZE)
        return;
    conflict->accepted = identity_intern(swim->core->pool, alive->node, alive->address, alive->port,
                                         alive->meta, alive->versions.data);
    if (conflict->accepted && conflict->holder_is_silent)
        act_on_silence(swim, conflict);
}

static void send_dead_to_claimant(struct swim *swim, const struct peer_conflict *conflict,
                                  uint32_t holder)
{
    struct suspect_message dead = local_suspect_message(swim, holder);
    /* The claimant would ignore an incarnation below its own instead of refuting it. */
    if (dead.incarnation < conflict->claimant_incarnation)
        dead.incarnation = conflict->claimant_incarnation;
    if (datagram_begin(swim, MESSAGE_DEAD, &suspect_structure, &dead))
        datagram_send(swim, &conflict->claimant);
}

/* The name is a duplicate. Sends each of the two members the other's address. */
static void introduce_duplicates(struct swim *swim, const struct peer_conflict *conflict,
                                 uint32_t holder)
{
    const struct member_record *record = member_at(&swim->core->table, holder);
    const struct identity *identity = identity_of(record->identity);
    struct endpoint holder_address = identity_endpoint(identity);
    struct alive_message alive = alive_without_large_meta(identity, record->incarnation);
    if (datagram_begin(swim, MESSAGE_ALIVE, &alive_structure, &alive))
        datagram_send(swim, &conflict->claimant);
    alive.incarnation = conflict->claimant_incarnation;
    alive.address = span_make(conflict->claimant.address, conflict->claimant.address_size);
    alive.port = conflict->claimant.port;
    if (datagram_begin(swim, MESSAGE_ALIVE, &alive_structure, &alive))
        datagram_send(swim, &holder_address);
}

static void resolve_conflict(struct swim *swim, const struct peer_conflict *conflict,
                             uint32_t holder)
{
    enum node_state state = member_at(&swim->core->table, holder)->state;
    assert(state != NODE_SUSPECT);
    if (state == NODE_DEAD && conflict->accepted) {
        state_revive_at(swim, holder, identity_of(conflict->accepted),
                        conflict->claimant_incarnation);
        return;
    }
    /* After a stall, the holder's probe may still be running, and proves nothing yet. */
    if (state == NODE_ALIVE)
        duplicate_names_track(swim, member_name(&swim->core->table, holder), &conflict->claimant,
                              conflict->heard_claimant &&
                                  !identity_probe_is_active(&conflict->holder_probe));
    /* The claimant's address comes from a message that may be forged, hence the rate limit. */
    uint32_t bucket = source_bucket(&swim->core->pool->key, &conflict->claimant);
    if (state == NODE_LEFT || !rate_limit_third_party_reply(swim, bucket))
        return;
    if (state == NODE_DEAD)
        send_dead_to_claimant(swim, conflict, holder);
    else
        introduce_duplicates(swim, conflict, holder);
}

void address_conflict_on_timer(struct swim *swim, struct timer *timer)
{
    assert(timer->kind == TIMER_ADDRESS_CONFLICT);
    struct peer_conflict *conflict = (struct peer_conflict *)(void *)timer;
    uint32_t holder = find_holder(swim, conflict);
    if (holder != MEMBER_NONE && member_at(&swim->core->table, holder)->state == NODE_SUSPECT) {
        timer_set(&swim->core->timers, timer, swim->core->now + suspect_poll_interval);
        return;
    }
    if (holder != MEMBER_NONE)
        resolve_conflict(swim, conflict, holder);
    remove_conflict(swim, conflict);
}

/* --- the local member's name ---
 *
 * Peers list our name at another address, so we probe that address. If a member answers, the Serf
 * layer starts name conflict resolution. If not, cserf peers declare the previous instance dead and
 * tell us, as described above, and we only have to refute. In two cases we must end the previous
 * instance ourselves, by sending a leave on its behalf:
 *
 * - Serf agents release a name only after a leave. They are sent one after six seconds of silence,
 *   when the cserf peers have already seen the failure.
 * - If this process still listens at the old address, every peer's probe of it is answered, and the
 *   conflict would never end. All peers are sent the leave immediately. */

static const struct identity_probe_schedule other_address_schedule = {
    .pings = 20,
    .interval = 500 * NANOSECONDS_PER_MS,
    .indirect = true,
};

enum {
    PROXY_LEAVE_REPEATS = 8, /* pings that are accompanied by a leave for the previous instance */
    REANNOUNCE_EVERY = 4,    /* pings between two broadcasts of our own address */
};

static const uint64_t duplicate_probe_backoff = 30 * NANOSECONDS_PER_S;

/* Sends three messages. The first revives the previous instance, because a dead member cannot
 * leave. The second is its leave, and the third announces the current instance. A Serf agent may
 * process them in any order if they arrive together, which is why they are repeated.
 *
 * Only Serf agents need the first. A cserf peer that has moved us already would take it for a claim
 * by a second agent, and keep reporting a duplicate for as long as we answer at the old address. */
static void send_proxy_leave(struct swim *swim, enum recipients recipients)
{
    const struct local_conflict *conflict = &swim->address_conflict.local;
    const struct identity *old = identity_of(conflict->probe.identity);
    struct alive_message previous =
        alive_without_large_meta(local_identity(swim), conflict->incarnation + 1);
    previous.address = identity_address(old);
    previous.port = old->port;
    struct suspect_message left = {
        .incarnation = previous.incarnation, .node = previous.node, .from = previous.node};
    datagram_send_to_live(swim, RECIPIENTS_SERF_AGENTS, MESSAGE_ALIVE, &alive_structure, &previous);
    datagram_send_to_live(swim, recipients, MESSAGE_DEAD, &suspect_structure, &left);
    alive_send_to_live(swim, recipients);
}

static void after_ping_of_other_address(struct swim *swim)
{
    struct local_conflict *conflict = &swim->address_conflict.local;
    uint32_t pings = conflict->probe.pings;
    /* Each new incarnation makes peers look at our address again, and is rebroadcast by those that
     * have accepted it. It must also stay above that of the proxy leave, or those peers would apply
     * the leave to the current instance. */
    if (pings % REANNOUNCE_EVERY == 1 || local_incarnation(swim) <= conflict->incarnation + 1) {
        local_raise_incarnation(swim, conflict->incarnation + 1);
        gossip_queue(swim, swim->core->self, BROADCAST_ALIVE, SPAN_EMPTY, false);
    }
    if (conflict->other_is_ours) {
        send_proxy_leave(swim, RECIPIENTS_ALL);
        if (pings == PROXY_LEAVE_REPEATS)
            identity_probe_end(swim, &conflict->probe);
    } else if (pings + PROXY_LEAVE_REPEATS > other_address_schedule.pings) {
        send_proxy_leave(swim, RECIPIENTS_SERF_AGENTS);
    }
}

static void on_other_address_probe(struct swim *swim, struct identity_probe *probe,
                                   enum identity_probe_event event)
{
    struct local_conflict *conflict = &swim->address_conflict.local;
    assert(probe == &conflict->probe);
    if (event == IDENTITY_PROBE_PINGED) {
        after_ping_of_other_address(swim);
    } else if (event == IDENTITY_PROBE_ANSWERED && !conflict->other_is_ours) {
        struct endpoint other = identity_endpoint(identity_of(probe->identity));
        duplicate_names_track(swim, local_name(swim), &other, true);
        identity_probe_end(swim, probe);
        conflict->quiet_until = swim->core->now + duplicate_probe_backoff;
        outbox_add(&swim->core->outbox, (struct effect){.kind = EFFECT_SWIM_DUPLICATE_NAME});
    }
}

/* Takes over the reference to `identity`, which holds the other address. */
static void probe_other_address(struct swim *swim, struct atom *identity, uint32_t incarnation,
                                bool other_is_ours)
{
    struct local_conflict *conflict = &swim->address_conflict.local;
    identity_probe_end(swim, &conflict->probe);
    intern_release(swim->core->pool, conflict->probe.identity);
    conflict->incarnation = incarnation;
    conflict->other_is_ours = other_is_ours;
    conflict->probe = (struct identity_probe){.schedule = &other_address_schedule,
                                              .report = on_other_address_probe,
                                              .identity = identity};
    identity_probe_begin(swim, &conflict->probe, 0);
}

void address_conflict_on_own_name(struct swim *swim, struct span address, uint16_t port,
                                  uint32_t incarnation)
{
    struct core *core = swim->core;
    struct local_conflict *conflict = &swim->address_conflict.local;
    struct endpoint other, probed;
    if (local_leave_stage(swim) != LEAVE_NOT_STARTED ||
        !endpoint_from_bytes(&other, address, port) ||
        member_is_at(&core->table, core->self, &other))
        return;
    bool is_known = swim_conflicting_address(swim, &probed) && endpoint_equal(&other, &probed);
    if (is_known && incarnation > conflict->incarnation)
        conflict->incarnation = incarnation;
    if (identity_probe_is_active(&conflict->probe) ||
        (is_known && core->now < conflict->quiet_until) || !timer_heap_reserve(&core->timers, 1))
        return;
    struct atom *identity = identity_intern(core->pool, local_name(swim), address, port, SPAN_EMPTY,
                                            swim->config.versions);
    if (identity)
        probe_other_address(swim, identity, incarnation, false);
}

void address_conflict_vacate(struct swim *swim, struct atom *old_identity)
{
    assert(local_name_is(swim, identity_name(identity_of(old_identity))));
    probe_other_address(swim, old_identity, local_incarnation(swim), true);
}

bool address_conflict_is_own_ping(struct swim *swim, const struct ping_message *ping)
{
    struct local_conflict *conflict = &swim->address_conflict.local;
    struct endpoint source;
    if (!identity_probe_is_active(&conflict->probe) || ping->sequence != conflict->probe.sequence ||
        !local_name_is(swim, ping->source_node) ||
        !endpoint_from_bytes(&source, ping->source_address, ping->source_port) ||
        !member_is_at(&swim->core->table, swim->core->self, &source))
        return false;
    conflict->other_is_ours = true;
    return true;
}

void address_conflict_stop_local(struct swim *swim)
{
    identity_probe_end(swim, &swim->address_conflict.local.probe);
}

bool swim_conflicting_address(const struct swim *swim, struct endpoint *address)
{
    const struct atom *identity = swim->address_conflict.local.probe.identity;
    if (identity)
        *address = identity_endpoint(identity_of(identity));
    return identity != NULL;
}

void swim_recheck_duplicate_name(struct swim *swim, uint64_t delay)
{
    struct identity_probe *probe = &swim->address_conflict.local.probe;
    if (probe->identity && local_leave_stage(swim) == LEAVE_NOT_STARTED &&
        !identity_probe_is_active(probe) && timer_heap_reserve(&swim->core->timers, 1))
        identity_probe_begin(swim, probe, delay);
}

/* --- detecting a conflict --- */

/* Compares IP addresses only. */
static bool is_address_of_live_member(const struct member_table *table,
                                      const struct endpoint *address)
{
    for (uint32_t member = 0; member < table->slot_count; member++) {
        if (!member_is_live(member_at(table, member)))
            continue;
        struct endpoint known = member_endpoint(table, member);
        if (endpoint_address_equal(&known, address))
            return true;
    }
    return false;
}

bool address_conflict_check(struct swim *swim, uint32_t member, const struct alive_message *alive,
                            const struct endpoint *address, const struct endpoint *source)
{
    struct core *core = swim->core;
    const struct member_record *record = member_at(&core->table, member);
    struct endpoint known = member_endpoint(&core->table, member);
    assert(record->in_swim && !endpoint_equal(&known, address));
    char old_text[ENDPOINT_TEXT_SIZE], new_text[ENDPOINT_TEXT_SIZE];
    bool is_newer = alive->incarnation > record->incarnation;
    if (record->state == NODE_LEFT || (record->state == NODE_DEAD && is_newer)) {
        core_log(core, LOG_LEVEL_INFO,
                 "memberlist: Updating address for left or failed node %.*s from %s to %s",
                 SPAN_PRINT(alive->node), endpoint_text(&known, old_text),
                 endpoint_text(address, new_text));
        return true;
    }
    /* The claimant has not refuted the holder's death yet. */
    if (record->state == NODE_DEAD)
        return false;
    /* Old gossip about a previous instance is no conflict. */
    bool from_claimant = endpoint_address_equal(source, address);
    if (!from_claimant && !is_newer && member != core->self)
        return false;

    core_log_limited(core, LIMITED_CONFLICT, LOG_LEVEL_ERR,
                     "memberlist: Conflicting address for %.*s. Mine: %s Theirs: %s Old state: %u",
                     SPAN_PRINT(alive->node), endpoint_text(&known, old_text),
                     endpoint_text(address, new_text), record->state);
    rejection_note(swim->metrics.rejections[REJECTED_NAME], address, &known, core->now);
    outbox_add(&core->outbox,
               (struct effect){.kind = EFFECT_SWIM_CONFLICT, .conflict = {member, *address}});
    if (member == core->self) {
        address_conflict_on_own_name(swim, alive->address, alive->port, alive->incarnation);
        return false;
    }
    /* A claimant behind NAT sends from an address that no member advertises. */
    on_peer_name(swim, member, alive, address,
                 from_claimant || !is_address_of_live_member(&core->table, source));
    return false;
}

void address_conflict_fini(struct swim *swim)
{
    struct address_conflicts *conflicts = &swim->address_conflict;
    while (conflicts->peers) {
        struct peer_conflict *conflict = conflicts->peers;
        conflicts->peers = conflict->next;
        free_conflict(swim, conflict);
    }
    intern_release(swim->core->pool, conflicts->local.probe.identity);
}

void address_conflict_check_invariants(const struct swim *swim)
{
    const struct address_conflicts *conflicts = &swim->address_conflict;
    uint32_t count = 0;
    for (const struct peer_conflict *each = conflicts->peers; each; each = each->next) {
        assert(timer_armed(&each->timer));
        assert(!each->holder_is_silent || !identity_probe_is_active(&each->holder_probe));
        count++;
    }
    assert(count == conflicts->peer_count && count <= PEER_CONFLICTS_MAX);
}
