/* A whole member under a random interleaving of datagrams, streams, answers, commands and time,
 * with what must always hold checked after every step. Limits are set low, so that they are met.
 * Effects may wait for several steps, and every byte that they point to is read: AddressSanitizer
 * then finds what was freed too early. Some hosts have a clock that jumps back. */
#include "serf_internal.h"
#include "swim_internal.h"

#include "fuzz_input.h"
#include "keyring.h"

#include <assert.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 24, STREAMS_MAX = 8, QUEUE_MAX = 32, PINGS_KEPT = 32 };

/* A fuzzer cannot guess sequence numbers, so the pings that the member sends are kept for acks. */
struct sent_ping {
    struct endpoint to; /* unset once it is answered */
    uint32_t sequence;
};

struct world {
    struct serf *serf;
    uint64_t now, core_now;
    uint32_t steps_a_turn; /* between two drains */
    bool clock_jumps;
    uint32_t streams[16], requests[4];
    uint32_t stream_count, request_count;
    uint32_t queries[4], saves[4];
    uint32_t query_count, save_count;
    struct wire_codec codec;
    struct sent_ping pings[PINGS_KEPT];
    uint32_t ping_count;
    struct event_id last_event;
    struct buffer error;
    uint32_t commands_asked, commands_done;
    uint32_t incarnation;
    uint64_t clocks[3];
};

/* What is recorded can be read back. */
static void check_record(struct world *world, struct span lines)
{
    struct snapshot snapshot;
    snapshot_init(&snapshot, world->serf->core.pool);
    assert(snapshot_read(&snapshot, lines, false));
    assert(snapshot.complete_bytes == lines.size && lines.size > 0 && snapshot.bad_lines == 0);
    snapshot_fini(&snapshot);
}

static void read_all(struct span bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        (void)*(const volatile uint8_t *)&bytes.data[i];
}

static void read_report(const struct key_report *report)
{
    assert(report->errors <= report->responses);
    for (uint32_t i = 0; i < report->message_count; i++) {
        read_all(report->messages[i].node);
        read_all(report->messages[i].text);
    }
    read_all(span_make(report->keys, report->key_count * sizeof *report->keys));
    read_all(span_make(report->primary_keys, report->primary_count * sizeof *report->keys));
}

static void read_members(const struct effect *effect)
{
    for (size_t i = 0; i < effect->members.count; i++) {
        const struct member_view *member = &effect->members.members[i];
        read_all(member->name);
        read_all(member->meta);
    }
}

static void read_effect(const struct effect *effect)
{
    switch (effect->kind) {
    case EFFECT_PACKET:
        read_all(effect->packet.datagram);
        break;
    case EFFECT_STREAM_WRITE:
        read_all(effect->write.bytes);
        break;
    case EFFECT_RESOLVE:
        read_all(effect->resolve.name);
        break;
    case EFFECT_LOG:
        read_all(effect->log.text);
        break;
    case EFFECT_MEMBER_EVENT:
        read_members(effect);
        break;
    case EFFECT_USER_EVENT:
        read_all(effect->user.name);
        read_all(effect->user.payload);
        break;
    case EFFECT_QUERY:
        read_all(effect->query.name);
        read_all(effect->query.payload);
        read_all(effect->query.source);
        break;
    case EFFECT_QUERY_ACK:
    case EFFECT_QUERY_RESPONSE:
    case EFFECT_QUERY_STATUS:
        read_all(effect->answer.from);
        read_all(effect->answer.payload);
        break;
    case EFFECT_KEYS_DONE:
        read_report(effect->keys.report);
        read_all(effect->keys.error);
        break;
    case EFFECT_EVENT_REPORT:
        read_all(effect->report.member);
        break;
    case EFFECT_COMMAND_DONE:
        read_all(effect->done.error);
        break;
    default:
        break;
    }
}

static void read_datagram(struct world *world, const struct effect *effect)
{
    struct packet_reader reader;
    struct span message;
    assert(effect->packet.datagram.size <= OVERLAY_MESSAGE_MAX + 64);
    struct packet_problem problem = packet_open(&reader, &world->codec, effect->packet.datagram);
    while (problem.error == PACKET_OK && packet_next(&reader, &message, &problem)) {
        struct ping_message ping = {0};
        if (problem.error == PACKET_OK && message.data[0] == MESSAGE_PING &&
            message_read(span_from(message, 1), &ping_structure, &ping))
            world->pings[world->ping_count++ % PINGS_KEPT] =
                (struct sent_ping){effect->packet.to, ping.sequence};
    }
}

