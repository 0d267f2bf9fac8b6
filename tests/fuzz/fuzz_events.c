/* User events in push/pull: summaries, evicted ids, and both sides of a fetch in slices.
 *
 * Mutating the bytes of a state rarely yields a well-formed one whose Lamport times are near those
 * of the member. So the input chooses the values, and this file encodes them; fuzz_core.c covers
 * malformed states. Every state that the member sends must be one that a peer would accept. */
#include "serf_internal.h"

#include "fuzz_input.h"

#include <assert.h>

/* seed_corpus.py has these numbers too. */
enum operation { GOSSIP, SEND, WAIT, REQUEST, REPLY, BREAK, JOIN, LEAVE, OPERATIONS };
enum { PARTIAL = 1, JOINING = 2, MORE = 4, NO_SUMMARY = 8 }; /* the options of a state */

enum { WINDOW_TIMES = 128, MESSAGE_SIZE_MAX = 1 << 20, STEPS_MAX = 40, TURNS_MAX = 20 };

struct world {
    struct serf *serf;
    uint64_t now;
    struct endpoint peer;
    uint32_t stream; /* the latest that the member has opened */
};

/* --- effects --- */

static void check_sent_state(struct span message)
{
    struct push_pull_reader reader;
    struct serf_push_pull state;
    struct event_summary summary;
    if (!push_pull_open(&reader, message))
        return;
    struct span bytes = span_from(message, message.size - (size_t)reader.header.user_state_size);
    bool is_readable = event_summary_read_state(bytes, &state, &summary);
    assert(is_readable && event_exchange_is_well_formed(&state));
}

static void drain(struct world *world)
{
    struct effect effect;
    while (serf_next_effect(world->serf, &effect))
        if (effect.kind == EFFECT_STREAM_OPEN)
            world->stream = effect.open.stream;
        else if (effect.kind == EFFECT_STREAM_WRITE)
            check_sent_state(effect.write.bytes);
}

static void advance(struct world *world, uint64_t duration)
{
    uint64_t end = world->now + duration;
    drain(world);
    for (int turn = 0; turn < TURNS_MAX && serf_next_deadline(world->serf) <= end; turn++) {
        if (serf_next_deadline(world->serf) > world->now)
            world->now = serf_next_deadline(world->serf);
        serf_advance(world->serf, world->now);
        drain(world);
    }
    world->now = end;
}

/* --- values --- */

/* Removes two bytes, which select a base and an offset from -128 to 127. */
static uint64_t take_number(const struct serf *serf, struct span *input)
{
    const uint64_t bases[] = {0, serf->clocks.event, serf->window.floor,
                              serf->clocks.event + EVICTED_BUCKET_TIMES};
    uint8_t kind = take(input);
    uint64_t base = kind < 192 ? bases[kind % 4] : UINT64_C(1) << (kind - 192);
    return base + take(input) - 128;
}

static struct span take_member(struct span *input)
{
    static const char *const names[] = {"", "friend", "other", "self", "unknown"};
    return span_text(names[take(input) % 5]);
}

static struct event_slot_entry take_event(const struct serf *serf, struct span *input)
{
    static const uint8_t payload[1024];
    uint8_t kind = take(input);
    struct event_slot_entry event = {
        .name = span_text(kind & 1 ? "deploy" : "ping"), .coalesce = kind & 2, .nonce = kind >> 6};
    event.payload = span_make(payload, (size_t)take(input) * 4);
    event.age = take_number(serf, input);
    return event;
}

/* --- messages --- */

static void write_events(const struct serf *serf, struct span *input, struct buffer *out)
{
    uint32_t count = take(input) % 16;
    msgpack_write_array(out, count);
    for (; count > 0; count--) {
        BUFFER(list, MESSAGE_SIZE_MAX);
        struct event_slot_message slot = {.ltime = take_number(serf, input)};
        struct event_slot_entry event = take_event(serf, input);
        msgpack_write_array(&list, 1);
        msgpack_write_structure(&list, &event_slot_entry_structure, MSGPACK_GOSSIP, &event);
        slot.events = buffer_span(&list);
        msgpack_write_structure(out, &event_slot_structure, MSGPACK_GOSSIP, &slot);
    }
}

static void write_summary(const struct serf *serf, bool more, struct span *input,
                          struct buffer *out)
{
    BUFFER(topics, MESSAGE_SIZE_MAX);
    uint8_t cluster = take(input);
    struct event_summary summary = {.cluster = cluster ? cluster : serf->cutoff.cluster,
                                    .more = more};
    summary.name = take_member(input);
    summary.source = take_member(input);
    summary.floor = take_number(serf, input);
    summary.skipped_to = take_number(serf, input);
    summary.ids_from = take_number(serf, input);
    summary.next.ltime = take_number(serf, input);
    summary.next.index = (uint32_t)take_number(serf, input);
    summary.next.id_ltime = take_number(serf, input);
    summary.limit = (uint32_t)take_number(serf, input);
    summary.checksums = take_span(input);
    summary.nonce_sums = take_span(input);
    summary.id_sums = take_span(input);
    summary.ids = take_span(input);
    if (take(input) & 1)
        msgpack_write_unsigned(&topics, event_topic(span_text("deploy")));
    buffer_append_span(&topics, take_span(input));
    summary.topics = buffer_span(&topics);
    msgpack_write_structure(out, &event_summary_structure, MSGPACK_GOSSIP, &summary);
}

