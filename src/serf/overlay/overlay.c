/* The overlay's send queue and its rounds (see overlay.h). */
#include "overlay.h"

#include "overlay_packet.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

enum {
    ROUND_DATAGRAMS = 4,   /* per target; the rest waits for the next round */
    QUIET_MESSAGES = 4,    /* with at most this many queued, legacy peers get a third copy */
    FLUSH_ROUNDS_MAX = 16, /* at shutdown: about 90 kB per target */
    INITIAL_CAPACITY = 16,
    LATENESS_FACTOR = 4, /* a late round delays the next one by this multiple of its lateness */
    LOCAL_DIVISOR = 2,   /* local messages may fill half of the queue */
};

/* The least time between two rounds, and the most that lateness can stretch it to. */
static const uint64_t min_round_spacing = 20 * NANOSECONDS_PER_MS;
static const uint64_t max_backoff = 1 * NANOSECONDS_PER_S;

/* --- the send queue --- */

static struct atom *next_message(const struct overlay *overlay)
{
    assert(overlay->count > 0);
    return overlay->queue[overlay->first];
}

/* Removes the first message, and passes its reference to the caller. */
static struct atom *dequeue(struct serf *serf)
{
    assert(serf->overlay.count > 0);
    struct overlay *overlay = &serf->overlay;
    struct atom *message = next_message(overlay);
    overlay->queries -= message->bytes[0] == SERF_QUERY;
    overlay->bytes -= message->size;
    overlay->first = (overlay->first + 1) % overlay->capacity;
    overlay->count--;
    return message;
}

static bool grow(struct overlay *overlay)
{
    assert(overlay->count == overlay->capacity);
    uint32_t capacity = overlay->capacity ? 2 * overlay->capacity : INITIAL_CAPACITY;
    struct atom **queue = calloc(capacity, sizeof *queue);
    if (!queue)
        return false;
    for (uint32_t i = 0; i < overlay->count; i++)
        queue[i] = overlay->queue[(overlay->first + i) % overlay->capacity];
    free(overlay->queue);
    overlay->queue = queue;
    overlay->capacity = capacity;
    overlay->first = 0;
    return true;
}

static struct atom **queue_at(const struct overlay *overlay, uint32_t position)
{
    assert(position < overlay->capacity);
    return &overlay->queue[(overlay->first + position) % overlay->capacity];
}

/* Takes over the reference. Queries have a deadline, so they go ahead of all events. */
static void insert(struct overlay *overlay, struct atom *message)
{
    assert(overlay->count < overlay->capacity);
    assert(overlay->queries <= overlay->count);
    overlay->bytes += message->size;
    if (message->bytes[0] != SERF_QUERY) {
        *queue_at(overlay, overlay->count++) = message;
        overlay->events_queued++;
        return;
    }
    overlay->first = (overlay->first + overlay->capacity - 1) % overlay->capacity;
    for (uint32_t i = 0; i < overlay->queries; i++)
        *queue_at(overlay, i) = *queue_at(overlay, i + 1);
    *queue_at(overlay, overlay->queries++) = message;
    overlay->count++;
}

/* Returns the queue's depth limit divided by `divisor`, rounded up. */
static uint32_t count_limit(const struct serf *serf, uint32_t divisor)
{
    assert(divisor > 0);
    return (queue_depth_limit(serf) + divisor - 1) / divisor;
}

static bool is_below_limit(const struct serf *serf, uint32_t divisor)
{
    return serf->overlay.count < count_limit(serf, divisor) &&
           serf->overlay.bytes < OVERLAY_QUEUE_BYTES_MAX / divisor;
}

/* During a burst, events are batched until they fill a packet, but for no longer than half a gossip
 * interval. There is no batching while a query is queued or a command may be waiting. */