static void drain(struct world *world)
{
    struct effect effect;
    while (serf_next_effect(world->serf, &effect)) {
        assert(effect.kind < EFFECT_SWIM_JOIN);
        read_effect(&effect);
        if (effect.kind == EFFECT_STREAM_OPEN)
            world->streams[world->stream_count++ % 16] = effect.open.stream;
        else if (effect.kind == EFFECT_RESOLVE)
            world->requests[world->request_count++ % 4] = effect.resolve.request;
        else if (effect.kind == EFFECT_COMMAND_DONE)
            world->commands_done++;
        else if (effect.kind == EFFECT_QUERY)
            world->queries[world->query_count++ % 4] = effect.query.query;
        else if (effect.kind == EFFECT_KEYRING_CHANGED)
            world->saves[world->save_count++ % 4] = effect.keyring.query;
        else if (effect.kind == EFFECT_RECORD)
            check_record(world, effect.record.lines);
        else if (effect.kind == EFFECT_PACKET)
            read_datagram(world, &effect);
        else if (effect.kind == EFFECT_USER_EVENT)
            world->last_event = (struct event_id){effect.user.ltime, effect.user.mark};
    }
}

static void check(struct world *world)
{
    serf_check_invariants(world->serf);
    const struct swim *swim = world->serf->swim;
    const struct member_table *table = &swim->core->table;
    uint32_t in_swim = 0, in_serf = 0;
    for (uint32_t m = 0; m < table->slot_count; m++) {
        in_swim += table->records[m].identity && table->records[m].in_swim;
        in_serf += table->records[m].identity && table->records[m].in_serf;
        assert(table->records[m].state != NODE_SUSPECT ||
               number_map_find(&swim->suspicion.by_member, m));
    }
    assert(in_swim == table->swim_count && in_serf == table->serf_count);
    assert(table->record_count <= MEMBERS_MAX && swim->stream_table.by_id.count <= STREAMS_MAX);
    assert(world->serf->queues.intents.count <= QUEUE_MAX + 256);
    assert(world->serf->queues.events.count <= QUEUE_MAX + 256);
    assert(world->serf->overlay.count <= QUEUE_MAX);
    assert(world->serf->overlay.queries <= world->serf->overlay.count);
    assert(world->serf->responder.open.count <= OPEN_QUERIES_MAX);
    assert(world->serf->collectors.by_id.count <= COLLECTORS_MAX);
    assert(local_incarnation(swim) >= world->incarnation && swim->core->outbox.lost == 0);
    assert(swim->core->now >= world->core_now);
    world->incarnation = local_incarnation(swim);
    world->core_now = swim->core->now;
    const uint64_t clocks[3] = {world->serf->clocks.member, world->serf->clocks.event,
                                world->serf->clocks.query};
    for (int i = 0; i < 3; i++) {
        assert(clocks[i] >= world->clocks[i] && clocks[i] <= LTIME_MAX + 1000);
        world->clocks[i] = clocks[i];
    }
    if (world->serf->state == SERF_ALIVE)
        assert(table->records[swim->core->self].state == NODE_ALIVE);
    assert(world->commands_done <= world->commands_asked);
}

static void advance(struct world *world, uint64_t duration)
{
    uint64_t end = world->now + duration;
    for (int turns = 0; turns < 200 && serf_next_deadline(world->serf) <= end; turns++) {
        if (serf_next_deadline(world->serf) > world->now)
            world->now = serf_next_deadline(world->serf);
        serf_advance(world->serf, world->now);
        drain(world);
    }
    world->now = end;
}

static struct endpoint some_endpoint(struct span *input)
{
    struct endpoint endpoint;
    uint8_t address[4] = {10, 0, 0, take(input) % 8};
    endpoint_from_bytes(&endpoint, span_make(address, 4), 7946);
    return endpoint;
}

static void ask(struct world *world, uint64_t now, struct span bytes, uint8_t op)
{
    struct tag tag = {span_text("role"), bytes};
    struct serf_query_parameters parameters = {.name = bytes,
                                               .payload = bytes,
                                               .nodes = &bytes,
                                               .node_count = op & 64 ? 1 : 0,
                                               .tags = &tag,
                                               .tag_count = op & 128 ? 1 : 0,
                                               .acknowledge = op & 32,
                                               .statuses = op & 8,
                                               .relay_factor = op & 7};
    uint32_t query = serf_query(world->serf, now, &parameters, &world->error);
    assert((query == 0) == (world->error.size > 0));
    if (op & 16)
        serf_query_cancel(world->serf, query);
}

