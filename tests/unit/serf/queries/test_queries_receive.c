/* Tests how a member handles incoming queries (Serf specification, 5.2 to 5.5). */
#include "unit_test.h"

#include "query_output.h"
#include "serf_node.h"

enum { ORIGINATOR = 99 };

/* Returns a query from 10.0.0.99, which is not a member. */
static struct query_message sample_query(void)
{
    static const uint8_t address[4] = {10, 0, 0, ORIGINATOR};
    return (struct query_message){.ltime = 5,
                                  .id = 77,
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .source_node = span_text("asker"),
                                  .timeout_ns = (int64_t)SECONDS(1),
                                  .name = span_text("q")};
}

static void receive_query(struct serf_node *node, const struct query_message *query)
{
    serf_node_receive(node, SERF_QUERY, &query_structure, query);
}

TEST(query_is_acked_only_if_it_requests_an_ack)
{
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 0);
    query.id = 78;
    query.flags = QUERY_FLAG_ACK;
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 1);
    const struct sent_serf_message *ack = serf_node_last_sent(node, SERF_QUERY_RESPONSE);
    assert_int_equal(ack->to, ORIGINATOR);
    assert_int_equal(ack->flags, QUERY_FLAG_ACK);
    assert_int_equal(ack->ltime, 5);
    assert_int_equal(ack->id, 78);
    assert_string_equal(ack->name, "m1");
    serf_node_free(node);
}

TEST(response_is_sent_to_the_originator)
{
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    node->host->answer = "pong";
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 1);
    const struct sent_serf_message *answer = serf_node_last_sent(node, SERF_QUERY_RESPONSE);
    assert_int_equal(answer->to, ORIGINATOR);
    assert_int_equal(answer->flags, 0);
    assert_int_equal(answer->ltime, 5);
    assert_int_equal(answer->id, 77);
    serf_node_free(node);
}

TEST(query_is_delivered_and_rebroadcast_once)
{
    static const char line[] = "query q  from asker";
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    receive_query(node, &query);
    serf_node_run(node, SECONDS(2));
    assert_true(serf_node_count_sent(node, SERF_QUERY, "q") > 0);
    node->sent_count = 0;
    receive_query(node, &query);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(node->sent_count, 0);
    assert_int_equal(serf_node_count_events(node, line), 1);
    query.id = 78;
    receive_query(node, &query);
    assert_int_equal(serf_node_count_events(node, line), 2);
    query.ltime = 6;
    query.flags = QUERY_FLAG_NO_BROADCAST;
    serf_node_run(node, SECONDS(2));
    node->sent_count = 0;
    receive_query(node, &query);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(serf_node_count_events(node, line), 3);
    assert_int_equal(node->sent_count, 0);
    serf_node_free(node);
}

TEST(retry_is_answered_again_but_a_duplicate_is_not)
{
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    query.flags = QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST;
    node->host->answer = "pong";
    receive_query(node, &query);
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 2); /* one ack and one response */
    query.flags |= QUERY_FLAG_RETRY;
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 4);
    assert_int_equal(node->sent[2].flags, QUERY_FLAG_ACK);
    assert_int_equal(node->sent[3].flags, 0);
    assert_int_equal(node->sent[3].to, ORIGINATOR);
    assert_int_equal(serf_node_count_events(node, "query q  from asker"), 1);
    query.flags = QUERY_FLAG_RETRY | QUERY_FLAG_NO_BROADCAST;
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 5); /* This retry requests no ack. */
    serf_node_run(node, SECONDS(2));
    receive_query(node, &query); /* The query has expired. */
    assert_int_equal(node->sent_count, 5);
    serf_node_free(node);
}

