/* Queries of our own: asking, and gathering the answers until the time is up (Serf specification,
 * 5.1 and 5.4). The application asks some; the vote on a name and the commands about keys are
 * others. Each sender counts once, however many copies relays bring. */
#include "error_text.h"
#include "serf_internal.h"

#include "logarithm.h"

#include <stdlib.h>

enum {
    REMINDERS_MAX = 3,       /* of a query, each to those that have not been heard of */
    ENDED_QUERIES_MAX = 512, /* queries of our own whose late answers are recognized */
};

struct ended_query { /* a query of our own that takes no answers any more */
    uint64_t ltime;
    uint32_t query_id;
};

enum { TIMEOUT_MULT = 16, SENDERS_SLACK = 16 };

/* --- sender set --- */

static uint64_t sender_hash(const void *table, uint32_t item)
{
    const struct sender_set *set = table;
    return set->names[item]->hash;
}

static bool sender_is(const void *table, uint32_t item, const void *name)
{
    const struct sender_set *set = table;
    return set->names[item] == name;
}

/* The set must not move. */
static void sender_set_init(struct sender_set *set)
{
    *set = (struct sender_set){.names = NULL};
    hash_index_init(&set->index, set, sender_hash, sender_is);
}

static void sender_set_fini(struct intern_pool *pool, struct sender_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        intern_release(pool, set->names[i]);
    free(set->names);
    hash_index_fini(&set->index);
}

enum sender_verdict sender_set_add(struct intern_pool *pool, struct sender_set *set,
                                   struct span name, uint32_t maximum)
{
    struct atom *atom = intern(pool, name);
    if (!atom)
        return SENDER_REFUSED;
    enum sender_verdict verdict = SENDER_KNOWN;
    if (hash_index_find(&set->index, atom->hash, atom) == HASH_INDEX_NONE) {
        struct atom **names = NULL;
        if (set->count < maximum && hash_index_reserve(&set->index))
            names = realloc(set->names, (set->count + 1) * sizeof *names);
        verdict = names ? SENDER_NEW : SENDER_REFUSED;
        if (names) {
            set->names = names;
            set->names[set->count] = intern_retain(atom);
            hash_index_insert(&set->index, atom->hash, set->count++);
        }
    }
    intern_release(pool, atom);
    return verdict;
}

bool sender_set_has(struct intern_pool *pool, const struct sender_set *set, struct span name)
{
    struct atom *atom = set->count > 0 ? intern(pool, name) : NULL;
    bool found = atom && hash_index_find(&set->index, atom->hash, atom) != HASH_INDEX_NONE;
    intern_release(pool, atom);
    return found;
}

/* --- asking --- */

uint32_t live_count(const struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    return table->state_count[NODE_ALIVE] + table->state_count[NODE_SUSPECT];
}

uint64_t serf_query_timeout(const struct serf *serf)
{
    return serf->config.swim.gossip_interval * TIMEOUT_MULT *
           log10_ceiling((uint64_t)live_count(serf) + 1);
}

static void write_filter(struct buffer *filters, struct buffer *one)
{
    msgpack_write_raw(filters, buffer_span(one));
    buffer_reset(one);
}

/* One filter for all nodes, then one for each tag; nil when there is none. */
static void write_filters(const struct serf_query_parameters *parameters, struct buffer *filters)
{
    BUFFER(one, USER_MESSAGE_MAX);
    if (parameters->node_count + parameters->tag_count == 0) {
        msgpack_write_nil(filters);
        return;
    }
    msgpack_write_array(filters, (uint32_t)(parameters->tag_count + (parameters->node_count > 0)));
    if (parameters->node_count > 0) {
        buffer_append_u8(&one, 0);
        msgpack_write_array(&one, (uint32_t)parameters->node_count);
        for (size_t i = 0; i < parameters->node_count; i++)
            msgpack_write_raw(&one, parameters->nodes[i]);
        write_filter(filters, &one);
    }
    for (size_t i = 0; i < parameters->tag_count; i++) {
        struct tag_filter_message filter = {.expression = parameters->tags[i].value,
                                            .tag = parameters->tags[i].key};
        buffer_append_u8(&one, 1);
        msgpack_write_structure(&one, &tag_filter_structure, MSGPACK_GOSSIP, &filter);
        write_filter(filters, &one);
    }
    filters->failed = filters->failed || one.failed;
}