/* Acks the open pings to `from`, or to all members, with a ballot or a receipt and a coordinate. */
static void ack_pings(struct world *world, uint64_t now, const struct endpoint *from, bool all,
                      struct span *input)
{
    struct ack_message ack = {.answer = take_span(input)};
    ack.payload = take_span(input);
    for (struct sent_ping *ping = world->pings; ping < world->pings + PINGS_KEPT; ping++) {
        if (ping->to.address_size == 0 || !(all || endpoint_equal(&ping->to, from)))
            continue;
        BUFFER(datagram, 4096);
        ack.sequence = ping->sequence;
        message_write(&datagram, MESSAGE_ACK, &ack_structure, &ack);
        serf_packet(world->serf, now, &ping->to, buffer_span(&datagram));
        ping->to.address_size = 0;
    }
}

/* Responds to the member's latest query, whose id is random. That may be a vote on its name. */
static void respond(struct world *world, uint64_t now, const struct endpoint *from, uint8_t flags,
                    struct span *input)
{
    const struct collectors *collectors = &world->serf->collectors;
    const struct collector *query = number_map_find(&collectors->by_id, collectors->last_id);
    struct query_response_message response = {.flags = flags, .from = take_span(input)};
    response.payload = take_span(input);
    if (!query)
        return;
    response.ltime = query->ltime;
    response.id = query->query_id;
    BUFFER(datagram, 4096);
    buffer_append_u8(&datagram, MESSAGE_USER);
    serf_message_write(&datagram, SERF_QUERY_RESPONSE, &query_response_structure, &response);
    serf_packet(world->serf, now, from, buffer_span(&datagram));
}

static void request_lease(struct world *world, uint64_t now, uint8_t op, struct span *input)
{
    struct lease_request request = {
        .action = (enum lease_action)(op & 7), .name = op >> 3 & 3, .token = op >> 5};
    request.quorum = take(input);
    request.duration = take(input) * NANOSECONDS_PER_S;
    request.stop_time = request.duration / 2;
    world->commands_asked++;
    serf_lease(world->serf, now, &request);
}

static bool matches(struct span expression, struct span text, struct buffer *error)
{
    if (expression.size == 0)
        buffer_append_text(error, "empty");
    return expression.size > 0 && text.size > 0 && expression.data[0] == text.data[0];
}

