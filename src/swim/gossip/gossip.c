/* Dissemination by gossip.
 *
 * Unlike memberlist, this module has no free-running ticker. A round is scheduled only when there
 * is something to send, so an idle member does not wake up, and an update that follows a quiet
 * period goes out immediately. In an idle cluster it then spreads in a few network hops instead of
 * a few gossip intervals. */
#include "gossip.h"

#include "alive_summary.h"
#include "datagram.h"
#include "swim_internal.h"

#include "logarithm.h"

#include <assert.h>

/* A leaving member gossips this many times faster, because its shutdown waits for the broadcast. */
enum { LEAVE_SPEEDUP = 4 };

static bool has_reporter(unsigned kind)
{
    return kind == BROADCAST_SUSPECT || kind == BROADCAST_DEAD;
}

static bool is_enabled(const struct swim *swim)
{
    return swim->config.gossip_interval > 0 && swim->config.gossip_nodes > 0;
}

uint32_t swim_transmit_limit(const struct swim *swim, uint32_t members)
{
    return swim->config.retransmit_mult * log10_ceiling((uint64_t)members + 1);
}

/* --- waiting for the local member's broadcasts --- */

uint64_t swim_broadcast_time(const struct swim *swim)
{
    if (!is_enabled(swim))
        return UINT64_MAX;
    uint32_t peers = core_other_live_count(swim->core);
    uint32_t fanout = swim->config.gossip_nodes;
    if (peers > 0 && peers < fanout)
        fanout = peers;
    uint32_t transmits = swim_transmit_limit(swim, swim->core->table.swim_count);
    uint64_t rounds = (transmits + fanout - 1) / fanout;
    return (rounds + 1) * swim->config.gossip_interval; /* with one round to spare */
}

void gossip_wait_begin(struct swim *swim, enum gossip_wait wait, uint64_t timeout)
{
    assert(wait < GOSSIP_WAITS);
    uint64_t now = swim->core->now, usual = swim_broadcast_time(swim);
    swim->gossip.wait_deadlines[wait] = now + timeout;
    timer_set(&swim->core->timers, &swim->gossip.waits[wait],
              now + (usual < timeout ? usual : timeout));
}

void gossip_wait_on_timer(struct swim *swim, enum gossip_wait wait, bool sent_directly)
{
    assert(wait < GOSSIP_WAITS);
    uint64_t now = swim->core->now, deadline = swim->gossip.wait_deadlines[wait];
    /* Without gossip, nothing would make up for a lost datagram. */
    if (sent_directly && is_enabled(swim))
        gossip_wait_end(swim, wait, false);
    else if (now >= deadline)
        gossip_wait_end(swim, wait, true);
    else
        gossip_wait_begin(swim, wait, deadline - now);
}

bool gossip_wait_is_pending(const struct swim *swim, enum gossip_wait wait)
{
    assert(wait < GOSSIP_WAITS);
    return timer_armed(&swim->gossip.waits[wait]);
}

void gossip_wait_cancel(struct swim *swim, enum gossip_wait wait)
{
    assert(wait < GOSSIP_WAITS);
    timer_cancel(&swim->core->timers, &swim->gossip.waits[wait]);
}

void gossip_wait_end(struct swim *swim, enum gossip_wait wait, bool timed_out)
{
    gossip_wait_cancel(swim, wait);
    enum effect_kind kind = wait == GOSSIP_WAIT_LEAVE ? EFFECT_SWIM_LEFT : EFFECT_SWIM_UPDATED;
    outbox_add(&swim->core->outbox,
               (struct effect){.kind = kind, .broadcast.timed_out = timed_out});
}

/* --- the queues --- */

/* Encodes the message of a broadcast, type byte first. */
static void write_broadcast(const struct swim *swim, const struct broadcast *item,
                            struct buffer *out)
{
    const struct member_record *record = member_at(&swim->core->table, item->member);
    const struct identity *identity = identity_of(record->identity);
    if (!has_reporter(item->kind)) {
        alive_write_for_datagram(identity, record->incarnation, out);
        return;
    }
    struct suspect_message suspect = {
        .incarnation = record->incarnation,
        .node = identity_name(identity),
        .from = atom_span(swim->core->pool->atoms[item->from]),
    };
    message_write(out, item->kind == BROADCAST_SUSPECT ? MESSAGE_SUSPECT : MESSAGE_DEAD,
                  &suspect_structure, &suspect);
}

