/* The gossip queues of the Serf layer (see queues.h). */
#include "queues.h"

#include "serf_internal.h"

#include <assert.h>

enum {
    KIND_MESSAGE = 1,     /* the only kind of item in these queues */
    FLUSH_TICKS_MAX = 64, /* about 90 kB per peer, which fits into its socket buffer */
};

static bool is_leave_intent(struct span message)
{
    return message.size > 0 && message.data[0] == SERF_LEAVE;
}

static void queue_finished(void *context, const struct broadcast *item)
{
    struct serf *serf = context;
    serf->queues.leave_intents -= is_leave_intent(atom_span(item->message));
    if (item->notify && item->transmits > 0) /* a message that was pruned unsent has not finished */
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
    uint32_t minimum = serf->config.min_queue_depth;
    uint32_t for_members = 2 * serf->core.table.serf_count;
    if (minimum == 0)
        return serf->config.max_queue_depth;
    return for_members > minimum ? for_members : minimum;
}

void queues_init(struct serf *serf)
{
    broadcast_queue_init(&serf->queues.intents, queue_finished, serf);
    broadcast_queue_init(&serf->queues.queries, queue_finished, serf);
    broadcast_queue_init(&serf->queues.events, queue_finished, serf);
    uint32_t expected = serf->config.swim.members_expected; /* each one sends a join intent */
    uint32_t limit = queue_depth_limit(serf) + QUEUE_SLACK;
    broadcast_queue_reserve(&serf->queues.intents, expected < limit ? expected : limit);
}

void queues_fini(struct serf *serf)
{
    broadcast_queue_fini(&serf->queues.intents, queue_dropped);
    broadcast_queue_fini(&serf->queues.queries, queue_dropped);
    broadcast_queue_fini(&serf->queues.events, queue_dropped);
}

uint32_t queues_event_depth(const struct serf *serf)
{
    uint32_t in_overlay = serf->overlay.count - serf->overlay.queries;
    return in_overlay > serf->queues.events.count ? in_overlay : serf->queues.events.count;
}

uint32_t queues_query_depth(const struct serf *serf)
{
    return serf->overlay.queries > serf->queues.queries.count ? serf->overlay.queries
                                                              : serf->queues.queries.count;
}

static const char *queue_name(const struct serf *serf, const struct broadcast_queue *queue)
{
    if (queue == &serf->queues.intents)
        return "Intent";
    return queue == &serf->queues.queries ? "Query" : "Event";
}

size_t queue_message_max(const struct serf *serf)
{
    size_t capacity = swim_gossip_limit(serf->swim) - USER_MESSAGE_OVERHEAD;
    return capacity < BROADCAST_SIZE_MAX ? capacity : BROADCAST_SIZE_MAX;
}

struct atom *queue_message(struct serf *serf, struct broadcast_queue *queue, struct span message,
                           bool notify)
{
    assert(queue == &serf->queues.intents || queue == &serf->queues.queries ||
           queue == &serf->queues.events);
    /* A message that fits into no packet would stay in the queue forever. */
    if (message.size > queue_message_max(serf))
        return NULL;
    /* Prune before adding, so that the new message is not the one that is dropped. */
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
    serf->queues.leave_intents += is_leave_intent(message);
    swim_schedule_gossip(serf->swim);
    return item.message;
}

struct packet_builder {
    struct compound *compound;
    struct measurements *sent;
};

static bool add_message(void *context, const struct broadcast *item)
{
    const struct packet_builder *builder = context;
    struct compound *compound = builder->compound;
    if (compound->count >= COMPOUND_PARTS_MAX)
        return false;
    size_t begin = compound_begin(compound);
    buffer_append_u8(&compound->parts, MESSAGE_USER);
    buffer_append_span(&compound->parts, atom_span(item->message));
    if (!compound_end(compound, begin))
        return false;
    measure(builder->sent, item->message->size);
    return true;
}

/* HashiCorp Serf also counts the members that have left, although no gossip goes to them. */
static uint32_t count_recipients(const struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    bool has_left = member_at(table, serf->core.self)->status == STATUS_LEFT;
    return table->serf_count - table->status_count[STATUS_LEFT] + has_left;
}

void queues_get_broadcasts(void *context, size_t limit, struct compound *compound)
{
    struct serf *serf = context;
    struct broadcast_queue *queues[] = {&serf->queues.intents, &serf->queues.queries,
                                        &serf->queues.events};
    uint32_t transmits = swim_transmit_limit(serf->swim, count_recipients(serf));
    struct packet_builder builder = {compound, &serf->metrics.messages_sent};
    for (int i = 0; i < 3; i++)
        limit -= broadcast_queue_fill(queues[i], USER_MESSAGE_OVERHEAD, limit, transmits,
                                      add_message, &builder);
}

bool queues_have_urgent_broadcasts(void *context)
{
    const struct gossip_queues *queues = &((const struct serf *)context)->queues;
    assert(queues->leave_intents <= queues->intents.count);
    return queues->leave_intents > 0 || queues->queries.count > 0 || queues->events.count > 0;
}

void queues_flush(struct serf *serf)
{
    for (int tick = 0; tick < FLUSH_TICKS_MAX && core_other_live_count(&serf->core) > 0 &&
                       serf->queues.queries.count + serf->queues.events.count > 0;
         tick++)
        swim_gossip_now(serf->swim);
}

void queue_withdraw(struct broadcast_queue *queue, const struct atom *message)
{
    assert(message);
    for (uint32_t i = 0; i < queue->item_count; i++)
        if (queue->items[i].kind == KIND_MESSAGE && queue->items[i].message == message) {
            broadcast_queue_cancel(queue, i);
            return;
        }
}

void queues_drop_events_if_alone(struct serf *serf)
{
    if (serf->queues.events.count > 0 && core_other_live_count(&serf->core) == 0)
        broadcast_queue_prune(&serf->queues.events, 0);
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
    measure(&serf->metrics.intent_queue, serf->queues.intents.count);
    measure(&serf->metrics.query_queue, queues_query_depth(serf));
    measure(&serf->metrics.event_queue, queues_event_depth(serf));
    swim_sample_queue_depth(serf->swim);
    check_queue(serf, &serf->queues.intents);
    check_queue(serf, &serf->queues.queries);
    check_queue(serf, &serf->queues.events);
}
