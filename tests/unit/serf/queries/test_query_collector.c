/* Tests a member's own queries: the timeout, retries, which responses count, and filters (Serf
 * specification, 5.1 and 5.4). */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

static uint32_t start_query(struct serf_node *node, const struct serf_query_parameters *parameters)
{
    struct buffer error;
    buffer_init(&error, 256);
    uint32_t query = serf_query(node->serf, node->network->now, parameters, &error);
    assert_true(query > 0);
    host_drain(node->network, node->host);
    buffer_fini(&error);
    return query;
}

static void receive_response(struct serf_node *node, const char *from, uint32_t flags,
                             uint32_t other_id)
{
    const struct sent_serf_message *query = serf_node_last_sent(node, SERF_QUERY);
    struct query_response_message response = {
        .ltime = query->ltime, .id = query->id + other_id, .flags = flags, .from = span_text(from)};
    serf_node_receive(node, SERF_QUERY_RESPONSE, &query_response_structure, &response);
}

static void assert_answers(struct serf_node *node, const char *expected)
{
    assert_string_equal(buffer_text(&node->host->answers), expected);
}

/* --- timeout --- */

TEST(query_timeout_grows_with_each_power_of_ten_members)
{
    static const struct {
        uint32_t members;
        uint64_t timeout;
    } rows[] = {{2, 3200}, {9, 3200}, {10, 6400}, {99, 6400}, {100, 9600}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = serf_node_new(NULL);
        serf_node_add_peers(node, rows[i].members);
        start_query(node, &(struct serf_query_parameters){.name = span_text("q")});
        serf_node_run(node, rows[i].timeout * NANOSECONDS_PER_MS - 1);
        assert_answers(node, "");
        serf_node_run(node, 2);
        assert_answers(node, "done 1\n");
        serf_node_free(node);
    }
}

/* --- retries --- */

/* Stores the times of the retries sent to m2 in `at`, and returns their number. */
static uint32_t retry_times(const struct serf_node *node, uint64_t *at, uint32_t maximum)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].type == SERF_QUERY && (node->sent[i].flags & QUERY_FLAG_RETRY) &&
            node->sent[i].to == 2 && count < maximum)
            at[count++] = node->sent[i].at;
    return count;
}

TEST(three_retries_are_spaced_by_a_quarter_of_the_timeout)
{
    static const uint64_t timeouts[] = {0, SECONDS(60), SECONDS(2)};
    /* A quarter of the timeout, capped by the default timeout. */
    static const uint64_t waits[] = {800, 800, 500};
    for (int i = 0; i < 3; i++) {
        struct serf_node *node = serf_node_new(NULL);
        uint64_t at[8];
        serf_node_add_peers(node, 3);
        uint64_t begin = node->network->now;
        start_query(node, &(struct serf_query_parameters){
                              .name = span_text("q"), .acknowledge = true, .timeout = timeouts[i]});
        serf_node_run(node, SECONDS(70));
        assert_int_equal(retry_times(node, at, 8), 3);
        for (uint64_t k = 0; k < 3; k++)
            assert_int_equal(at[k], begin + (k + 1) * waits[i] * NANOSECONDS_PER_MS);
        serf_node_free(node);
    }
}

TEST(query_with_filters_or_without_acks_is_not_retried)
{
    struct span peer = span_text("m3");
    struct tag tag = {span_text("role"), span_text("web")};
    const struct serf_query_parameters parameters[] = {
        {.name = span_text("q")},
        {.name = span_text("q"), .acknowledge = true, .nodes = &peer, .node_count = 1},
        {.name = span_text("q"), .acknowledge = true, .tags = &tag, .tag_count = 1},
        {.name = span_text("q"),
         .acknowledge = true,
         .nodes = &peer,
         .node_count = 1,
         .tags = &tag,
         .tag_count = 1},
    };
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++) {
        struct serf_node *node = serf_node_new(NULL);
        uint64_t at[8];
        serf_node_add_peers(node, 3);
        start_query(node, &parameters[i]);
        serf_node_run(node, SECONDS(10));
        assert_int_equal(retry_times(node, at, 8), 0);
        serf_node_free(node);
    }
}

/* --- responses --- */