static void release_broadcast(void *context, const struct broadcast *item)
{
    struct swim *swim = context;
    member_at(&swim->core->table, item->member)->broadcast = BROADCAST_NONE;
    if (has_reporter(item->kind))
        intern_release(swim->core->pool, swim->core->pool->atoms[item->from]);
}

static void finish_broadcast(void *context, const struct broadcast *item)
{
    struct swim *swim = context;
    release_broadcast(swim, item);
    enum gossip_wait wait = item->kind == BROADCAST_DEAD ? GOSSIP_WAIT_LEAVE : GOSSIP_WAIT_UPDATE;
    if (item->notify && gossip_wait_is_pending(swim, wait))
        gossip_wait_end(swim, wait, false);
}

void gossip_cancel(struct swim *swim, uint32_t member)
{
    assert(member < swim->core->table.slot_count);
    const struct member_record *record = member_at(&swim->core->table, member);
    if (record->broadcast != BROADCAST_NONE)
        broadcast_queue_cancel(record->in_arrivals ? &swim->gossip.arrivals : &swim->gossip.changes,
                               record->broadcast);
}

/* Sets the item's size and adds it to its queue. Returns its number, or BROADCAST_NONE. */
static uint32_t enqueue(struct swim *swim, struct broadcast item)
{
    struct gossip *gossip = &swim->gossip;
    bool is_arrival = item.kind == BROADCAST_ARRIVAL;
    if (is_arrival && gossip->arrivals.count >= ARRIVALS_MAX + ARRIVALS_SLACK)
        broadcast_queue_prune(&gossip->arrivals, ARRIVALS_MAX);
    buffer_reset(&swim->scratch);
    write_broadcast(swim, &item, &swim->scratch);
    if (swim->scratch.failed || swim->scratch.size > swim_gossip_limit(swim) ||
        swim->scratch.size > BROADCAST_SIZE_MAX)
        return BROADCAST_NONE;
    item.size = swim->scratch.size & BROADCAST_SIZE_MAX;
    return broadcast_queue_add(is_arrival ? &gossip->arrivals : &gossip->changes, &item);
}

bool gossip_queue(struct swim *swim, uint32_t member, enum broadcast_kind kind,
                  struct span reporter, bool notify)
{
    struct member_record *record = member_at(&swim->core->table, member);
    assert(record->in_swim);
    assert(!notify || member == swim->core->self);
    if (member == swim->core->self && kind == BROADCAST_ALIVE)
        meta_push_to_all(swim);
    if (kind == BROADCAST_ARRIVAL && !swim_rule_enabled(swim, SWIM_RULE_ARRIVALS))
        kind = BROADCAST_ALIVE;
    gossip_cancel(swim, member);
    struct broadcast item = {.member = member, .kind = kind & 0xf, .notify = notify};
    struct atom *reporter_atom = NULL;
    if (has_reporter(kind)) {
        reporter_atom = intern(swim->core->pool, reporter);
        if (!reporter_atom)
            return false;
        item.from = reporter_atom->slot;
    }
    record->broadcast = enqueue(swim, item);
    record->in_arrivals = kind == BROADCAST_ARRIVAL;
    swim_schedule_gossip(swim);
    if (record->broadcast == BROADCAST_NONE)
        intern_release(swim->core->pool, reporter_atom);
    return record->broadcast != BROADCAST_NONE;
}

void gossip_reserve_arrivals(struct swim *swim, uint32_t count)
{
    uint64_t total = (uint64_t)swim->gossip.arrivals.count + count;
    if (total > ARRIVALS_MAX + ARRIVALS_SLACK)
        total = ARRIVALS_MAX + ARRIVALS_SLACK;
    broadcast_queue_reserve(&swim->gossip.arrivals, (uint32_t)total);
}

uint32_t gossip_queue_depth(const struct swim *swim)
{
    return swim->gossip.changes.count + swim->gossip.arrivals.count;
}