static struct collector *new_collector(struct serf *serf, enum query_purpose purpose,
                                       struct buffer *error)
{
    struct collector *collector =
        serf->collectors.count < COLLECTORS_MAX ? calloc(1, sizeof *collector) : NULL;
    if (!collector) {
        buffer_printf(error, "%u queries are in progress, which is the limit",
                      (unsigned)COLLECTORS_MAX);
        return NULL;
    }
    do
        serf->last_collector++;
    while (serf->last_collector == 0 || number_map_find(&serf->collectors, serf->last_collector));
    if (!timer_heap_reserve(&serf->core.timers, 1) ||
        !number_map_insert(&serf->collectors, serf->last_collector, collector)) {
        free(collector);
        return NULL;
    }
    collector->timer.kind = TIMER_COLLECTOR;
    collector->id = serf->last_collector;
    collector->purpose = purpose;
    collector->senders_max = live_count(serf) + SENDERS_SLACK;
    collector->began = serf->core.now;
    sender_set_init(&collector->acked);
    sender_set_init(&collector->answered);
    sender_set_init(&collector->reported);
    sender_set_init(&collector->newcomers);
    return collector;
}

static void free_memory(struct serf *serf, struct collector *collector)
{
    sender_set_fini(serf->core.pool, &collector->acked);
    sender_set_fini(serf->core.pool, &collector->answered);
    sender_set_fini(serf->core.pool, &collector->reported);
    sender_set_fini(serf->core.pool, &collector->newcomers);
    intern_release(serf->core.pool, collector->message);
    free(collector);
}

/* Answers to it may still be on their way. */
static void remember_ended(struct serf *serf, const struct collector *collector)
{
    if (!serf->ended && !(serf->ended = calloc(ENDED_QUERIES_MAX, sizeof *serf->ended)))
        return;
    serf->ended[serf->ended_count++ % ENDED_QUERIES_MAX] =
        (struct ended_query){.ltime = collector->ltime, .query_id = collector->query_id};
}

static void free_collector(struct serf *serf, struct collector *collector)
{
    remember_ended(serf, collector);
    timer_cancel(&serf->core.timers, &collector->timer);
    number_map_remove(&serf->collectors, collector->id);
    free_memory(serf, collector);
}

void collectors_fini(struct serf *serf)
{
    EACH_NUMBERED (struct collector, collector, &serf->collectors)
        free_memory(serf, collector);
    number_map_fini(&serf->collectors);
    free(serf->ended);
}

static void set_timer(struct serf *serf, struct collector *collector)
{
    uint64_t next = serf->core.now + collector->patience;
    bool reminds = collector->message && collector->reminders < REMINDERS_MAX;
    timer_set(&serf->core.timers, &collector->timer,
              reminds && next < collector->deadline ? next : collector->deadline);
}

/* Gossip reaches everybody with high probability only, and answers get lost. Those that have not
 * been heard of when gossip has ended are asked directly, where it is known who should be: all have
 * to acknowledge a query without filters, and to answer one about keys. */
static void prepare_reminders(struct serf *serf, struct collector *collector,
                              struct query_message query, bool filtered)
{
    uint64_t usual = serf_query_timeout(serf), timeout = (uint64_t)query.timeout_ns;
    collector->deadline = serf->core.now + timeout;
    collector->patience = (timeout < usual ? timeout : usual) / (REMINDERS_MAX + 1);
    if (collector->purpose != QUERY_OF_KEYS && (filtered || !collector->acks_wanted))
        return;
    query.flags |= QUERY_FLAG_NO_BROADCAST | QUERY_FLAG_REMINDER;
    BUFFER(message, USER_MESSAGE_MAX);
    serf_message_write(&message, SERF_QUERY, &query_structure, &query);
    if (!message.failed)
        collector->message = intern(serf->core.pool, buffer_span(&message));
}

/* Reminders bring a query also to members that gossip can't reach. */
static bool can_be_sent(struct serf *serf, const struct serf_query_parameters *parameters,
                        size_t size, struct buffer *error)
{
    bool reminds = parameters->acknowledge && parameters->node_count + parameters->tag_count == 0;
    return (reminds || circle_carries(serf, "query", size, error)) &&
           circle_takes(serf, "query", error);
}

