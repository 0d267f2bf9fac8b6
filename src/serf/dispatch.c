/* The dispatcher (see dispatch.h). It decodes the messages of the Serf layer (Serf specification,
 * 1.1), and rebroadcasts those that their handler has not seen before. */
#include "dispatch.h"

#include "leave.h"
#include "push_pull_state.h"
#include "serf_internal.h"
#include "serf_tags.h"

#include <assert.h>

/* The receive buffer is freed after a push/pull state has grown it beyond this size. States of a
 * large cluster are big, but arrive only every few minutes. */
enum { RECEIVED_KEPT_BYTES = 16384 };

/* --- messages --- */

static void log_malformed(struct serf *serf, const char *what)
{
    serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                     "serf: Error decoding %s: malformed message", what);
}

static void receive_leave(struct serf *serf, struct span message)
{
    assert(message.size > 0 && message.data[0] == SERF_LEAVE);
    struct leave_intent intent;
    if (!message_read(span_from(message, 1), &leave_intent_structure, &intent)) {
        log_malformed(serf, "leave message");
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: messageLeaveType: %.*s", SPAN_PRINT(intent.node));
    if (intents_handle_leave(serf, &intent))
        queue_message(serf, &serf->queues.intents, message, false);
}

static void receive_join(struct serf *serf, struct span message)
{
    assert(message.size > 0 && message.data[0] == SERF_JOIN);
    struct join_intent intent;
    if (!message_read(span_from(message, 1), &join_intent_structure, &intent)) {
        log_malformed(serf, "join message");
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: messageJoinType: %.*s", SPAN_PRINT(intent.node));
    event_exchange_follow_skip(serf, intent.skipped_to);
    if (intents_handle_join(serf, &intent, false))
        queue_message(serf, &serf->queues.intents, message, false);
}

/* The overlay delivers each event about three times. Duplicates are dropped without decoding them,
 * unless the debug log has to show their names. */
static void receive_user_event(struct serf *serf, const struct endpoint *from, struct span message)
{
    assert(message.size > 0 && message.data[0] == SERF_USER_EVENT);
    struct user_event_message event;
    bool is_logged = serf->core.log_level <= LOG_LEVEL_DEBUG;
    if (overlay_note_copy(serf, from, message) && !is_logged)
        return;
    if (!message_read(span_from(message, 1), &user_event_structure, &event)) {
        log_malformed(serf, "user event message");
        return;
    }
    if (is_logged)
        outbox_log_about(&serf->core.outbox, LOG_LEVEL_DEBUG,
                         "serf: messageUserEventType: ", event.name);
    if (user_event_receive(serf, &event))
        overlay_broadcast(serf, &serf->queues.events, message, false);
}

static void receive_query(struct serf *serf, const struct endpoint *from, struct span message)
{
    assert(message.size > 0 && message.data[0] == SERF_QUERY);
    struct query_message query;
    overlay_note_copy(serf, from, message);
    if (!message_read(span_from(message, 1), &query_structure, &query)) {
        log_malformed(serf, "query message");
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: messageQueryType: %.*s", SPAN_PRINT(query.name));
    if (handle_query(serf, &query))
        overlay_broadcast(serf, &serf->queues.queries, message, false);
}

static void receive_response(struct serf *serf, struct span message)
{
    struct query_response_message response;
    if (!message_read(span_from(message, 1), &query_response_structure, &response)) {
        log_malformed(serf, "query response message");
        return;
    }
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: messageQueryResponseType: %.*s",
             SPAN_PRINT(response.from));
    handle_query_response(serf, &response);
}

/* Forwards a query response to the member that sent the query. Only responses are relayed;
 * otherwise any peer could send arbitrary messages from this member's address. */
static void receive_relay(struct serf *serf, struct span message)
{
    struct msgpack_reader reader = msgpack_reader_of(span_from(message, 1));
    struct relay_header header;
    struct relay_address address;
    struct endpoint to;
    if (msgpack_read_structure(&reader, &relay_header_structure, &header) != MSGPACK_OK ||
        !message_read(header.destination, &relay_address_structure, &address) || address.port < 1 ||
        address.port > UINT16_MAX ||
        !endpoint_from_bytes(&to, address.address, (uint16_t)address.port)) {
        log_malformed(serf, "relay header");
        return;
    }
    struct span inner = msgpack_rest(&reader);
    if (inner.size < 2 || inner.data[0] != SERF_QUERY_RESPONSE ||
        inner.size > swim_gossip_limit(serf->swim))
        return;
    /* A responder may pick the member that asked as its relay. */
    if (member_is_at(&serf->core.table, serf->core.self, &to)) {
        receive_response(serf, inner);
        return;
    }
    char text[ENDPOINT_TEXT_SIZE];
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: Relaying response to addr: %s",
             endpoint_text(&to, text));
    swim_send_user_message(serf->swim, &to, inner);
}

static void receive_message(struct serf *serf, const struct endpoint *from, struct span message)
{
    if (message.size == 0)
        return;
    measure(&serf->metrics.messages_received, message.size);
    switch (message.data[0]) {
    case SERF_LEAVE:
        receive_leave(serf, message);
        break;
    case SERF_JOIN:
        receive_join(serf, message);
        break;
    case SERF_USER_EVENT:
        receive_user_event(serf, from, message);
        break;
    case SERF_QUERY:
        receive_query(serf, from, message);
        break;
    case SERF_QUERY_RESPONSE:
        receive_response(serf, message);
        break;
    case SERF_RELAY:
        receive_relay(serf, message);
        break;
    default:
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_WARN,
                         "serf: Received message of unknown type: %u", message.data[0]);
    }
}

