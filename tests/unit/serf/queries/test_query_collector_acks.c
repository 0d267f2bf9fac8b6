/* Tests the acks and responses to a member's own queries: the timeout, deduplication and retries
 * (Serf specification, 5.1 and 5.4). */
#include "unit_test.h"

#include "serf_node.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

static void start_query(struct serf_node *node, const struct serf_query_parameters *parameters)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(serf_query(node->serf, node->network->now, parameters, &error) > 0);
    buffer_fini(&error);
    host_drain(node->network, node->host);
}

static void receive_response(struct serf_node *node, const char *from, uint32_t id, bool is_ack)
{
    struct query_response_message response = {
        .ltime = 1, .id = id, .from = span_text(from), .flags = is_ack};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

TEST(default_query_timeout_grows_with_the_cluster)
{
    static const struct {
        uint32_t members;
        uint64_t ms;
    } rows[] = {{1, 3200}, {9, 3200}, {10, 6400}, {99, 6400}, {100, 9600}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = serf_node_with_peers(rows[i].members);
        assert_true(serf_query_timeout(node->serf) == MS(rows[i].ms));
        serf_node_free(node);
    }
}

TEST(responses_are_deduplicated_and_matched_by_query_id)
{
    struct serf_node *node = serf_node_with_peers(3);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    start_query(node, &parameters);
    serf_node_run(node, MS(100));
    uint32_t id = serf_node_last_sent(node, SERF_QUERY)->id;
    buffer_reset(&node->host->answers);
    receive_response(node, "m2", id + 1, true);
    receive_response(node, "m2", id + 1, false);
    assert_string_equal(buffer_text(&node->host->answers), "");
    for (int i = 0; i < 3; i++) {
        receive_response(node, "m2", id, true);
        receive_response(node, "m2", id, false);
    }
    receive_response(node, "m3", id, false);
    assert_string_equal(buffer_text(&node->host->answers),
                        "ack 1 m2\nanswer 1 m2 \nanswer 1 m3 \n");
    serf_node_run(node, SECONDS(4));
    buffer_reset(&node->host->answers);
    receive_response(node, "m3", id, true); /* too late */
    assert_string_equal(buffer_text(&node->host->answers), "");
    serf_node_free(node);
}

TEST(unrequested_ack_is_not_delivered)
{
    struct serf_node *node = serf_node_with_peers(3);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    start_query(node, &parameters);
    serf_node_run(node, MS(100));
    receive_response(node, "m2", serf_node_last_sent(node, SERF_QUERY)->id, true);
    assert_string_equal(buffer_text(&node->host->answers), "");
    serf_node_free(node);
}

static bool is_retry(const struct sent_serf_message *sent)
{
    return sent->type == SERF_QUERY && (sent->flags & QUERY_FLAG_RETRY);
}

TEST(member_that_has_not_acked_gets_three_retries)
{
    struct serf_node *node = serf_node_with_peers(5);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    uint64_t began = node->network->now;
    uint32_t times[6] = {};
    start_query(node, &parameters);
    serf_node_run(node, MS(100));
    uint32_t id = serf_node_last_sent(node, SERF_QUERY)->id;
    receive_response(node, "m2", id, true);
    receive_response(node, "m3", id, true);
    serf_node_run(node, MS(1400)); /* The first retry is sent. */
    receive_response(node, "m5", id, true);
    serf_node_run(node, SECONDS(3));
    for (uint32_t i = 0; i < node->sent_count; i++) {
        const struct sent_serf_message *sent = &node->sent[i];
        if (!is_retry(sent))
            continue;
        assert_int_equal(sent->flags, QUERY_FLAG_RETRY | QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST);
        times[sent->to]++;
        assert_true(sent->at == began + MS(800) * times[sent->to]);
    }
    assert_int_equal(times[1] + times[2] + times[3], 0);
    assert_int_equal(times[4], 3);
    assert_int_equal(times[5], 1);
    serf_node_free(node);
}

/* With filters, the originator cannot know which members should respond. */
TEST(filtered_or_unacked_query_is_not_retried)
{
    struct span peer = span_text("m2");
    struct serf_query_parameters rows[] = {
        {.name = span_text("q"), .acknowledge = true, .nodes = &peer, .node_count = 1},
        {.name = span_text("q")}};
    for (int i = 0; i < 2; i++) {
        struct serf_node *node = serf_node_with_peers(5);
        start_query(node, &rows[i]);
        serf_node_run(node, SECONDS(4));
        assert_true(serf_node_count_sent(node, SERF_QUERY, "q") > 0);
        for (uint32_t k = 0; k < node->sent_count; k++)
            assert_false(is_retry(&node->sent[k]));
        serf_node_free(node);
    }
}
