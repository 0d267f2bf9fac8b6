/* Tests name conflict resolution: when two members have the same name, the others vote, and the one
 * in the minority shuts down (Serf specification, 3.7 and 5.6). */
#include "unit_test.h"

#include "serf_node.h"
#include "swim_internal.h"

#include <stdio.h>

enum { ELSEWHERE = 101 };

static void deliver(struct serf_node *node, enum message_type type,
                    const struct msgpack_structure *structure, const void *message)
{
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    message_write(&bytes, type, structure, message);
    host_deliver(node->network, node->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

static void receive_self_at_another_address(struct serf_node *node)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    static const uint8_t address[4] = {10, 0, 0, ELSEWHERE};
    struct alive_message alive = {.incarnation = 1,
                                  .node = span_text("m1"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    deliver(node, MESSAGE_ALIVE, &alive_structure, &alive);
    serf_node_run(node, SECONDS(1) / 10);
}

/* Makes another node ack the identity probe for the name m1. */
static void detect_duplicate_name(struct serf_node *node)
{
    receive_self_at_another_address(node);
    struct ack_message ack = {.sequence = node->serf->swim->address_conflict.local.probe.sequence};
    deliver(node, MESSAGE_ACK, &ack_structure, &ack);
    serf_node_run(node, SECONDS(1) / 10);
}

/* Waits for the vote to end, and makes the other node ack the second identity probe. */
static void duplicate_acks_again(struct serf_node *node)
{
    serf_node_run(node, SECONDS(4));
    struct ack_message ack = {.sequence = node->serf->swim->address_conflict.local.probe.sequence};
    deliver(node, MESSAGE_ACK, &ack_structure, &ack);
    serf_node_run(node, SECONDS(1) / 10);
}

static void receive_vote_bytes(struct serf_node *node, uint32_t member, struct span payload)
{
    const struct sent_serf_message *query = serf_node_last_sent(node, SERF_QUERY);
    char name[16];
    assert_string_equal(query->name, "_serf_conflict");
    snprintf(name, sizeof name, "m%u", member);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(name), .payload = payload};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

/* Delivers a vote that lists m1 at 10.0.0.`last_byte`. With 0, the voter does not know the name. */
static void receive_vote(struct serf_node *node, uint32_t member, uint8_t last_byte)
{
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct buffer payload;
    struct conflict_response listed = {
        .name = span_text("m1"), .address = span_make(address, 4), .port = 7946};
    buffer_init(&payload, 1024);
    if (last_byte > 0) {
        serf_message_write(&payload, SERF_CONFLICT_RESPONSE, &conflict_response_structure, &listed);
    } else {
        buffer_append_u8(&payload, SERF_CONFLICT_RESPONSE);
        msgpack_write_nil(&payload);
    }
    receive_vote_bytes(node, member, buffer_span(&payload));
    buffer_fini(&payload);
}

/* On a tie, the member with the lower address stays. */
TEST(member_in_the_minority_shuts_down)
{
    static const struct {
        uint8_t here, elsewhere, unknown;
        bool stops;
    } rows[] = {{0, 0, 0, false}, {1, 0, 0, false}, {0, 1, 0, true},  {1, 1, 0, false},
                {2, 1, 0, false}, {2, 2, 0, false}, {3, 2, 0, false}, {1, 0, 1, false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = serf_node_new(NULL);
        uint32_t member = 2;
        serf_node_add_peers(node, 7);
        detect_duplicate_name(node);
        for (uint8_t k = 0; k < rows[i].here; k++)
            receive_vote(node, member++, 1);
        for (uint8_t k = 0; k < rows[i].elsewhere; k++)
            receive_vote(node, member++, ELSEWHERE);
        for (uint8_t k = 0; k < rows[i].unknown; k++)
            receive_vote(node, member++, 0);
        serf_node_run(node, SECONDS(2));
        assert_false(node->host->stopped); /* The vote is still open. */
        duplicate_acks_again(node);
        assert_int_equal(node->host->stopped, rows[i].stops);
        assert_int_equal(host_logged(node->host, "]: another agent has the name m1; start one of "
                                                 "the two with another node_name"),
                         rows[i].stops);
        serf_node_free(node);
    }
}

TEST(malformed_response_is_not_counted_as_a_vote)
{
    static const uint8_t wrong_type[] = {SERF_KEY_RESPONSE, 0xc0};
    static const uint8_t broken[] = {SERF_CONFLICT_RESPONSE, 0x81};
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 7);
    detect_duplicate_name(node);
    receive_vote(node, 2, 1);
    receive_vote_bytes(node, 3, SPAN_EMPTY);
    receive_vote_bytes(node, 4, span_make(wrong_type, sizeof wrong_type));
    receive_vote_bytes(node, 5, span_make(broken, sizeof broken));
    serf_node_run(node, SECONDS(4));
    assert_true(host_logged(node->host, "majority in name conflict resolution [1 / 1]"));
    assert_false(host_logged(node->host, "Failed to start"));
    assert_false(node->host->stopped);
    serf_node_free(node);
}

TEST(winner_can_lose_a_later_vote)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    detect_duplicate_name(node);
    receive_vote(node, 2, 1);
    serf_node_run(node, SECONDS(40));
    node->sent_count = 0;
    detect_duplicate_name(node);
    receive_vote(node, 2, ELSEWHERE);
    serf_node_run(node, SECONDS(2));
    duplicate_acks_again(node);
    assert_true(node->host->stopped);
    assert_int_equal(node->host->stop_reason, STOP_NAME_CONFLICT);
    serf_node_free(node);
}

/* Either the loser shuts down, or a later push/pull reveals the conflict again. */
TEST(winner_stops_probing_the_duplicate)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    detect_duplicate_name(node);
    receive_vote(node, 2, 1);
    serf_node_run(node, SECONDS(4));
    assert_true(host_logged(node->host, "majority in name conflict resolution [1 / 1]"));
    assert_false(timer_armed(&node->serf->swim->address_conflict.local.probe.timer));
    serf_node_free(node);
}

/* The other node may have lost its own vote and shut down. */
TEST(loser_stays_if_the_duplicate_no_longer_responds)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    detect_duplicate_name(node);
    receive_vote(node, 2, ELSEWHERE);
    serf_node_run(node, SECONDS(30));
    assert_false(node->host->stopped);
    serf_node_free(node);
}

