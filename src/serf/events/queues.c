/* The Serf layer's three broadcast queues (Serf specification, section 10): intents first, then queries, then user
 * events. A queue is bounded when something is added, not half a minute later.
 *
 * When many members come and go at once, news of members fills every datagram of gossip. Queries and user events then
 * wait only for members of Serf: others get them by datagrams of their own (circle.c). */
#include "serf_internal.h"

enum {
    KIND_MESSAGE = 1,
    LAST_TICKS_MAX = 64, /* 90 kB for each peer, which its socket takes at once */
};

static void queue_finished(void *context, const struct broadcast *item)
{
    struct serf *serf = context;
    if (item->notify && item->transmits > 0) /* what a full queue drops was not heard */
        command_broadcast_finished(serf, item->message);
    intern_release(serf->core.pool, item->message);
}

static void queue_dropped(void *context, const struct broadcast *item)
{
    struct serf *serf = context;
    intern_release(serf->core.pool, item->message);
}

uint32_t queue_depth_limit(const struct serf *serf)
{
    uint32_t smallest = serf->config.min_queue_depth;
    uint32_t for_members = 2 * serf->core.table.serf_count;
    if (smallest == 0)
        return serf->config.max_queue_depth;
    return for_members > smallest ? for_members : smallest;
}

void queues_init(struct serf *serf)
{
    broadcast_queue_init(&serf->intents, queue_finished, serf);
    broadcast_queue_init(&serf->queries, queue_finished, serf);
    broadcast_queue_init(&serf->events, queue_finished, serf);
    uint32_t expected = serf->config.swim.members_expected; /* each comes with an intent */
    uint32_t most = queue_depth_limit(serf) + QUEUE_SLACK;
    broadcast_queue_reserve(&serf->intents, expected < most ? expected : most);
}

void queues_fini(struct serf *serf)
{
    broadcast_queue_fini(&serf->intents, queue_dropped);
    broadcast_queue_fini(&serf->queries, queue_dropped);
    broadcast_queue_fini(&serf->events, queue_dropped);
}

/* For the circle or for gossip, whichever has more: many are in both. */
uint32_t waiting_events(const struct serf *serf)
{
    uint32_t in_circle = serf->circle.count - serf->circle.queries;
    return in_circle > serf->events.count ? in_circle : serf->events.count;
}

uint32_t waiting_queries(const struct serf *serf)
{
    return serf->circle.queries > serf->queries.count ? serf->circle.queries : serf->queries.count;
}

static const char *queue_name(const struct serf *serf, const struct broadcast_queue *queue)
{
    if (queue == &serf->intents)
        return "Intent";
    return queue == &serf->queries ? "Query" : "Event";
}

size_t queue_message_max(const struct serf *serf)
{
    size_t room = swim_gossip_limit(serf->swim) - USER_MESSAGE_OVERHEAD;
    return room < BROADCAST_SIZE_MAX ? room : BROADCAST_SIZE_MAX;
}

struct atom *queue_message(struct serf *serf, struct broadcast_queue *queue, struct span message,
                           bool notify)
{
    /* A message that no datagram has room for would stay in the queue for ever. */
    if (message.size > queue_message_max(serf))
        return NULL;
    /* Before it is added, or it could be what is dropped. */
    uint32_t depth_max = queue_depth_limit(serf);
    if (queue->count >= depth_max + QUEUE_SLACK) {
        serf_log_limited(serf, LIMITED_QUEUE, LOG_LEVEL_WARN,
                         "serf: %s queue depth (%u) exceeds limit (%u), dropping messages!",
                         queue_name(serf, queue), queue->count, depth_max);
        broadcast_queue_prune(queue, depth_max);
    }
    struct broadcast item = {.message = intern(serf->core.pool, message),
                             .size = message.size & 0x7ff,
                             .kind = KIND_MESSAGE,
                             .notify = notify};
    if (!item.message)
        return NULL;
    if (broadcast_queue_add(queue, &item) == BROADCAST_NONE) {
        intern_release(serf->core.pool, item.message);
        return NULL;
    }
    swim_schedule_gossip(serf->swim);
    return item.message;
}

struct filling {
    struct compound *compound;
    struct measurements *sent;
};

static bool add_message(void *context, const struct broadcast *item)
{
    const struct filling *filling = context;
    struct compound *compound = filling->compound;
    if (compound->count >= COMPOUND_PARTS_MAX)
        return false;
    size_t begin = compound_begin(compound);
    buffer_append_u8(&compound->parts, MESSAGE_USER);
    buffer_append_span(&compound->parts, atom_span(item->message));
    if (!compound_end(compound, begin))
        return false;
    measure(filling->sent, item->message->size);
    return true;
}

void queues_draw(void *context, size_t limit, struct compound *compound)
{
    struct serf *serf = context;
    struct broadcast_queue *queues[] = {&serf->intents, &serf->queries, &serf->events};
    uint32_t transmits = swim_transmit_limit(serf->swim, serf->core.table.serf_count);
    struct filling filling = {compound, &serf->metrics.messages_sent};
    for (int i = 0; i < 3; i++)
        limit -= broadcast_queue_fill(queues[i], USER_MESSAGE_OVERHEAD, limit, transmits,
                                      add_message, &filling);
}

void queues_send_last(struct serf *serf)
{
    circle_send_last(serf);
    for (int tick = 0; tick < LAST_TICKS_MAX && core_other_live_count(&serf->core) > 0 &&
                       serf->queries.count + serf->events.count > 0;
         tick++)
        swim_gossip_now(serf->swim);
}

void queue_withdraw(struct broadcast_queue *queue, const struct atom *message)
{
    for (uint32_t i = 0; i < queue->item_count; i++)
        if (queue->items[i].kind == KIND_MESSAGE && queue->items[i].message == message) {
            broadcast_queue_cancel(queue, i);
            return;
        }
}

static void check_queue(struct serf *serf, struct broadcast_queue *queue)
{
    const char *name = queue_name(serf, queue);
    if (queue->count >= serf->config.queue_depth_warning)
        serf_log(serf, LOG_LEVEL_WARN, "serf: %s queue depth: %u", name, queue->count);
    uint32_t depth_max = queue_depth_limit(serf);
    if (queue->count > depth_max) {
        serf_log(serf, LOG_LEVEL_WARN,
                 "serf: %s queue depth (%u) exceeds limit (%u), dropping messages!", name,
                 queue->count, depth_max);
        broadcast_queue_prune(queue, depth_max);
    }
}

void queues_check(struct serf *serf)
{
    serf->event_ring.recent = serf->event_ring.latest;
    serf->event_ring.latest = serf->event_clock;
    measure(&serf->metrics.intent_queue, serf->intents.count);
    measure(&serf->metrics.query_queue, waiting_queries(serf));
    measure(&serf->metrics.event_queue, waiting_events(serf));
    swim_sample_queue_depth(serf->swim);
    check_queue(serf, &serf->intents);
    check_queue(serf, &serf->queries);
    check_queue(serf, &serf->events);
}
