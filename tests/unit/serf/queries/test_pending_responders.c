/* Tests query retries: which pending responders are sent the query again, and whose responses count
 * while members join. */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

static struct serf_node *node_with_query(uint32_t last)
{
    struct serf_query_parameters load = {.name = span_text("load"), .acknowledge = true};
    struct serf_node *node = serf_node_new(NULL);
    struct buffer error;
    buffer_init(&error, 256);
    serf_node_add_peers(node, last);
    node->host->answer = "low";
    assert_true(serf_query(node->serf, node->network->now, &load, &error) > 0);
    host_drain(node->network, node->host);
    serf_node_run(node, SECONDS(1) / 10);
    buffer_fini(&error);
    return node;
}

static void receive_response(struct serf_node *node, uint32_t member, bool is_ack)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    const struct sent_serf_message *query = serf_node_last_sent(node, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id, .from = span_text(name), .flags = is_ack};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

/* Stores the number of retries sent to each member in `times`, and returns the total. */
static uint32_t count_retries(const struct serf_node *node, uint32_t times[256])
{
    uint32_t count = 0;
    memset(times, 0, 256 * sizeof *times);
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].type == SERF_QUERY && (node->sent[i].flags & QUERY_FLAG_RETRY)) {
            times[node->sent[i].to]++;
            count++;
        }
    return count;
}

TEST(missing_responses_are_retried_if_most_members_responded)
{
    for (uint32_t answering = 4; answering <= 5; answering++) { /* 4 or 5 of 8, including m1 */
        struct serf_node *node = node_with_query(8);
        uint32_t times[256];
        for (uint32_t member = 2; member <= 8; member++)
            receive_response(node, member, true);
        for (uint32_t member = 2; member <= answering; member++)
            receive_response(node, member, false);
        serf_node_run(node, SECONDS(1));
        assert_int_equal(count_retries(node, times), answering == 5 ? 3 : 0);
        for (uint32_t member = 6; member <= 8; member++)
            assert_int_equal(times[member], answering == 5);
        serf_node_free(node);
    }
}

TEST(retry_goes_to_64_members_and_the_next_one_to_others)
{
    struct serf_node *node = node_with_query(180);
    uint32_t times[256], reached = 0;
    serf_node_run(node, SECONDS(3)); /* The query lasts 9.6 s and has three retries. */
    assert_int_equal(count_retries(node, times), 64);
    serf_node_run(node, SECONDS(5));
    assert_int_equal(count_retries(node, times), 3 * 64);
    for (uint32_t member = 2; member <= 180; member++)
        reached += times[member] > 0;
    assert_true(reached > 64);
    serf_node_free(node);
}

TEST(failed_and_left_members_get_no_retry)
{
    struct serf_node *node = node_with_query(4);
    uint32_t times[256];
    serf_node_receive_dead(node, 2, 1, 4); /* failed */
    serf_node_receive_dead(node, 3, 1, 3); /* left */
    serf_node_run(node, SECONDS(1));
    assert_int_equal(count_retries(node, times), 1);
    assert_int_equal(times[4], 1);
    serf_node_free(node);
}

TEST(query_stays_open_until_its_timeout_after_all_responded)
{
    struct serf_node *node = node_with_query(2);
    receive_response(node, 2, true);
    receive_response(node, 2, false);
    /* Only key queries complete early. */
    serf_keys(node->serf, node->network->now, KEY_LIST, SPAN_EMPTY, 0);
    serf_node_run(node, SECONDS(3));
    assert_null(strstr(buffer_text(&node->host->answers), "done"));
    serf_node_run(node, SECONDS(1));
    assert_non_null(strstr(buffer_text(&node->host->answers), "done 1\n"));
    serf_node_free(node);
}

TEST(members_that_join_during_a_query_may_respond)
{
    struct serf_node *node = node_with_query(2);
    for (uint32_t member = 3; member <= 19; member++)
        serf_node_receive_alive(node, member, 1);
    for (uint32_t member = 2; member <= 19; member++)
        receive_response(node, member, false);
    assert_non_null(strstr(buffer_text(&node->host->answers), "answer 1 m19 \n"));
    serf_node_free(node);
}