struct collector *query_ask(struct serf *serf, enum query_purpose purpose,
                            const struct serf_query_parameters *parameters, struct buffer *error)
{
    struct endpoint own = member_endpoint(&serf->core.table, serf->core.self);
    struct collector *collector = NULL;
    BUFFER(filters, USER_MESSAGE_MAX);
    BUFFER(message, USER_MESSAGE_MAX);
    write_filters(parameters, &filters);
    uint64_t timeout = parameters->timeout ? parameters->timeout : serf_query_timeout(serf);
    struct query_message query = {
        .ltime = serf->query_clock,
        .id = random_u32(&serf->core.random) >> 1,
        .address = span_make(own.address, own.address_size),
        .port = own.port,
        .source_node = member_name(&serf->core.table, serf->core.self),
        .filters = buffer_span(&filters),
        .flags = (parameters->acknowledge ? QUERY_FLAG_ACK : 0) |
                 (parameters->statuses ? QUERY_FLAG_STATUS : 0),
        .relay_factor = parameters->relay_factor,
        .timeout_ns = (int64_t)(timeout < QUERY_TIMEOUT_MAX ? timeout : QUERY_TIMEOUT_MAX),
        .name = parameters->name,
        .payload = parameters->payload,
    };
    serf_message_write(&message, SERF_QUERY, &query_structure, &query);
    if (serf->config.protocol_version < 4)
        buffer_append_text(error, ERROR_TEXT_QUERIES_UNSUPPORTED);
    else if (filters.failed || message.failed)
        buffer_append_text(error, "out of memory");
    else if (message.size > serf->config.query_size_limit)
        buffer_printf(error, "query exceeds limit of %u bytes", serf->config.query_size_limit);
    else if (purpose != QUERY_OF_APPLICATION || can_be_sent(serf, parameters, message.size, error))
        collector = new_collector(serf, purpose, error);
    if (collector) {
        collector->ltime = query.ltime;
        collector->query_id = query.id;
        collector->acks_wanted = parameters->acknowledge;
        collector->statuses_wanted = parameters->statuses;
        prepare_reminders(serf, collector, query,
                          parameters->node_count + parameters->tag_count > 0);
        set_timer(serf, collector);
        handle_query(serf, &query);
        circle_spread(serf, &serf->queries, buffer_span(&message), false);
    }
    return collector;
}

uint32_t serf_query(struct serf *serf, uint64_t now, const struct serf_query_parameters *parameters,
                    struct buffer *error)
{
    serf_enter(serf, now);
    struct collector *collector = query_ask(serf, QUERY_OF_APPLICATION, parameters, error);
    uint32_t id = collector ? collector->id : 0;
    serf_pump(serf);
    return id;
}

void serf_query_cancel(struct serf *serf, uint32_t query)
{
    struct collector *collector = number_map_find(&serf->collectors, query);
    if (collector && collector->purpose == QUERY_OF_APPLICATION)
        free_collector(serf, collector);
}

/* --- the end --- */

static void end_collector(struct serf *serf, struct collector *collector)
{
    switch (collector->purpose) {
    case QUERY_OF_APPLICATION:
        outbox_add(&serf->core.outbox,
                   (struct effect){.kind = EFFECT_QUERY_DONE, .answer.query = collector->id});
        break;
    case QUERY_OF_CONFLICT:
        name_vote_ended(serf);
        break;
    case QUERY_OF_KEYS:
        key_command_ended(serf, collector);
        break;
    }
    free_collector(serf, collector);
}

void collector_timer(struct serf *serf, struct timer *timer)
{
    struct collector *collector = (struct collector *)(void *)timer;
    if (serf->core.now >= collector->deadline) {
        end_collector(serf, collector);
        return;
    }
    collector->reminders++;
    turnout_remind(serf, collector);
    set_timer(serf, collector);
}

void query_end_now(struct serf *serf, uint32_t query)
{
    struct collector *collector = number_map_find(&serf->collectors, query);
    if (!collector)
        return;
    collector->deadline = serf->core.now;
    set_timer(serf, collector);
}