/* Without retries, which are sent directly, such a query would never reach those peers. */
TEST(query_too_large_for_gossip_requires_acks_if_some_peers_depend_on_gossip)
{
    static const uint8_t payload[2500];
    struct serf_config config = serf_node_config();
    config.query_size_limit = 4096;
    struct serf_node *node = serf_node_new(&config);
    struct serf_query_parameters query = {.name = span_text("q"),
                                          .payload = span_make(payload, sizeof payload)};
    struct buffer error;
    buffer_init(&error, 256);
    serf_node_add_peers(node, 2);
    assert_int_equal(serf_query(node->serf, node->network->now, &query, &error), 0);
    assert_non_null(strstr(buffer_text(&error), "query not sent: it has 26"));
    query.acknowledge = true;
    start_query(node, &query);
    serf_node_run(node, SECONDS(3));
    assert_true(serf_node_count_sent(node, SERF_QUERY, "q") > 0);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(requested_status_is_delivered_once_and_may_precede_a_response)
{
    for (int wanted = 0; wanted < 2; wanted++) {
        struct serf_node *node = serf_node_new(NULL);
        serf_node_add_peers(node, 3);
        start_query(node,
                    &(struct serf_query_parameters){.name = span_text("q"), .statuses = wanted});
        serf_node_run(node, SECONDS(1) / 10);
        assert_int_equal(serf_node_last_sent(node, SERF_QUERY)->flags,
                         wanted ? QUERY_FLAG_STATUS : 0);
        receive_response(node, "m2", 0x308, 0);
        receive_response(node, "m2", 0x308, 0); /* a relayed duplicate */
        receive_response(node, "m2", 0, 0);
        receive_response(node, "m3", 0, 0);
        receive_response(node, "m3", 0x308, 0); /* after the response, so ignored */
        assert_answers(node, wanted ? "status 1 m2 3\nanswer 1 m2 \nanswer 1 m3 \n"
                                    : "answer 1 m2 \nanswer 1 m3 \n");
        serf_node_free(node);
    }
}

TEST(only_the_first_ack_and_response_of_each_member_count)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    start_query(node, &(struct serf_query_parameters){.name = span_text("q"), .acknowledge = true});
    serf_node_run(node, SECONDS(1) / 10);
    buffer_reset(&node->host->answers); /* drops the node's own ack */
    for (int times = 0; times < 2; times++) {
        receive_response(node, "m2", QUERY_FLAG_ACK, 0);
        receive_response(node, "m2", 0, 0);
    }
    receive_response(node, "m3", 0, 1); /* for another query with the same Lamport time */
    receive_response(node, "m3", 0, 0);
    assert_answers(node, "ack 1 m2\nanswer 1 m2 \nanswer 1 m3 \n");
    const struct serf_metrics *metrics = &node->serf->metrics;
    assert_int_equal(metrics->query_acks, 2);
    assert_int_equal(metrics->query_responses, 2);
    assert_int_equal(metrics->query_duplicate_acks, 1);
    assert_int_equal(metrics->query_duplicate_responses, 1);
    serf_node_free(node);
}

TEST(late_response_is_ignored_and_response_to_an_unknown_query_is_logged)
{
    static const char warning[] = "serf: reply for non-running query";
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    start_query(node, &(struct serf_query_parameters){.name = span_text("q")});
    serf_node_run(node, SECONDS(10));
    receive_response(node, "m2", 0, 0);
    assert_false(host_logged(node->host, warning));
    receive_response(node, "m2", 0, 1);
    assert_true(host_logged(node->host, warning));
    assert_answers(node, "done 1\n");
    serf_node_free(node);
}

TEST(canceling_an_unknown_query_has_no_effect)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    uint32_t query = start_query(node, &(struct serf_query_parameters){.name = span_text("q")});
    serf_query_cancel(node->serf, query + 1);
    serf_node_run(node, SECONDS(4));
    assert_answers(node, "done 1\n");
    serf_query_cancel(node->serf, query);
    serf_node_free(node);
}

/* --- filters --- */

static bool is_equal(struct span expression, struct span text, struct buffer *error)
{
    (void)error;
    return span_equal(expression, text);
}

TEST(node_and_tag_filters_must_both_match)
{
    struct serf_config config = serf_node_config();
    config.expression_matches = is_equal;
    struct span own = span_text("m1"), other = span_text("m2");
    struct tag none = {span_text("role"), SPAN_EMPTY}, web = {span_text("role"), span_text("web")};
    for (int i = 0; i < 4; i++) {
        struct serf_node *node = serf_node_new(&config);
        start_query(node, &(struct serf_query_parameters){.name = span_text("q"),
                                                          .nodes = i & 1 ? &other : &own,
                                                          .node_count = 1,
                                                          .tags = i & 2 ? &web : &none,
                                                          .tag_count = 1});
        assert_int_equal(serf_node_count_events(node, "query q  from m1"), i == 0);
        serf_node_free(node);
    }
}

TEST(queries_require_protocol_version_4)
{
    for (uint8_t version = 2; version <= 5; version++) {
        struct serf_config config = serf_node_config();
        struct serf_query_parameters parameters = {.name = span_text("q")};
        struct buffer error;
        buffer_init(&error, 256);
        config.protocol_version = version;
        struct serf_node *node = serf_node_new(&config);
        uint32_t query = serf_query(node->serf, node->network->now, &parameters, &error);
        assert_int_equal(query > 0, version >= 4);
        assert_string_equal(buffer_text(&error), version >= 4 ? "" : "Feature not supported");
        buffer_fini(&error);
        serf_node_free(node);
    }
}

TEST(response_is_limited_to_1024_bytes)
{
    static const uint8_t payload[1024];
    struct serf_node *node = serf_node_new(NULL);
    struct buffer message, error;
    buffer_init(&message, 2048);
    buffer_init(&error, 256);
    serf_node_add_peers(node, 3);
    start_query(node, &(struct serf_query_parameters){.name = span_text("q")});
    serf_node_run(node, SECONDS(1) / 100);
    struct query_response_message response = {.ltime = serf_node_last_sent(node, SERF_QUERY)->ltime,
                                              .id = serf_node_last_sent(node, SERF_QUERY)->id,
                                              .from = span_text("m1"),
                                              .payload = span_make(payload, 900)};
    serf_message_write(&message, SERF_QUERY_RESPONSE, &query_response_structure, &response);
    size_t longest = 900 + 1024 - message.size;
    assert_false(
        serf_respond(node->serf, node->network->now, 1, span_make(payload, longest + 1), &error));
    assert_non_null(strstr(buffer_text(&error), "response exceeds limit of 1024 bytes"));
    assert_true(
        serf_respond(node->serf, node->network->now, 1, span_make(payload, longest), &error));
    buffer_fini(&message);
    buffer_fini(&error);
    serf_node_free(node);
}