TEST(no_vote_is_held_if_resolution_is_disabled)
{
    struct serf_config config = serf_node_config();
    config.resolve_name_conflicts = false;
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 4);
    detect_duplicate_name(node);
    serf_node_run(node, SECONDS(5));
    assert_int_equal(serf_node_count_sent(node, SERF_QUERY, NULL), 0);
    assert_false(node->host->stopped);
    serf_node_free(node);
}

/* --- voting --- */

/* Delivers a conflict query about `name` from 10.0.0.`last_byte`. */
static void receive_conflict_query(struct serf_node *node, const char *originator,
                                   uint8_t last_byte, const char *name)
{
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct query_message query = {.ltime = node->serf->clocks.query,
                                  .id = 7,
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .source_node = span_text(originator),
                                  .flags = QUERY_FLAG_NO_BROADCAST,
                                  .timeout_ns = (int64_t)SECONDS(5),
                                  .name = span_text("_serf_conflict"),
                                  .payload = span_text(name)};
    serf_node_receive(node, SERF_QUERY, &query_structure, &query);
}

static struct conflict_response last_vote(const struct serf_node *node)
{
    const struct sent_serf_message *sent = serf_node_last_sent(node, SERF_QUERY_RESPONSE);
    struct span payload = span_make(sent->payload, sent->payload_size);
    struct conflict_response response = {};
    assert_int_equal(payload.data[0], SERF_CONFLICT_RESPONSE);
    assert_true(message_read(span_from(payload, 1), &conflict_response_structure, &response));
    return response;
}

TEST(vote_contains_the_listed_address_of_the_name)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    receive_conflict_query(node, "m9", 9, "m1"); /* A member does not vote on its own name. */
    assert_int_equal(node->sent_count, 0);
    receive_conflict_query(node, "m9", 9, "m2");
    struct conflict_response listed = last_vote(node);
    assert_true(span_equal_text(listed.name, "m2"));
    assert_memory_equal(listed.address.data, "\x0a\x00\x00\x02", 4);
    assert_int_equal(listed.port, 7946);
    assert_int_equal(listed.status, STATUS_ALIVE);
    assert_int_equal(listed.protocol_min, 1);
    assert_int_equal(listed.protocol_max, 5);
    assert_int_equal(listed.protocol_current, 2);
    assert_int_equal(listed.delegate_min, 2);
    assert_int_equal(listed.delegate_max, 5);
    assert_int_equal(listed.delegate_current, 5);
    receive_conflict_query(node, "m9", 9, "nobody");
    assert_int_equal(last_vote(node).name.size, 0);
    serf_node_free(node);
}

TEST(vote_contains_the_tags_and_versions_of_the_member)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 4}, address[4] = {10, 0, 0, 8};
    static const char tags[] = "\x82\xa4role\xa3web\xa2"
                               "dc\xa4"
                               "east";
    struct serf_node *node = serf_node_new(NULL);
    struct buffer meta;
    buffer_init(&meta, 64);
    buffer_append_u8(&meta, 0xff);
    buffer_append_text(&meta, tags);
    struct alive_message alive = {.incarnation = 1,
                                  .node = span_text("m8"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .meta = buffer_span(&meta),
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    deliver(node, MESSAGE_ALIVE, &alive_structure, &alive);
    receive_conflict_query(node, "m9", 9, "m8");
    assert_true(span_equal_text(last_vote(node).tags, tags));
    assert_int_equal(last_vote(node).delegate_max, 5);
    assert_int_equal(last_vote(node).delegate_current, 4);
    buffer_fini(&meta);
    serf_node_free(node);
}

/* The originator has the disputed name itself, so the voter probes the address that it lists before
 * it votes. */
TEST(originator_at_a_new_address_gets_the_vote_if_the_old_address_is_unresponsive)
{
    for (int answers = 0; answers < 2; answers++) {
        struct serf_node *node = serf_node_new(NULL);
        uint32_t position = 0;
        serf_node_add_peers(node, 4);
        receive_conflict_query(node, "m2", 102, "m2");
        assert_int_equal(node->sent_count, 0);
        uint64_t begin = node->network->now;
        serf_node_run(node, SECONDS(1) / 10);
        const struct pending_vote *vote =
            number_map_next(&node->serf->name_conflict.probes, &position);
        struct ack_message ack = {.sequence = vote->probe};
        if (answers)
            deliver(node, MESSAGE_ACK, &ack_structure, &ack);
        serf_node_run(node, SECONDS(2));
        assert_int_equal(last_vote(node).address.data[3], answers ? 2 : 102);
        /* The originator waits for 2 s. */
        assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->at,
                         begin + SECONDS(1) / (answers ? 10 : 1));
        assert_int_equal(host_logged(node->host, "no member answers to the name m2"), !answers);
        serf_node_free(node);
    }
}

TEST(only_one_vote_runs_at_a_time)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    name_conflict_detected(node->serf);
    name_conflict_detected(node->serf);
    host_drain(node->network, node->host);
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.query_time, 2);
    serf_node_run(node, SECONDS(10));
    name_conflict_detected(node->serf);
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.query_time, 3);
    serf_node_free(node);
}
