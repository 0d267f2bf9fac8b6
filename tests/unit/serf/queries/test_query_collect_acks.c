/* Queries of a member's own: how long they wait, who is asked again, and which answers count (Serf
 * specification, 5.1 and 5.4). */
#include "unit_test.h"

#include "serf_node.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

static struct serf_node *among(uint32_t last)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, last);
    return node;
}

static void ask(struct serf_node *node, const struct serf_query_parameters *parameters)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(serf_query(node->serf, node->network->now, parameters, &error) > 0);
    buffer_fini(&error);
    host_drain(node->network, node->host);
}

static void answers(struct serf_node *node, const char *from, uint32_t id, bool is_ack)
{
    struct query_response_message response = {
        .ltime = 1, .id = id, .from = span_text(from), .flags = is_ack};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

TEST(the_time_for_answers_grows_with_the_cluster)
{
    static const struct {
        uint32_t members;
        uint64_t ms;
    } rows[] = {{1, 3200}, {9, 3200}, {10, 6400}, {99, 6400}, {100, 9600}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = among(rows[i].members);
        assert_true(serf_query_timeout(node->serf) == MS(rows[i].ms));
        serf_node_free(node);
    }
}

TEST(a_member_counts_once_and_only_for_the_query_that_it_answers)
{
    struct serf_node *node = among(3);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    ask(node, &parameters);
    serf_node_run(node, MS(100));
    uint32_t id = serf_node_last_sent(node, SERF_QUERY)->id;
    buffer_reset(&node->host->answers);
    answers(node, "m2", id + 1, true);
    answers(node, "m2", id + 1, false);
    assert_string_equal(buffer_text(&node->host->answers), "");
    for (int i = 0; i < 3; i++) {
        answers(node, "m2", id, true);
        answers(node, "m2", id, false);
    }
    answers(node, "m3", id, false);
    assert_string_equal(buffer_text(&node->host->answers),
                        "ack 1 m2\nanswer 1 m2 \nanswer 1 m3 \n");
    serf_node_run(node, SECONDS(4));
    buffer_reset(&node->host->answers);
    answers(node, "m3", id, true); /* too late */
    assert_string_equal(buffer_text(&node->host->answers), "");
    serf_node_free(node);
}

TEST(an_ack_that_nobody_wanted_is_not_told)
{
    struct serf_node *node = among(3);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    ask(node, &parameters);
    serf_node_run(node, MS(100));
    answers(node, "m2", serf_node_last_sent(node, SERF_QUERY)->id, true);
    assert_string_equal(buffer_text(&node->host->answers), "");
    serf_node_free(node);
}

static bool is_reminder(const struct sent_serf_message *sent)
{
    return sent->type == SERF_QUERY && (sent->flags & QUERY_FLAG_REMINDER);
}

TEST(who_has_not_acknowledged_is_asked_three_times_more)
{
    struct serf_node *node = among(5);
    struct serf_query_parameters parameters = {.name = span_text("q"), .acknowledge = true};
    uint64_t began = node->network->now;
    uint32_t times[6] = {0};
    ask(node, &parameters);
    serf_node_run(node, MS(100));
    uint32_t id = serf_node_last_sent(node, SERF_QUERY)->id;
    answers(node, "m2", id, true);
    answers(node, "m3", id, true);
    serf_node_run(node, MS(1400)); /* one of them */
    answers(node, "m5", id, true);
    serf_node_run(node, SECONDS(3));
    for (uint32_t i = 0; i < node->sent_count; i++) {
        const struct sent_serf_message *sent = &node->sent[i];
        if (!is_reminder(sent))
            continue;
        assert_int_equal(sent->flags,
                         QUERY_FLAG_REMINDER | QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST);
        times[sent->to]++;
        assert_true(sent->at == began + MS(800) * times[sent->to]);
    }
    assert_int_equal(times[1] + times[2] + times[3], 0);
    assert_int_equal(times[4], 3);
    assert_int_equal(times[5], 1);
    serf_node_free(node);
}

/* Of a query with filters it is not known who should answer. */
TEST(nobody_is_reminded_of_a_query_that_is_not_for_all)
{
    struct span peer = span_text("m2");
    struct serf_query_parameters rows[] = {
        {.name = span_text("q"), .acknowledge = true, .nodes = &peer, .node_count = 1},
        {.name = span_text("q")}};
    for (int i = 0; i < 2; i++) {
        struct serf_node *node = among(5);
        ask(node, &rows[i]);
        serf_node_run(node, SECONDS(4));
        assert_true(serf_node_count_sent(node, SERF_QUERY, "q") > 0);
        for (uint32_t k = 0; k < node->sent_count; k++)
            assert_false(is_reminder(&node->sent[k]));
        serf_node_free(node);
    }
}
