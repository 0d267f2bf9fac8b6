/* Direct copies of local user events (see event_handoff.h). */
#include "event_handoff.h"

#include "protocol_version.h"
#include "serf_internal.h"

enum {
    COPIES = 3,     /* so that one lost packet or crashed member does not matter */
    QUIET_DEPTH = 8 /* with more events queued, there is only one copy */
};

static bool takes_compounds(const void *context, uint32_t member)
{
    const struct serf *serf = context;
    const struct member_table *table = &serf->core.table;
    return overlay_is_live_peer(serf, member) &&
           member_identity(table, member)->versions[VSN_PROTOCOL_MAX] >= MEMBERLIST_SINCE_CHECKSUM;
}

/* Prefers the successors, which get the events in order and expect them from this member. Without
 * any, the peers are Serf agents. These drop messages under load, so a burst is left to gossip. */
static uint32_t choose_targets(struct serf *serf, uint32_t targets[NEIGHBORS_MAX])
{
    const struct neighbors *successors = &serf->overlay.topology.successors;
    uint32_t depth = queues_event_depth(serf), wanted = depth <= QUIET_DEPTH ? COPIES : 1;
    uint32_t count = 0;
    for (uint32_t i = 0; i < successors->count && count < wanted; i++) {
        uint32_t member = successors->members[i];
        const struct member_record *record = member_at(&serf->core.table, member);
        if (overlay_is_live_peer(serf, member) && record->state == NODE_ALIVE && !record->by_tcp)
            targets[count++] = member;
    }
    if (count > 0 || depth > serf->config.queue_depth_warning)
        return count;
    return member_table_pick(&serf->core.table, &serf->core.random, wanted, targets,
                             takes_compounds, serf);
}

static void send_direct(struct serf *serf)
{
    uint32_t targets[NEIGHBORS_MAX];
    swim_send_compound(serf->swim, &serf->handoff, targets, choose_targets(serf, targets));
    compound_reset(&serf->handoff);
}

void event_handoff_add(struct serf *serf, struct span message)
{
    struct compound *packet = &serf->handoff;
    size_t used = packet->parts.size + (size_t)packet->count * COMPOUND_PART_OVERHEAD;
    if (packet->count > 0 &&
        (packet->count == COMPOUND_PARTS_MAX ||
         used + message.size + USER_MESSAGE_OVERHEAD > swim_gossip_limit(serf->swim)))
        send_direct(serf);
    size_t begin = compound_begin(packet);
    buffer_append_u8(&packet->parts, MESSAGE_USER);
    buffer_append_span(&packet->parts, message);
    compound_end(packet, begin);
}

void event_handoff_flush(struct serf *serf)
{
    struct timer *round = &serf->overlay.timer;
    if (serf->handoff.count == 0)
        return;
    /* The overlay's round is usually due at once, which makes the copies unnecessary. */
    if (timer_armed(round) && round->deadline <= serf->core.now) {
        timer_cancel(&serf->core.timers, round);
        overlay_round(serf, 0);
        receipt_polling_check(serf);
        if (serf->overlay.count == 0 && serf->overlay.topology.member_count > 0) {
            compound_reset(&serf->handoff);
            return;
        }
    }
    send_direct(serf);
}