/* --- filling datagrams --- */

static bool add_broadcast(void *context, const struct broadcast *item)
{
    struct swim *swim = context;
    if (swim->compound.count >= COMPOUND_PARTS_MAX)
        return false;
    size_t begin = compound_begin(&swim->compound);
    write_broadcast(swim, item, &swim->compound.parts);
    swim->metrics.broadcasts_sent++;
    return compound_end(&swim->compound, begin);
}

/* Adds up to `limit` bytes to the datagram: first changes, then arrivals, then user messages. */
static void add_broadcasts(struct swim *swim, size_t limit)
{
    uint32_t transmits = swim_transmit_limit(swim, swim->core->table.swim_count);
    size_t used = broadcast_queue_fill(&swim->gossip.changes, COMPOUND_PART_OVERHEAD, limit,
                                       transmits, add_broadcast, swim);
    /* Arrivals get extra transmissions, because a member that misses one does not list the new
     * member at all until its next push/pull. Without them, that happens to one join in 30 in a
     * cluster of 90. */
    transmits += swim->config.retransmit_mult;
    used += broadcast_queue_fill(&swim->gossip.arrivals, COMPOUND_PART_OVERHEAD, limit - used,
                                 transmits, add_broadcast, swim);
    assert(used <= limit);
    if (limit - used > USER_MESSAGE_OVERHEAD && swim->compound.count < COMPOUND_PARTS_MAX)
        swim->hooks.broadcasts(swim->hooks.context, limit - used, &swim->compound);
}

void gossip_piggyback(struct swim *swim)
{
    assert(swim->compound.count > 0);
    size_t used = swim->compound.parts.size + COMPOUND_HEADER_SIZE +
                  wire_codec_overhead(&swim->codec, swim->codec.verify_outgoing);
    if (used < swim->config.udp_buffer_size)
        add_broadcasts(swim, swim->config.udp_buffer_size - used);
}

/* --- rounds --- */

static bool is_gossip_target(const void *context, uint32_t member)
{
    const struct swim *swim = context;
    const struct member_record *record = member_at(&swim->core->table, member);
    if (member == swim->core->self || !record->in_swim || record->state == NODE_LEFT)
        return false;
    /* A member that was recently declared dead still gets gossip, so that it can refute. */
    return record->state != NODE_DEAD ||
           core_member_age(swim->core, member) <= swim->config.gossip_to_the_dead_time;
}

/* Only joins can wait. A late refutation would become a failure, and so would a late leave. */
static bool has_urgent_broadcasts(const struct swim *swim)
{
    const struct swim_hooks *hooks = &swim->hooks;
    return swim->gossip.changes.count > 0 || swim->core->now < swim->gossip.unpaced_until ||
           (hooks->has_urgent_broadcasts && hooks->has_urgent_broadcasts(hooks->context));
}

void swim_suspend_pacing(struct swim *swim)
{
    if (is_enabled(swim))
        swim->gossip.unpaced_until = swim->core->now + swim_broadcast_time(swim);
}

void swim_schedule_gossip(struct swim *swim)
{
    struct gossip *gossip = &swim->gossip;
    if (gossip->pause > 0 && has_urgent_broadcasts(swim)) {
        gossip->pause = 0;
        timer_cancel(&swim->core->timers, &gossip->timer);
    }
    if (timer_armed(&gossip->timer) || !is_enabled(swim))
        return;
    uint64_t now = swim->core->now;
    uint64_t interval = swim->config.gossip_interval;
    if (local_leave_stage(swim) != LEAVE_NOT_STARTED)
        interval /= LEAVE_SPEEDUP;
    uint64_t earliest = gossip->last_round + interval + gossip->pause;
    /* With the rule disabled, wait for the next multiple of the interval, as a ticker would. */
    if (earliest <= now && !swim_rule_enabled(swim, SWIM_RULE_PROMPT))
        earliest += ((now - earliest) / interval + 1) * interval;
    timer_set(&swim->core->timers, &gossip->timer, earliest > now ? earliest : now);
}

void gossip_hasten(struct swim *swim)
{
    swim->gossip.pause = 0;
    if (is_enabled(swim))
        timer_set(&swim->core->timers, &swim->gossip.timer, swim->core->now);
}

