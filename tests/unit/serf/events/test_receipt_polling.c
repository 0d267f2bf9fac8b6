/* Tests awaited user events, whose command completes when the event has been transmitted and
 * confirmed. tests/cluster/test_event_receipts.c covers the confirmation. */
#include "unit_test.h"

#include "serf_node.h"

static uint32_t await_event(struct serf_node *node, size_t size, uint64_t timeout)
{
    static const uint8_t payload[USER_EVENT_SIZE_MAX];
    uint32_t command = serf_user_event_awaited(node->serf, node->network->now, span_text("own"),
                                               span_make(payload, size), false, timeout);
    host_drain(node->network, node->host);
    return command;
}

static struct serf_node *node_with_bandwidth(uint32_t last, bool in_overlay, uint64_t bandwidth)
{
    struct serf_config config = serf_node_config();
    config.event_bandwidth = bandwidth;
    struct serf_node *node = serf_node_new(&config);
    node->peers_in_overlay = in_overlay;
    serf_node_add_peers(node, last);
    return node;
}

/* Queues more events than a low bandwidth lets through at once, so that a later one waits. */
static void send_burst(struct serf_node *node)
{
    static const uint8_t payload[400];
    struct buffer error;
    buffer_init(&error, 256);
    for (int i = 0; i < 13; i++)
        assert_true(serf_user_event(node->serf, node->network->now, span_text("many"),
                                    span_make(payload, sizeof payload), false, &error));
    buffer_fini(&error);
}

static void assert_done(const struct serf_node *node, uint32_t command, bool ok)
{
    assert_int_equal(node->host->done_command, command);
    assert_int_equal(node->host->done_ok, ok);
}

TEST(awaited_event_completes_with_the_round_that_sends_it)
{
    struct serf_node *node = node_with_bandwidth(20, true, 200000);
    send_burst(node);
    uint32_t command = await_event(node, 1, SECONDS(9));
    serf_node_run(node, SECONDS(1) / 50);
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "own"), 0);
    while (serf_node_count_sent(node, SERF_USER_EVENT, "own") == 0) {
        assert_int_equal(node->host->done_command, 0);
        serf_node_run(node, SECONDS(1) / 1000);
    }
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "own"), 3);
    assert_done(node, command, true);
    serf_node_free(node);
}

TEST(awaited_event_waits_for_gossip_if_some_peers_depend_on_it)
{
    struct serf_node *node = node_with_bandwidth(9, false, 10000000);
    uint32_t command = await_event(node, 1, SECONDS(60));
    while (node->host->done_command == 0)
        serf_node_run(node, SECONDS(1) / 100);
    assert_done(node, command, true);
    uint32_t sent = serf_node_count_sent(node, SERF_USER_EVENT, "own");
    assert_true(sent >= 4); /* retransmit_mult * log10(members) */
    serf_node_run(node, SECONDS(10));
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "own"), sent);
    serf_node_free(node);
}

TEST(awaited_event_completes_immediately_without_peers)
{
    struct serf_node *node = node_with_bandwidth(1, true, 10000000);
    assert_done(node, await_event(node, 1, SECONDS(9)), true);
    serf_node_free(node);
    node = node_with_bandwidth(2, true, 10000000);
    await_event(node, 1, SECONDS(9));
    assert_int_equal(node->host->done_command, 0);
    serf_node_free(node);
}

TEST(awaited_event_that_times_out_fails_but_is_still_sent)
{
    struct serf_node *node = node_with_bandwidth(20, true, 2000);
    send_burst(node);
    uint32_t command = await_event(node, 1, SECONDS(2));
    serf_node_run(node, SECONDS(2) - 1);
    assert_int_equal(node->host->done_command, 0);
    serf_node_run(node, 2);
    assert_done(node, command, false);
    const char *error = buffer_text(&node->host->done_error);
    assert_non_null(strstr(error, "user event not sent within 2s: 8 events and queries wait"));
    assert_non_null(strstr(error, "(2000 bytes per second)"));
    serf_node_run(node, SECONDS(60));
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "own") > 0);
    assert_done(node, command, false);
    serf_node_free(node);
}