/* --- answers --- */

static struct collector *find_collector(struct serf *serf, uint64_t ltime)
{
    EACH_NUMBERED (struct collector, collector, &serf->collectors)
        if (collector->ltime == ltime)
            return collector;
    return NULL;
}

static void tell_answer(struct serf *serf, enum effect_kind kind, const struct collector *collector,
                        const struct query_response_message *response)
{
    outbox_add(
        &serf->core.outbox,
        (struct effect){.kind = kind,
                        .answer = {.query = collector->id,
                                   .status = (uint8_t)(response->flags >> QUERY_STATUS_SHIFT),
                                   .from = response->from,
                                   .payload = response->payload}});
}

static void take_ack(struct serf *serf, struct collector *collector,
                     const struct query_response_message *response)
{
    enum sender_verdict verdict = SENDER_REFUSED;
    if (collector->acks_wanted)
        verdict = sender_set_add(serf->core.pool, &collector->acked, response->from,
                                 collector->senders_max);
    serf->metrics.query_acks += verdict == SENDER_NEW;
    serf->metrics.query_duplicate_acks += verdict == SENDER_KNOWN;
    if (verdict == SENDER_NEW && collector->purpose == QUERY_OF_APPLICATION)
        tell_answer(serf, EFFECT_QUERY_ACK, collector, response);
    else if (verdict == SENDER_REFUSED)
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                         "serf: Failed to deliver query ack, dropping");
}

static void take_answer(struct serf *serf, struct collector *collector,
                        const struct query_response_message *response)
{
    switch (sender_set_add(serf->core.pool, &collector->answered, response->from,
                           collector->senders_max)) {
    case SENDER_KNOWN:
        serf->metrics.query_duplicate_responses++;
        return;
    case SENDER_REFUSED:
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                         "serf: Failed to deliver query response, dropping");
        return;
    case SENDER_NEW:
        serf->metrics.query_responses++;
        break;
    }
    switch (collector->purpose) {
    case QUERY_OF_APPLICATION:
        tell_answer(serf, EFFECT_QUERY_RESPONSE, collector, response);
        break;
    case QUERY_OF_CONFLICT:
        name_vote_take(serf, response->payload);
        break;
    case QUERY_OF_KEYS:
        key_command_take(serf, collector->id, response->from, response->payload);
        break;
    }
}

/* Of a member whose answer has come, it is a copy that took longer. */
static void take_status(struct serf *serf, struct collector *collector,
                        const struct query_response_message *response)
{
    if (collector->statuses_wanted &&
        !sender_set_has(serf->core.pool, &collector->answered, response->from) &&
        sender_set_add(serf->core.pool, &collector->reported, response->from,
                       collector->senders_max) == SENDER_NEW)
        tell_answer(serf, EFFECT_QUERY_STATUS, collector, response);
}

/* An answer to a query that was cancelled, has all its answers, or is over; or one of the life
 * before. */
static bool is_late(const struct serf *serf, const struct query_response_message *response)
{
    for (uint32_t i = 0; serf->ended && i < ENDED_QUERIES_MAX; i++)
        if (serf->ended[i].ltime == response->ltime && serf->ended[i].query_id == response->id)
            return true;
    return response->ltime < serf->query_min_time;
}

void handle_query_response(struct serf *serf, const struct query_response_message *response)
{
    struct collector *collector = find_collector(serf, response->ltime);
    if (!collector && is_late(serf, response))
        serf_log(serf, LOG_LEVEL_DEBUG, "serf: late reply for query (LTime: %llu) From: %.*s",
                 (unsigned long long)response->ltime, SPAN_PRINT(response->from));
    else if (!collector)
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                         "serf: reply for non-running query (LTime: %llu, ID: %u) From: %.*s",
                         (unsigned long long)response->ltime, response->id,
                         SPAN_PRINT(response->from));
    else if (collector->query_id != response->id)
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                         "serf: query reply ID mismatch (Local: %u, Response: %u)",
                         collector->query_id, response->id);
    else if (response->flags & QUERY_FLAG_ACK)
        take_ack(serf, collector, response);
    else if (response->flags & QUERY_FLAG_STATUS)
        take_status(serf, collector, response);
    else
        take_answer(serf, collector, response);
}