TEST(relay_factor_sets_the_number_of_relays)
{
    for (uint8_t factor = 0; factor <= 4; factor++) {
        struct serf_node *node = serf_node_with_peers(4);
        struct query_message query = sample_query();
        bool seen[5] = {false};
        query.flags = QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST;
        query.relay_factor = factor;
        /* A leaving member is not used as a relay. */
        serf_node_receive_leave(node, "m4", 1, false);
        serf_node_run(node, SECONDS(1));
        node->sent_count = 0;
        receive_query(node, &query);
        assert_int_equal(serf_node_count_sent(node, SERF_QUERY_RESPONSE, "m1"), 1);
        /* No relay is used if the factor exceeds the number of peers. */
        uint32_t relays = factor == 4 ? 0 : factor == 3 ? 2 : factor;
        assert_int_equal(serf_node_count_sent(node, SERF_RELAY, NULL), relays);
        for (uint32_t i = 0; i < node->sent_count; i++) {
            if (node->sent[i].type != SERF_RELAY)
                continue;
            assert_in_range(node->sent[i].to, 2, 3);
            assert_false(seen[node->sent[i].to]);
            seen[node->sent[i].to] = true;
        }
        serf_node_free(node);
    }
}

/* Members older than protocol version 5 do not understand relay messages. */
TEST(members_with_an_old_protocol_are_not_used_as_relays)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 4, 2, 2, 5, 5};
    static const uint8_t address[4] = {10, 0, 0, 3};
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    struct alive_message alive = {.incarnation = 2,
                                  .node = span_text("m3"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    message_write(&bytes, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver(node->network, node->host, buffer_span(&bytes));
    buffer_fini(&bytes);
    query.flags = QUERY_FLAG_ACK;
    query.relay_factor = 3;
    receive_query(node, &query);
    assert_int_equal(serf_node_count_sent(node, SERF_RELAY, NULL), 2);
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_not_equal(node->sent[i].to, 3);
    serf_node_free(node);
}

TEST(query_can_be_answered_until_its_deadline)
{
    struct serf_node *node = serf_node_with_peers(2);
    struct query_message query = sample_query();
    struct buffer error;
    buffer_init(&error, 256);
    for (uint32_t i = 1; i <= 2; i++) {
        query.id = i;
        receive_query(node, &query);
        serf_node_run(node, SECONDS(1) - (i == 1 ? NANOSECONDS_PER_MS : 0));
        assert_int_equal(serf_respond(node->serf, node->network->now, i, span_text("late"), &error),
                         i == 1);
    }
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(status_is_sent_only_on_request_and_only_without_a_response)
{
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    struct buffer error;
    buffer_init(&error, 256);
    receive_query(node, &query);
    serf_report_status(node->serf, node->network->now, 1, 3, span_text("full"));
    host_drain(node->network, node->host);
    assert_int_equal(node->sent_count, 0);
    query.id = 78;
    query.flags = QUERY_FLAG_STATUS;
    receive_query(node, &query);
    serf_report_status(node->serf, node->network->now, 2, 3, span_text("full"));
    host_drain(node->network, node->host);
    assert_int_equal(node->sent_count, 1);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->to, ORIGINATOR);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->flags, 0x308);
    query.flags |= QUERY_FLAG_RETRY;
    receive_query(node, &query);
    assert_int_equal(node->sent_count, 2);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->flags, 0x308);
    assert_true(serf_respond(node->serf, node->network->now, 2, span_text("late"), &error));
    serf_report_status(node->serf, node->network->now, 2, 4, SPAN_EMPTY);
    host_drain(node->network, node->host);
    assert_int_equal(node->sent_count, 3);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->flags, 0);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(a_query_is_declined_only_if_its_sender_allows_it_and_then_gets_no_response)
{
    struct serf_node *node = serf_node_with_peers(4);
    struct query_message query = sample_query();
    query.flags = QUERY_FLAG_STATUS;
    receive_query(node, &query);
    serf_decline(node->serf, node->network->now, 1);
    host_drain(node->network, node->host);
    assert_int_equal(node->sent_count, 0);
    query.id = 78;
    query.flags |= QUERY_FLAG_DECLINE;
    receive_query(node, &query);
    serf_decline(node->serf, node->network->now, 2);
    assert_false(serf_respond(node->serf, node->network->now, 2, span_text("late"), IGNORED_ERROR));
    host_drain(node->network, node->host);
    assert_int_equal(node->sent_count, 1);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->flags, 0x18);
    serf_node_free(node);
}