static void write_peers(struct buffer *out)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 69, 2, 2, 5, 5}; /* on the overlay */
    static const uint8_t addresses[2][4] = {{10, 0, 0, 3}, {10, 0, 0, 4}};
    for (int i = 0; i < 2; i++) {
        const struct push_node_state node = {.name = span_text(i ? "other" : "friend"),
                                             .address = span_make(addresses[i], 4),
                                             .port = 7946,
                                             .incarnation = 1,
                                             .versions = span_make(versions, VERSIONS_SIZE)};
        msgpack_write_structure(out, &push_node_state_structure, MSGPACK_GOSSIP, &node);
    }
}

static void receive_state(struct world *world, uint32_t stream, uint8_t options, struct span *input)
{
    BUFFER(events, MESSAGE_SIZE_MAX);
    BUFFER(summary, MESSAGE_SIZE_MAX);
    BUFFER(user_state, MESSAGE_SIZE_MAX);
    BUFFER(message, MESSAGE_SIZE_MAX);
    struct serf_push_pull state = {.event_ltime = take_number(world->serf, input)};
    write_summary(world->serf, options & MORE, input, &summary);
    write_events(world->serf, input, &events);
    state.event_summary = options & NO_SUMMARY ? SPAN_EMPTY : buffer_span(&summary);
    state.events = buffer_span(&events);
    serf_message_write(&user_state, SERF_PUSH_PULL, &serf_push_pull_structure, &state);

    const struct push_pull_header header = {.nodes = options & PARTIAL ? 0 : 2,
                                            .user_state_size = (int64_t)user_state.size,
                                            .join = options & JOINING,
                                            .partial = options & PARTIAL};
    message_write(&message, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
    if (!header.partial)
        write_peers(&message);
    buffer_append_span(&message, buffer_span(&user_state));
    serf_stream_data(world->serf, world->now, stream, buffer_span(&message));
}

/* Delivers `count` events with consecutive Lamport times. */
static void receive_gossip(struct world *world, uint32_t count, struct span *input)
{
    uint64_t first = take_number(world->serf, input);
    struct event_slot_entry event = take_event(world->serf, input);
    for (uint32_t i = 0; i < count; i++) {
        const struct user_event_message message = {.ltime = first + i,
                                                   .name = event.name,
                                                   .payload = event.payload,
                                                   .coalesce = event.coalesce,
                                                   .age = event.age,
                                                   .nonce = event.nonce};
        BUFFER(datagram, MESSAGE_SIZE_MAX);
        buffer_append_u8(&datagram, MESSAGE_USER);
        serf_message_write(&datagram, SERF_USER_EVENT, &user_event_structure, &message);
        serf_packet(world->serf, world->now, &world->peer, buffer_span(&datagram));
    }
}

static void send_events(struct world *world, uint32_t count, struct span *input)
{
    struct event_slot_entry event = take_event(world->serf, input);
    BUFFER(error, MESSAGE_SIZE_MAX);
    for (uint32_t i = 0; i < count; i++)
        serf_user_event(world->serf, world->now, event.name, event.payload, event.coalesce, &error);
}

static void step(struct world *world, struct span *input)
{
    struct serf *serf = world->serf;
    const struct span seed = span_text("10.0.0.3");
    uint8_t operation = take(input) % OPERATIONS, options = take(input);
    uint32_t stream = options & PARTIAL ? event_fetch_stream(serf) : world->stream;
    switch (operation) {
    case GOSSIP:
        receive_gossip(world, options % 32, input);
        break;
    case SEND:
        send_events(world, options, input);
        break;
    case WAIT:
        advance(world, (uint64_t)options * options * NANOSECONDS_PER_MS);
        break;
    case REQUEST:
        receive_state(world, serf_stream_accepted(serf, world->now, &world->peer), options, input);
        break;
    case REPLY:
        serf_stream_opened(serf, world->now, stream);
        receive_state(world, stream, options, input);
        break;
    case BREAK:
        serf_stream_failed(serf, world->now, stream, ERROR_UNSPECIFIED, "connection reset");
        break;
    case JOIN:
        serf_join(serf, world->now, &seed, 1, options & 1);
        break;
    default:
        serf_leave(serf, world->now);
        break;
    }
    advance(world, 0);
    serf_check_invariants(serf);
    /* No gap goes unwatched. That takes too long to check with a window of the real size. */
    assert(!serf->cutoff.joined || timer_armed(&serf->gaps.audit_timer) ||
           event_gaps_find(serf, 0, serf->clocks.event) == serf->clocks.event);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t seed[RANDOM_SEED_SIZE] = {7};
    struct span input = span_make(data, size);
    struct world world = {.now = 1000 * NANOSECONDS_PER_S};
    struct intern_pool pool;
    struct serf_config config;
    BUFFER(error, MESSAGE_SIZE_MAX);
    intern_init(&pool, &(struct siphash_key){1, 2});
    serf_config_init(&config, swim_config_lan);
    config.swim.name = span_text("self");
    config.swim.compress = false;
    config.event_buffer = WINDOW_TIMES;
    config.record = take(&input) & 1;
    endpoint_from_text(&config.swim.advertise, "10.0.0.7", 7946);
    endpoint_from_text(&world.peer, "10.0.0.3", 7946);
    world.serf = serf_new(&config, &pool, seed, world.now, &error);
    assert(world.serf);
    for (int steps = 0; steps < STEPS_MAX && input.size > 0; steps++)
        step(&world, &input);
    serf_free(world.serf);
    intern_fini(&pool);
    return 0;
}