void gossip_postpone(struct swim *swim)
{
    swim->gossip.last_round = swim->core->now;
}

/* A dead member is sent only the message about its own death. Another cluster may have taken over
 * its address by now, and would merge with this one if it received alive messages. */
static bool replace_with_dead_message(struct swim *swim, uint32_t member)
{
    struct suspect_message dead = local_suspect_message(swim, member);
    return datagram_begin(swim, MESSAGE_DEAD, &suspect_structure, &dead);
}

/* A round that finds nothing to send, or no member to send to, does not schedule another. */
void swim_gossip_now(struct swim *swim)
{
    struct core *core = swim->core;
    uint32_t targets[GOSSIP_NODES_MAX];
    assert(swim->config.gossip_nodes <= GOSSIP_NODES_MAX);
    swim->metrics.gossip_ticks++;
    swim->gossip.pause = 0;
    bool has_backlog = false;
    uint32_t count = member_table_pick(&core->table, &core->random, swim->config.gossip_nodes,
                                       targets, is_gossip_target, swim);
    if (count == 0)
        return;
    swim->gossip.last_round = core->now;
    for (uint32_t i = 0; i < count; i++) {
        compound_reset(&swim->compound);
        add_broadcasts(swim, swim_gossip_limit(swim));
        if (swim->compound.count == 0)
            return;
        has_backlog = swim->compound.parts.size > swim_gossip_limit(swim) / 2;
        if (member_at(&core->table, targets[i])->state != NODE_DEAD ||
            !swim_rule_enabled(swim, SWIM_RULE_DEAD_FILTER) ||
            replace_with_dead_message(swim, targets[i]))
            datagram_send_to_member(swim, targets[i]);
    }
    if (has_backlog)
        swim->gossip.pause = starvation_gossip_pause(swim);
    swim_schedule_gossip(swim);
}

/* --- lifetime --- */

void gossip_init(struct swim *swim)
{
    struct gossip *gossip = &swim->gossip;
    broadcast_queue_init(&gossip->changes, finish_broadcast, swim);
    broadcast_queue_init(&gossip->arrivals, finish_broadcast, swim);
    gossip_reserve_arrivals(swim, swim->config.members_expected);
    gossip->timer.kind = TIMER_GOSSIP;
    gossip->waits[GOSSIP_WAIT_LEAVE].kind = TIMER_LEAVE;
    gossip->waits[GOSSIP_WAIT_UPDATE].kind = TIMER_UPDATE;
}

void gossip_start(struct swim *swim)
{
    if (!is_enabled(swim))
        return;
    /* Pretend that the last round was over an interval ago, so that the first is not delayed. */
    uint64_t interval = swim->config.gossip_interval;
    uint64_t phase = interval + random_below(&swim->core->random, interval);
    swim->gossip.last_round = swim->core->now > phase ? swim->core->now - phase : 0;
    swim_schedule_gossip(swim);
}

void gossip_fini(struct swim *swim)
{
    broadcast_queue_fini(&swim->gossip.changes, release_broadcast);
    broadcast_queue_fini(&swim->gossip.arrivals, release_broadcast);
}

void gossip_check_invariants(const struct swim *swim)
{
    const struct gossip *gossip = &swim->gossip;
    const struct member_table *table = &swim->core->table;
    uint32_t queued = 0;
    for (uint32_t member = 0; member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        if (!record->identity || record->broadcast == BROADCAST_NONE)
            continue;
        const struct broadcast_queue *queue =
            record->in_arrivals ? &gossip->arrivals : &gossip->changes;
        assert(record->in_swim && record->broadcast < queue->item_count);
        const struct broadcast *item = &queue->items[record->broadcast];
        assert(item->member == member);
        assert((item->kind == BROADCAST_SUSPECT) == (record->state == NODE_SUSPECT));
        assert(item->kind == BROADCAST_DEAD ? !member_is_live(record)
                                            : member_is_live(record) || member == swim->core->self);
        queued++;
    }
    assert(queued == gossip_queue_depth(swim));
    assert(gossip->arrivals.count <= ARRIVALS_MAX + ARRIVALS_SLACK);
}
