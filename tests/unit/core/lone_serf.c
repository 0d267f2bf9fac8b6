#include "unit_test.h"

#include "lone_serf.h"

#include <stdio.h>
#include <stdlib.h>

static void copy_name(struct sent *sent, struct span name)
{
    snprintf(sent->name, sizeof sent->name, "%.*s", SPAN_PRINT(name));
}

static void read_sent(struct sent *sent, struct span body)
{
    struct leave_intent leave;
    struct join_intent join;
    struct user_event_message event;
    struct query_message query;
    struct query_response_message response;
    if (sent->type == SERF_LEAVE) {
        assert_true(message_read(body, &leave_intent_structure, &leave));
        sent->ltime = leave.ltime;
        copy_name(sent, leave.node);
    } else if (sent->type == SERF_JOIN) {
        assert_true(message_read(body, &join_intent_structure, &join));
        sent->ltime = join.ltime;
        copy_name(sent, join.node);
    } else if (sent->type == SERF_USER_EVENT) {
        assert_true(message_read(body, &user_event_structure, &event));
        sent->ltime = event.ltime;
        copy_name(sent, event.name);
    } else if (sent->type == SERF_QUERY) {
        assert_true(message_read(body, &query_structure, &query));
        sent->ltime = query.ltime;
        sent->id = query.id;
        sent->flags = query.flags;
        copy_name(sent, query.name);
    } else if (sent->type == SERF_QUERY_RESPONSE) {
        assert_true(message_read(body, &query_response_structure, &response));
        sent->ltime = response.ltime;
        sent->id = response.id;
        sent->flags = response.flags;
        copy_name(sent, response.from);
        assert_true(response.payload.size <= sizeof sent->payload);
        sent->payload_size = response.payload.size;
        if (response.payload.size > 0)
            memcpy(sent->payload, response.payload.data, response.payload.size);
    }
}

static void look(void *context, const struct host *from, const struct effect *effect)
{
    struct lone_serf *lone = context;
    struct packet_reader reader;
    struct packet_problem problem = packet_open(&reader, &lone->codec, effect->packet.datagram);
    struct span message;
    (void)from;
    assert_int_equal(problem.error, PACKET_OK);
    lone->datagrams++;
    while (packet_next(&reader, &message, &problem)) {
        if (message.data[0] != MESSAGE_USER)
            continue;
        assert_true(lone->sent_count < SENT_MAX);
        struct sent *sent = &lone->sent[lone->sent_count++];
        *sent = (struct sent){.type = message.data[1],
                              .at = lone->network->now,
                              .datagram = lone->datagrams,
                              .to = effect->packet.to.address[3]};
        read_sent(sent, span_from(message, 2));
    }
}

struct serf_config lone_serf_config(void)
{
    struct serf_config config = network_config();
    config.user_coalesce_period = config.user_quiescent_period = 0;
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.swim.compress = false;
    return config;
}

struct lone_serf *lone_serf_new(const struct serf_config *config)
{
    struct lone_serf *lone = calloc(1, sizeof *lone);
    struct serf_config own = lone_serf_config();
    static const uint8_t seed[RANDOM_SEED_SIZE] = {1};
    assert_non_null(lone);
    random_init(&lone->random, seed);
    wire_codec_init(&lone->codec, &lone->random);
    lone->network = network_new(1);
    lone->network->look = look;
    lone->network->look_context = lone;
    lone->host = network_start(lone->network, 0, "m1", config ? config : &own);
    lone->serf = lone->host->serf;
    return lone;
}

void lone_serf_free(struct lone_serf *lone)
{
    network_free(lone->network);
    wire_codec_fini(&lone->codec);
    free(lone);
}

void lone_serf_run(struct lone_serf *lone, uint64_t duration)
{
    network_run(lone->network, duration);
}

void lone_serf_meets(struct lone_serf *lone, uint32_t last)
{
    for (uint32_t member = 2; member <= last; member++)
        says_alive(lone, member, 1);
    lone_serf_run(lone, SECONDS(20));
    lone->sent_count = 0;
    buffer_reset(&lone->host->events);
}

/* --- what the others say --- */