static void step(struct world *world, struct span *input)
{
    uint8_t operation = take(input), op = take(input); /* `op` holds its options */
    uint64_t now = world->now - (world->clock_jumps ? op * NANOSECONDS_PER_S : 0);
    struct serf *serf = world->serf;
    struct endpoint from = some_endpoint(input);
    uint32_t stream = world->streams[take(input) % 16], query;
    struct span bytes;
    switch (operation % 24) { /* seed_corpus.py has these numbers too */
    case 0:
    case 1:
    case 2:
    case 3:
        serf_packet(serf, now, &from, take_span(input));
        break;
    case 4:
        advance(world, (uint64_t)take(input) * 40 * NANOSECONDS_PER_MS);
        break;
    case 5:
        advance(world, (uint64_t)take(input) * NANOSECONDS_PER_S);
        break;
    case 6:
        world->streams[world->stream_count++ % 16] = serf_stream_accepted(serf, now, &from);
        break;
    case 7:
    case 8:
        serf_stream_data(serf, now, stream, take_span(input));
        break;
    case 9:
        serf_stream_opened(serf, now, stream);
        break;
    case 10:
        if (op & 64)
            serf_stream_ended(serf, now, stream);
        else
            serf_stream_failed(serf, now, stream,
                               op & 128 ? ERROR_CONNECTION_REFUSED : ERROR_UNSPECIFIED, "broken");
        break;
    case 11:
        bytes = take_span(input);
        world->commands_asked++;
        if (op & 64)
            serf_force_leave(serf, now, bytes, op & 128);
        else
            serf_join(serf, now, &bytes, 1, op & 128);
        break;
    case 12:
        serf_resolved(serf, now, world->requests[take(input) % 4], &from, op & 64 ? 1 : 0,
                      "no such host");
        break;
    case 13:
        bytes = take_span(input);
        if (op < 32) {
            world->commands_asked++;
            serf_leave(serf, now);
        } else if (op < 96) {
            struct tag tag = {span_text("t"), bytes};
            world->commands_asked++;
            serf_set_tags(serf, now, &tag, 1);
        } else {
            serf_retry_join(serf, now, &bytes, 1,
                            &(struct retry_join){.interval = NANOSECONDS_PER_S,
                                                 .max_attempts = 3,
                                                 .watch = bytes.size % 2 == 0});
        }
        break;
    case 14:
        bytes = take_span(input);
        serf_user_event(serf, now, bytes, bytes, op & 64, &world->error);
        break;
    case 15:
        bytes = take_span(input);
        ask(world, now, bytes, op);
        break;
    case 16:
        bytes = take_span(input);
        query = world->queries[take(input) % 4];
        serf_report_status(serf, now, query, op, bytes);
        serf_respond(serf, now, query, bytes, &world->error);
        serf_keyring_saved(serf, now, world->saves[take(input) % 4], op & 64 ? NULL : "disk full");
        break;
    case 17:
        bytes = take_span(input);
        serf_keys(serf, now, (enum key_operation)(op >> 6), bytes, op & 7);
        break;
    case 18:
        serf_packet_failed(serf, now, &from);
        break;
    case 19:
        ack_pings(world, now, &from, op & 1, input);
        break;
    case 20:
        respond(world, now, &from, op, input);
        break;
    case 21:
        request_lease(world, now, op, input);
        break;
    case 22:
        bytes = take_span(input);
        world->commands_asked++;
        if (op & 1)
            serf_user_event_tracked(serf, now, bytes, bytes, op & 2, 5 * NANOSECONDS_PER_S);
        else
            serf_user_event_awaited(serf, now, bytes, bytes, op & 2, 5 * NANOSECONDS_PER_S);
        break;
    case 23:
        serf_event_result(serf, world->last_event, op ? EVENT_RESULT_FAILED : EVENT_RESULT_OK, op);
        serf_event_finished(serf, world->last_event);
        break;
    }
    buffer_reset(&world->error);
    check(world);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span input = {data, size};
    struct world world = {.now = 1000 * NANOSECONDS_PER_S};
    struct siphash_key key = {1, 2};
    struct intern_pool pool;
    static const uint8_t seed[RANDOM_SEED_SIZE] = {7};
    struct serf_config config;
    struct buffer error;
    intern_init(&pool, &key);
    buffer_init(&error, 1024);
    uint8_t host = take(&input);
    world.clock_jumps = host & 2;
    world.steps_a_turn = 1 + (host >> 4);
    serf_config_init(&config, host & 1 ? swim_config_local : swim_config_lan);
    config.swim.path_checks = true;
    config.protocol_version = host & 4 ? 3 : SERF_VERSION_MAX;
    config.swim.name = span_text("self");
    config.swim.members_max = MEMBERS_MAX;
    config.swim.streams_max = STREAMS_MAX;
    config.swim.stream_bytes_max = 1 << 16;
    config.max_queue_depth = QUEUE_MAX;
    config.record = true;
    config.time_of_day = 1700000000;
    config.reports_restarts = host & 8;
    config.expression_matches = matches;
    struct keyring *keyring = NULL;
    uint8_t features = take(&input);
    config.swim.failover_time = features & 2 ? 500 * NANOSECONDS_PER_MS : 0;
    if (features & 1) { /* read and written in the clear, or no input would get in */
        keyring = keyring_new();
        keyring_add(keyring, span_text("0123456789abcdef"));
        config.swim.keyring = keyring;
        config.swim.verify_incoming = config.swim.verify_outgoing = false;
    }
    buffer_init(&world.error, 4096);
    wire_codec_init(&world.codec, NULL);
    config.reconnect_timeout = config.tombstone_timeout = 60 * NANOSECONDS_PER_S;
    endpoint_from_text(&config.swim.advertise, "10.0.0.7", 7946);
    world.serf = serf_new(&config, &pool, seed, world.now, &error);
    assert(world.serf);
    drain(&world);
    for (uint32_t steps = 1; input.size > 0; steps++) {
        step(&world, &input);
        if (steps % world.steps_a_turn == 0)
            drain(&world);
    }
    advance(&world, 300 * NANOSECONDS_PER_S);
    check(&world);
    serf_free(world.serf);
    keyring_free(keyring);
    wire_codec_fini(&world.codec);
    buffer_fini(&world.error);
    intern_fini(&pool);
    buffer_fini(&error);
    return 0;
}
