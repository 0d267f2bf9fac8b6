/* Tests the coalescing of member events (Serf specification, 4.4). */
#include "unit_test.h"

#include "serf_node.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

/* Returns a node that coalesces events until one second of quiet, or for at most three seconds. */
static struct serf_node *coalescing_node(uint32_t last)
{
    struct serf_config config = serf_node_config();
    config.coalesce_period = SECONDS(3);
    config.quiescent_period = SECONDS(1);
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, last);
    return node;
}

static const char *events(struct serf_node *node)
{
    return buffer_text(&node->host->events);
}

static void receive_m2_at_another_address(struct serf_node *node)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5}, address[4] = {10, 0, 0, 99};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    struct alive_message alive = {.incarnation = 2,
                                  .node = span_text("m2"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    message_write(&bytes, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver_from(node->network, node->host, "10.0.0.99", buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(events_of_one_type_are_delivered_together_after_the_quiescent_period)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_alive(node, 5, 1);
    serf_node_run(node, MS(900));
    serf_node_receive_dead(node, 3, 1, 4);
    serf_node_run(node, MS(999));
    assert_string_equal(events(node), "");
    serf_node_run(node, MS(2));
    assert_string_equal(events(node), "member-join m5\nmember-failed m2 m3\n");
    serf_node_free(node);
}

TEST(no_event_is_delayed_beyond_the_coalesce_period)
{
    struct serf_node *node = coalescing_node(2);
    for (uint32_t i = 0; i < 6; i++) {
        assert_string_equal(events(node), "");
        serf_node_receive_alive(node, 10 + i, 1);
        serf_node_run(node, MS(i < 5 ? 500 : 501));
    }
    assert_string_equal(events(node), "member-join m10 m11 m12 m13 m14 m15\n");
    serf_node_free(node);
}

TEST(failure_and_recovery_within_one_period_cause_no_event)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_alive(node, 2, 2);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "");
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_alive(node, 2, 3);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-failed m2\nmember-join m2\n");
    serf_node_free(node);
}

TEST(join_followed_by_a_tag_change_causes_a_join_and_an_update)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_alive(node, 5, 1);
    serf_node_receive_alive_with(node, 5, 2, "web");
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-join m5\nmember-update m5\n");
    serf_node_receive_dead(node, 5, 2, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_alive_with(node, 5, 3, "web");
    serf_node_receive_alive_with(node, 5, 4, "db");
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-join m5\nmember-update m5\nmember-failed m5\n"
                                      "member-join m5\nmember-update m5\n");
    serf_node_free(node);
}

TEST(flapping_member_with_new_tags_causes_an_update)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_alive_with(node, 2, 2, "db"); /* restarted with new tags */
    serf_node_receive_dead(node, 3, 1, 4);
    serf_node_receive_alive(node, 3, 2);
    serf_node_receive_alive_with(node, 3, 3, "db"); /* new tags set after the restart */
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2 m3\n");
    serf_node_free(node);
}

/* Delivers one datagram in which m2 fails, and returns with this metadata. */
static void receive_flap_of_m2(struct serf_node *node, const char *meta)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5}, address[4] = {10, 0, 0, 2};
    struct suspect_message dead = {
        .incarnation = 1, .node = span_text("m2"), .from = span_text("m4")};
    struct alive_message alive = {.incarnation = 2,
                                  .node = dead.node,
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .meta = span_text(meta),
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    struct compound compound;
    compound_init(&compound);
    size_t begin = compound_begin(&compound);
    message_write(&compound.parts, MESSAGE_DEAD, &suspect_structure, &dead);
    assert_true(compound_end(&compound, begin));
    begin = compound_begin(&compound);
    message_write(&compound.parts, MESSAGE_ALIVE, &alive_structure, &alive);
    assert_true(compound_end(&compound, begin));
    BUFFER(datagram, 1024);
    assert_true(packet_seal(&node->codec, &compound, false, &datagram));
    compound_fini(&compound);
    host_deliver_from(node->network, node->host, "10.0.0.2", buffer_span(&datagram));
    assert_true(host_logged(node->host, "EventMemberFailed: m2"));
}

TEST(flap_within_one_datagram_causes_an_update_only_if_the_tags_have_changed)
{
    for (int changed = 0; changed <= 1; changed++) {
        struct serf_node *node = coalescing_node(4);
        receive_flap_of_m2(node, changed ? "db" : "");
        serf_node_run(node, SECONDS(2));
        assert_string_equal(events(node), changed ? "member-update m2\n" : "");
        serf_node_free(node);
    }
}

TEST(leave_and_return_at_another_address_cause_an_update)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 2);
    receive_m2_at_another_address(node);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2\n");
    serf_node_free(node);
}

TEST(flapping_after_an_update_causes_no_further_event)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_alive_with(node, 2, 2, "web");
    serf_node_run(node, SECONDS(2));
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_receive_alive_with(node, 2, 3, "web");
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2\n");
    serf_node_free(node);
}

TEST(only_the_last_of_several_status_changes_is_delivered)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-leave m2\n");
    serf_node_free(node);
}

TEST(reap_event_is_coalesced_too)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_leave(node, "m2", 5, true);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-failed m2\nmember-reap m2\n");
    assert_int_equal(node->serf->coalescer.count, 0); /* Delivered changes are freed. */
    serf_node_free(node);
}

TEST(recovery_and_failure_within_one_period_cause_no_event)
{
    struct serf_node *node = coalescing_node(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-failed m2\n");
    serf_node_free(node);
}

TEST(zero_coalesce_period_disables_coalescing)
{
    struct serf_config config = serf_node_config();
    config.quiescent_period = config.user_quiescent_period = SECONDS(1);
    struct serf_node *node = serf_node_new(&config);
    struct buffer error;
    buffer_init(&error, 256);
    buffer_reset(&node->host->events);
    serf_node_receive_alive(node, 2, 1);
    assert_true(
        serf_user_event(node->serf, node->network->now, span_text("e"), SPAN_EMPTY, true, &error));
    host_drain(node->network, node->host);
    assert_string_equal(events(node), "member-join m2\nuser e \n");
    buffer_fini(&error);
    serf_node_free(node);
}