static uint64_t next_round_time(const struct serf *serf)
{
    const struct overlay *overlay = &serf->overlay;
    bool may_wait = overlay->queries == 0 && serf->commands.by_id.count == 0 &&
                    overlay->bytes < swim_gossip_limit(serf->swim);
    uint64_t due = may_wait && overlay->batch_until > overlay->next_round ? overlay->batch_until
                                                                          : overlay->next_round;
    return due > serf->core.now ? due : serf->core.now;
}

static void enqueue(struct serf *serf, struct span message)
{
    assert(message.size > 0);
    struct overlay *overlay = &serf->overlay;
    if (message.size > OVERLAY_MESSAGE_MAX)
        return;
    if (!is_below_limit(serf, 1)) {
        serf_log_limited(serf, LIMITED_QUEUE, LOG_LEVEL_WARN,
                         "serf: %u events and queries (%zu bytes) are queued for forwarding, which "
                         "is the limit: dropping one (event_bandwidth is %llu bytes per second)",
                         overlay->count, overlay->bytes,
                         (unsigned long long)serf->config.event_bandwidth);
        return;
    }
    if (overlay->count == overlay->capacity && !grow(overlay))
        return;
    struct atom *atom = intern(serf->core.pool, message);
    if (!atom)
        return;
    overlay_repair_expect(serf, message);
    insert(overlay, atom);
    uint64_t due = next_round_time(serf);
    if (!timer_armed(&overlay->timer) || due < overlay->timer.deadline)
        timer_set(&serf->core.timers, &overlay->timer, due);
}

/* --- rounds --- */

/* Moves queued messages into the packet until it is full. An oversized message gets a packet of its
 * own. */
static void fill_datagram(struct serf *serf, uint32_t copies)
{
    compound_reset(&serf->overlay.packet);
    while (serf->overlay.count > 0 &&
           overlay_append(serf, atom_span(next_message(&serf->overlay)), copies))
        overlay_repair_track(serf, dequeue(serf));
}

/* Returns the time until the next round. A timer that fires late means that the machine is
 * overloaded. Rounds then back off, to leave the CPU to pings and acks. */
static uint64_t spacing_for(const struct serf *serf, uint64_t late, uint64_t bytes)
{
    uint64_t spacing = late * LATENESS_FACTOR < max_backoff ? late * LATENESS_FACTOR : max_backoff;
    uint64_t transmit_time = bytes * NANOSECONDS_PER_S / serf->config.event_bandwidth;
    if (spacing < transmit_time)
        spacing = transmit_time;
    return spacing > min_round_spacing ? spacing : min_round_spacing;
}

/* Collects the successors and the legacy peers that this member delivers to, and returns their
 * number.
 *
 * HashiCorp Serf handles messages slowly and drops some under load. So the nearest overlay member
 * before a legacy peer always delivers to it, the second nearest does unless it is overloaded, and
 * the third only while there is little traffic. */
static uint32_t gather_targets(const struct serf *serf, uint64_t late, uint32_t *targets)
{
    const struct overlay *overlay = &serf->overlay;
    bool serves[LEGACY_COPIES] = {true, late < min_round_spacing / LATENESS_FACTOR,
                                  overlay->count <= QUIET_MESSAGES};
    uint32_t count = neighbors_collect_live(serf, &overlay->topology.successors, targets);
    for (int i = 0; i < LEGACY_COPIES; i++)
        if (serves[i])
            count +=
                neighbors_collect_live(serf, &overlay->topology.legacy_peers[i], targets + count);
    return count;
}

void overlay_round(struct serf *serf, uint64_t late)
{
    struct overlay *overlay = &serf->overlay;
    uint32_t targets[(1 + LEGACY_COPIES) * NEIGHBORS_MAX];
    overlay_refresh(serf);
    uint32_t target_count = gather_targets(serf, late, targets);
    uint64_t bytes = 0;
    for (int i = 0; i < ROUND_DATAGRAMS && overlay->count > 0; i++) {
        fill_datagram(serf, target_count);
        if (serf->overlay.packet.count > 0)
            bytes += swim_send_compound(serf->swim, &serf->overlay.packet, targets, target_count);
    }
    overlay->next_round = serf->core.now + spacing_for(serf, late, bytes);
    overlay->batch_until = serf->core.now + serf->config.swim.gossip_interval / 2;
    if (overlay->count > 0)
        timer_set(&serf->core.timers, &overlay->timer, next_round_time(serf));
}