/* --- reports from the SWIM layer --- */

/* Copies the bytes of a report out of the outbox, which may be reallocated while the report is
 * handled. Returns an empty span when out of memory. */
static struct span copy_received(struct serf *serf, struct span bytes)
{
    buffer_reset(&serf->received);
    if (!buffer_append_span(&serf->received, bytes))
        return SPAN_EMPTY;
    return buffer_span(&serf->received);
}

static void shrink_received(struct serf *serf)
{
    if (serf->received.capacity > RECEIVED_KEPT_BYTES)
        buffer_fini(&serf->received);
}

static void member_joined(struct serf *serf, uint32_t member, struct atom *identity)
{
    evicted_events_note_outage(serf);
    list_trust_member_joined(serf, member);
    reconnect_member_joined(serf, member);
    seed_members_member_joined(serf, member);
    members_handle_join(serf, member, identity);
    intents_member_joined(serf, member);
    collectors_member_joined(serf, member);
    direct_query_announce_clock(serf);
    clock_wait_members_changed(serf);
    unsent_events_review(serf);
}

static void member_departed(struct serf *serf, uint32_t member, struct atom *identity)
{
    if (member_at(&serf->core.table, member)->in_serf) {
        retry_join_member_departed(serf);
        event_server_release(serf, member_name(&serf->core.table, member));
        members_handle_leave(serf, member, identity);
        serf->key_conflict.has_lost_member |=
            member_at(&serf->core.table, member)->status == STATUS_FAILED;
    }
    clock_wait_members_changed(serf);
    leave_peer_gone(serf);
    collectors_end_complete(serf);
}

static void handle_report(struct serf *serf, struct effect *effect)
{
    switch (effect->kind) {
    case EFFECT_SWIM_JOIN:
        member_joined(serf, effect->swim_member.member, effect->swim_member.identity);
        break;
    case EFFECT_SWIM_LEAVE:
        member_departed(serf, effect->swim_member.member, effect->swim_member.identity);
        break;
    case EFFECT_SWIM_UPDATE:
        members_handle_update(serf, effect->swim_member.member, effect->swim_member.identity);
        break;
    case EFFECT_SWIM_CONFLICT:
        name_conflict_log(serf, effect->conflict.member, &effect->conflict.other);
        break;
    case EFFECT_SWIM_USER_MESSAGE:
        receive_message(serf, &effect->payload.from, copy_received(serf, effect->payload.bytes));
        break;
    case EFFECT_SWIM_REMOTE_STATE:
        push_pull_state_merge(serf, copy_received(serf, effect->payload.bytes),
                              effect->payload.stream, &effect->payload.from,
                              effect->payload.is_reply, effect->payload.is_prompt);
        shrink_received(serf);
        break;
    case EFFECT_SWIM_PARTIAL_STATE:
        event_exchange_merge_partial(serf, effect->payload.stream,
                                     copy_received(serf, effect->payload.bytes));
        shrink_received(serf);
        break;
    case EFFECT_SWIM_JOIN_DONE:
        effect->join.error = copy_received(serf, effect->join.error);
        join_push_pull_done(serf, effect);
        leave_peer_gone(serf);
        break;
    case EFFECT_SWIM_IDENTITY_PROBED:
        reconnect_probe_done(serf, effect->identity_probe.id, effect->identity_probe.answered);
        seed_members_probe_done(serf, effect->identity_probe.id, effect->identity_probe.answered);
        name_conflict_probe_done(serf, effect->identity_probe.id, effect->identity_probe.answered);
        break;
    case EFFECT_SWIM_LEFT:
        leave_broadcast_done(serf, effect->broadcast.timed_out);
        break;
    case EFFECT_SWIM_DUPLICATE_NAME:
        name_conflict_detected(serf);
        break;
    case EFFECT_SWIM_UPDATED:
        tags_broadcast_done(serf, effect->broadcast.timed_out);
        break;
    default:
        break;
    }
}