static void deliver(struct lone_serf *lone, enum message_type type,
                    const struct msgpack_structure *structure, const void *message)
{
    struct buffer bytes;
    buffer_init(&bytes, 4096);
    message_write(&bytes, type, structure, message);
    host_deliver(lone->network, lone->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

void says_alive(struct lone_serf *lone, uint32_t member, uint32_t incarnation)
{
    says_alive_with(lone, member, incarnation, "");
}

void says_alive_with(struct lone_serf *lone, uint32_t member, uint32_t incarnation,
                     const char *meta)
{
    uint8_t protocol_max = lone->others_in_circle ? 5 | VERSION_CIRCLE : 5;
    uint8_t versions[VERSIONS_SIZE] = {1, protocol_max, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, (uint8_t)member};
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .meta = span_text(meta),
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    deliver(lone, MESSAGE_ALIVE, &alive_structure, &alive);
}

static void accuse(struct lone_serf *lone, enum message_type type, uint32_t member,
                   uint32_t incarnation, uint32_t from)
{
    char name[16], accuser[16];
    snprintf(name, sizeof name, "m%u", member);
    snprintf(accuser, sizeof accuser, "m%u", from);
    struct suspect_message message = {
        .incarnation = incarnation, .node = span_text(name), .from = span_text(accuser)};
    deliver(lone, type, &suspect_structure, &message);
}

void says_dead(struct lone_serf *lone, uint32_t member, uint32_t incarnation, uint32_t from)
{
    accuse(lone, MESSAGE_DEAD, member, incarnation, from);
}

void says_suspect(struct lone_serf *lone, uint32_t member, uint32_t incarnation, uint32_t from)
{
    accuse(lone, MESSAGE_SUSPECT, member, incarnation, from);
}

void says(struct lone_serf *lone, enum serf_message_type type,
          const struct msgpack_structure *structure, const void *message)
{
    struct buffer bytes;
    buffer_init(&bytes, 16384);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, type, structure, message);
    host_deliver(lone->network, lone->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

void says_join(struct lone_serf *lone, const char *name, uint64_t ltime)
{
    struct join_intent join = {.ltime = ltime, .node = span_text(name)};
    says(lone, SERF_JOIN, &join_intent_structure, &join);
}

void says_leave(struct lone_serf *lone, const char *name, uint64_t ltime, bool prune)
{
    struct leave_intent leave = {.ltime = ltime, .node = span_text(name), .prune = prune};
    says(lone, SERF_LEAVE, &leave_intent_structure, &leave);
}

void says_query(struct lone_serf *lone, uint32_t id, uint64_t ltime)
{
    const uint8_t address[4] = {10, 0, 0, 9};
    struct query_message query = {.ltime = ltime,
                                  .id = id,
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .source_node = span_text("m9"),
                                  .timeout_ns = (int64_t)SECONDS(1),
                                  .name = span_text("q")};
    says(lone, SERF_QUERY, &query_structure, &query);
}

void says_event(struct lone_serf *lone, const char *name, const char *payload, uint64_t ltime)
{
    struct user_event_message event = {
        .ltime = ltime, .name = span_text(name), .payload = span_text(payload)};
    says(lone, SERF_USER_EVENT, &user_event_structure, &event);
}

static void write_events(struct buffer *out, const struct said_state *state)
{
    struct event_slot_entry entry = {.name = span_text(state->event ? state->event : "")};
    msgpack_write_array(out, state->event ? 2 : 0);
    if (!state->event)
        return;
    msgpack_write_nil(out); /* a time of which nothing is known */
    msgpack_write_map(out, 2);
    msgpack_write_raw_text(out, "Events");
    msgpack_write_array(out, 1);
    msgpack_write_structure(out, &event_slot_entry_structure, MSGPACK_GOSSIP, &entry);
    msgpack_write_raw_text(out, "LTime");
    msgpack_write_unsigned(out, state->event_ltime);
}

static void write_time(struct buffer *out, const char *name, uint64_t ltime)
{
    if (!name)
        return;
    msgpack_write_raw_text(out, name);
    msgpack_write_unsigned(out, ltime);
}

static void write_state(struct buffer *out, const struct said_state *state)
{
    buffer_append_u8(out, SERF_PUSH_PULL);
    msgpack_write_map(out, 6);
    write_time(out, "EventLTime", state->event_clock);
    msgpack_write_raw_text(out, "Events");
    write_events(out, state);
    write_time(out, "LTime", state->clock);
    msgpack_write_raw_text(out, "LeftMembers");
    msgpack_write_array(out, state->left != NULL);
    if (state->left)
        msgpack_write_raw_text(out, state->left);
    write_time(out, "QueryLTime", state->query_clock);
    msgpack_write_raw_text(out, "StatusLTimes");
    msgpack_write_map(out, (state->member ? 1u : 0u) + (state->left ? 1u : 0u));
    write_time(out, state->member, state->member_ltime);
    write_time(out, state->left, state->left_ltime);
}

void says_encoded_state(struct lone_serf *lone, struct span state, bool join)
{
    struct buffer bytes;
    struct endpoint from;
    buffer_init(&bytes, 65536);
    struct push_pull_header header = {.user_state_size = (int64_t)state.size, .join = join};
    message_write(&bytes, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
    buffer_append_span(&bytes, state);
    endpoint_from_text(&from, "10.0.0.200", 7946);
    uint32_t stream = serf_stream_accepted(lone->serf, lone->network->now, &from);
    serf_stream_data(lone->serf, lone->network->now, stream, buffer_span(&bytes));
    host_drain(lone->network, lone->host);
    buffer_fini(&bytes);
}

void says_state(struct lone_serf *lone, const struct said_state *said)
{
    struct buffer state;
    buffer_init(&state, 4096);
    write_state(&state, said);
    says_encoded_state(lone, buffer_span(&state), said->join);
    buffer_fini(&state);
}

/* --- what the member has done --- */

uint32_t sent_times(const struct lone_serf *lone, enum serf_message_type type, const char *name)
{
    uint32_t times = 0;
    for (uint32_t i = 0; i < lone->sent_count; i++)
        times += lone->sent[i].type == type && (!name || strcmp(lone->sent[i].name, name) == 0);
    return times;
}

const struct sent *last_sent(const struct lone_serf *lone, enum serf_message_type type)
{
    for (uint32_t i = lone->sent_count; i > 0; i--)
        if (lone->sent[i - 1].type == type)
            return &lone->sent[i - 1];
    fail_msg("no message of type %d", (int)type);
    return NULL;
}

uint32_t event_times(struct lone_serf *lone, const char *line)
{
    uint32_t times = 0;
    size_t size = strlen(line);
    for (const char *at = buffer_text(&lone->host->events); *at; at = strchr(at, '\n') + 1)
        times += strncmp(at, line, size) == 0 && at[size] == '\n';
    return times;
}