void overlay_flush(struct serf *serf)
{
    for (int round = 0; round < FLUSH_ROUNDS_MAX && serf->overlay.count > 0; round++)
        overlay_round(serf, 0);
}

/* --- broadcasting --- */

bool overlay_has_capacity(struct serf *serf, const char *what, struct buffer *error)
{
    if (is_below_limit(serf, LOCAL_DIVISOR))
        return true;
    error->code = ERROR_SEND_QUEUE_FULL;
    return buffer_refuse(
        error,
        "%s not sent: %u events and queries (%zu bytes) are queued on this member, and the limit "
        "is %u (%u bytes); lower the send rate, or raise event_bandwidth (%llu bytes per second)",
        what, serf->overlay.count, serf->overlay.bytes, count_limit(serf, LOCAL_DIVISOR),
        (unsigned)OVERLAY_QUEUE_BYTES_MAX / LOCAL_DIVISOR,
        (unsigned long long)serf->config.event_bandwidth);
}

/* Returns whether the overlay delivers to every live member, including the legacy peers. */
static bool reaches_all(const struct serf *serf)
{
    const struct overlay *overlay = &serf->overlay;
    return overlay->topology.member_count > 0 &&
           overlay->topology.member_count + overlay->topology.legacy_count >=
               core_other_live_count(&serf->core);
}

bool overlay_can_deliver(struct serf *serf, const char *what, size_t size, struct buffer *error)
{
    size_t gossip_max = queue_message_max(serf);
    if (size <= gossip_max || core_other_live_count(&serf->core) == 0)
        return true;
    if (serf->config.overlay && !reaches_all(serf)) {
        serf->overlay.topology.next_refresh = 0; /* do not refuse because of a stale topology */
        overlay_refresh(serf);
    }
    if (reaches_all(serf))
        return true;
    error->code = ERROR_MESSAGE_TOO_LARGE;
    return buffer_refuse(
        error,
        "%s not sent: it has %zu bytes after encoding, and some members only receive it by gossip, "
        "which carries at most %zu; shorten it, or run cserf on more members",
        what, size, gossip_max);
}

bool overlay_includes_all(const struct serf *serf)
{
    return serf->overlay.topology.member_count > 0 &&
           serf->overlay.topology.member_count >= core_other_live_count(&serf->core);
}

uint64_t overlay_events_sent(const struct serf *serf)
{
    return serf->overlay.events_queued - (serf->overlay.count - serf->overlay.queries);
}

struct atom *overlay_broadcast(struct serf *serf, struct broadcast_queue *queue,
                               struct span message, bool notify)
{
    assert(queue == &serf->queues.events || queue == &serf->queues.queries);
    assert(message.size > 0);
    if (serf->config.overlay)
        overlay_refresh(serf);
    if (serf->overlay.topology.member_count > 0)
        enqueue(serf, message);
    bool only_gossip = !reaches_all(serf);
    /* With few overlay members, legacy peers get few copies, so gossip adds redundancy as long as
     * its queue is short. */
    bool add_gossip = serf->overlay.topology.legacy_count > 0 &&
                      serf->overlay.topology.member_count < SMALL_OVERLAY &&
                      queue->count < serf->config.queue_depth_warning;
    if (!only_gossip && !add_gossip)
        return NULL;
    struct atom *queued = queue_message(serf, queue, message, notify && only_gossip);
    return notify && only_gossip ? queued : NULL;
}

void overlay_fini(struct serf *serf)
{
    while (serf->overlay.count > 0)
        intern_release(serf->core.pool, dequeue(serf));
    free(serf->overlay.queue);
    overlay_repair_fini(serf);
}