TEST(rejected_event_fails_immediately_with_the_reason)
{
    struct serf_node *node = node_with_bandwidth(20, true, 10000000);
    uint32_t command = await_event(node, 600, SECONDS(2));
    assert_done(node, command, false);
    assert_non_null(strstr(buffer_text(&node->host->done_error), "exceeds configured limit"));
    serf_node_free(node);
}

static struct serf_node *with_long_events(uint32_t last, bool in_overlay)
{
    struct serf_config config = serf_node_config();
    config.user_event_size_limit = 4096;
    struct serf_node *node = serf_node_new(&config);
    node->peers_in_overlay = in_overlay;
    serf_node_add_peers(node, last);
    return node;
}

TEST(event_too_large_for_gossip_is_rejected_if_some_peers_depend_on_gossip)
{
    struct serf_node *node = with_long_events(2, false);
    uint32_t command = await_event(node, 2500, SECONDS(5));
    assert_done(node, command, false);
    const char *error = buffer_text(&node->host->done_error);
    assert_non_null(strstr(error, "user event not sent: it has 25"));
    assert_non_null(strstr(error, "shorten it"));
    assert_null(strstr(buffer_text(&node->host->events), "user own"));
    command = await_event(node, 1200, SECONDS(9));
    serf_node_run(node, SECONDS(5));
    assert_done(node, command, true);
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "own") > 0);
    serf_node_free(node);
}

TEST(event_too_large_for_gossip_is_sent_if_the_overlay_reaches_all_peers)
{
    struct serf_node *node = with_long_events(9, true);
    serf_node_receive_alive(node, 10, 1); /* a member that has only just joined */
    uint32_t command = await_event(node, 2500, SECONDS(5));
    serf_node_run(node, SECONDS(1));
    assert_done(node, command, true);
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "own") >= 3);
    serf_node_free(node);
    node = with_long_events(1, true); /* The size is also no obstacle without peers. */
    assert_done(node, await_event(node, 2500, SECONDS(5)), true);
    serf_node_free(node);
}

TEST(sent_event_does_not_complete_a_pending_tag_update)
{
    struct serf_node *node = node_with_bandwidth(20, true, 10000000);
    struct tag tag = {span_text("role"), span_text("web")};
    uint32_t tags = serf_set_tags(node->serf, node->network->now, &tag, 1);
    uint32_t event = await_event(node, 1, SECONDS(9));
    serf_node_run(node, SECONDS(1) / 100);
    assert_done(node, event, true);
    assert_int_equal(serf_state(node->serf), SERF_ALIVE);
    serf_node_run(node, SECONDS(10));
    assert_done(node, tags, true);
    serf_node_free(node);
}

/* Gossip finishes with the event while it is still queued for the overlay. */
TEST(awaited_event_times_out_if_only_gossip_has_sent_it)
{
    struct serf_node *node = node_with_bandwidth(4, true, 200);
    node->peers_in_overlay = false;
    for (uint32_t member = 5; member < 25; member++)
        serf_node_receive_alive(node, member, 1);
    serf_node_run(node, SECONDS(20));
    send_burst(node);
    uint32_t command = await_event(node, 1, SECONDS(10));
    serf_node_run(node, SECONDS(10) - 1);
    assert_int_equal(node->host->done_command, 0);
    serf_node_run(node, 2);
    assert_done(node, command, false);
    serf_node_free(node);
}

TEST(later_events_do_not_delay_an_awaited_event)
{
    struct serf_node *node = node_with_bandwidth(20, true, 2000);
    uint32_t command = await_event(node, 1, SECONDS(9));
    send_burst(node);
    serf_node_run(node, SECONDS(1) / 100);
    assert_done(node, command, true);
    serf_node_free(node);
}