void dispatch_reports(struct serf *serf)
{
    assert(serf->core.outbox.processed <= serf->core.outbox.queued.count);
    struct outbox *outbox = &serf->core.outbox;
    while (outbox->processed < outbox->queued.count) {
        struct effect effect = outbox->queued.entries[outbox->processed++].effect;
        if (effect.kind < EFFECT_SWIM_JOIN)
            continue;
        outbox_resolve(&outbox->queued, &effect);
        handle_report(serf, &effect);
    }
    queues_drop_events_if_alone(serf);
    record_clock_soon(serf);
}

/* --- timers --- */

static void command_timer(struct serf *serf, struct timer *timer)
{
    assert(timer->kind == TIMER_COMMAND);
    struct command *command = (struct command *)(void *)timer;
    if (command->kind == COMMAND_USER_EVENT)
        receipt_polling_timer(serf, command);
    else if (command->kind == COMMAND_FORCE_LEAVE)
        force_leave_timer(serf, command);
    else if (command->kind == COMMAND_STOP)
        stop_timer(serf, command);
    else
        leave_timer(serf, command);
}

void dispatch_timer(struct serf *serf, struct timer *timer)
{
    assert(!timer_armed(timer));
    struct timer_heap *timers = &serf->core.timers;
    uint64_t now = serf->core.now;
    switch (timer->kind) {
    case TIMER_REAP:
        timer_set(timers, timer, now + serf->config.reap_interval);
        members_reap(serf);
        known_peers_expire(serf);
        intent_buffer_expire(serf);
        intents_challenge_leaving(serf);
        break;
    case TIMER_CHALLENGE:
        intents_challenge_timer(serf);
        break;
    case TIMER_RECONNECT:
        timer_set(timers, timer, now + serf->config.reconnect_interval);
        reconnect_timer(serf);
        break;
    case TIMER_QUEUE_CHECK:
        timer_set(timers, timer, now + serf->config.queue_check_interval);
        queues_check(serf);
        break;
    case TIMER_COALESCE_QUANTUM:
    case TIMER_COALESCE_QUIESCENT:
        coalesce_flush(serf);
        break;
    case TIMER_COMMAND:
        command_timer(serf, timer);
        break;
    case TIMER_PRUNE:
        members_prune_timer(serf, timer);
        break;
    case TIMER_RETRY_JOIN:
        retry_join_timer(serf);
        break;
    case TIMER_OPEN_QUERY:
        query_timer(serf, timer);
        break;
    case TIMER_COLLECTOR:
        collector_timer(serf, timer);
        break;
    case TIMER_EVENT_QUANTUM:
    case TIMER_EVENT_QUIESCENT:
        event_coalescing_timer(serf);
        break;
    case TIMER_PARTITION_PROBE:
        reconnect_partition_timer(serf);
        break;
    case TIMER_REJOIN:
        reconnect_rejoin_timer(serf);
        break;
    case TIMER_RECORD:
        record_clock(serf);
        break;
    case TIMER_EVENT_GAP:
        event_gaps_fetch_timer(serf);
        break;
    case TIMER_CLOCK_WAIT:
        unsent_events_timer(serf);
        break;
    case TIMER_EVENT_AUDIT:
        event_gaps_audit_timer(serf);
        break;
    case TIMER_EVENT_FETCH:
        event_fetch_timer(serf);
        break;
    case TIMER_OVERLAY:
        overlay_round(serf, now - timer->deadline);
        receipt_polling_check(serf);
        break;
    case TIMER_OVERLAY_REPAIR:
        overlay_repair_timer(serf);
        break;
    case TIMER_LEASE:
        leases_timer(serf, timer);
        break;
    default:
        swim_fire(serf->swim, timer);
    }
}