/* The output must also fit when the response is relayed. */
TEST(status_carries_the_tail_of_long_output)
{
    static uint8_t output[4000];
    memset(output, 'x', sizeof output);
    memcpy(output + sizeof output - 3, "end", 3);
    for (uint8_t factor = 0; factor <= 2; factor += 2) {
        struct serf_config config = serf_node_config();
        config.query_response_size_limit = 300;
        struct serf_node *node = serf_node_new(&config);
        struct query_message query = sample_query();
        serf_node_add_peers(node, 4);
        query.flags = QUERY_FLAG_STATUS | QUERY_FLAG_NO_BROADCAST;
        query.relay_factor = factor;
        receive_query(node, &query);
        serf_report_status(node->serf, node->network->now, 1, 1, span_make(output, sizeof output));
        host_drain(node->network, node->host);
        const struct sent_serf_message *sent = serf_node_last_sent(node, SERF_QUERY_RESPONSE);
        assert_in_range(sent->payload_size - strlen(QUERY_OUTPUT_MARKER), 100, 240);
        assert_memory_equal(sent->payload, QUERY_OUTPUT_MARKER, strlen(QUERY_OUTPUT_MARKER));
        assert_memory_equal(sent->payload + sent->payload_size - 4, "xend", 4);
        assert_int_equal(serf_node_count_sent(node, SERF_RELAY, NULL), factor);
        query.id++;
        receive_query(node, &query);
        output[sizeof output - 20] = '\n';
        serf_report_status(node->serf, node->network->now, 2, 1, span_make(output, sizeof output));
        host_drain(node->network, node->host);
        assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->payload_size,
                         strlen(QUERY_OUTPUT_MARKER) + 19);
        output[sizeof output - 20] = 'x';
        serf_node_free(node);
    }
}

TEST(query_timeout_is_capped_at_one_hour)
{
    static const struct {
        int64_t timeout;
        uint64_t open;
    } rows[] = {{-5, 0}, {0, 0}, {5, 5}, {INT64_MAX, SECONDS(3600)}};
    struct serf_node *node = serf_node_with_peers(2);
    struct query_message query = sample_query();
    for (uint32_t i = 0; i < 4; i++) {
        query.id = i;
        query.timeout_ns = rows[i].timeout;
        receive_query(node, &query);
        assert_true(serf_query_deadline(node->serf, i + 1) == node->network->now + rows[i].open);
    }
    serf_node_free(node);
}

/* Relaying other types would let any sender emit arbitrary messages from this member's address. */
TEST(only_query_responses_are_relayed)
{
    static const uint8_t address[4] = {10, 0, 0, 8};
    struct serf_node *node = serf_node_with_peers(2);
    struct relay_address destination = {.address = span_make(address, 4), .port = 7946};
    struct query_response_message response = {.ltime = 5, .id = 6, .from = span_text("m2")};
    struct leave_intent leave = {.ltime = 5, .node = span_text("m2")};
    for (int i = 0; i < 3; i++) {
        struct buffer bytes, encoded;
        buffer_init(&bytes, 1024);
        buffer_init(&encoded, 256);
        destination.port = i == 2 ? 0 : 7946;
        msgpack_write_structure(&encoded, &relay_address_structure, MSGPACK_GOSSIP, &destination);
        struct relay_header header = {.destination = buffer_span(&encoded),
                                      .destination_name = span_text("m8")};
        buffer_append_u8(&bytes, MESSAGE_USER);
        serf_message_write(&bytes, SERF_RELAY, &relay_header_structure, &header);
        if (i == 1)
            serf_message_write(&bytes, SERF_LEAVE, &leave_intent_structure, &leave);
        else
            serf_message_write(&bytes, SERF_QUERY_RESPONSE, &query_response_structure, &response);
        host_deliver(node->network, node->host, buffer_span(&bytes));
        buffer_fini(&encoded);
        buffer_fini(&bytes);
        assert_int_equal(node->sent_count, 1); /* Only the first message is relayed. */
    }
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->to, 8);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY_RESPONSE)->id, 6);
    serf_node_free(node);
}
