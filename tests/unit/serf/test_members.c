/* Tests member events, and how failed and left members are reconnected and reaped (Serf
 * specification, 3.5 and 3.6). */
#include "unit_test.h"

#include "serf_node.h"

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
    host_deliver(node->network, node->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(refuted_suspicion_causes_no_event)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    serf_node_receive_suspect(node, 2, 1, 3);
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE);
    serf_node_receive_alive(node, 2, 2);
    assert_string_equal(events(node), "");
    serf_node_free(node);
}

/* --- failed and left members --- */

TEST(failed_and_left_members_are_reaped_after_their_timeouts)
{
    struct serf_config config = serf_node_config();
    config.reconnect_timeout = SECONDS(100);
    config.tombstone_timeout = SECONDS(200);
    config.record = true;
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_dead(node, 3, 1, 3);
    buffer_reset(&node->host->snapshot);
    serf_node_run(node, SECONDS(99));
    assert_int_equal(host_sees(node->host, "m2"), STATUS_FAILED);
    serf_node_run(node, SECONDS(17)); /* The reap interval is 15 s. */
    assert_int_equal(host_sees(node->host, "m2"), STATUS_NONE);
    assert_int_equal(serf_node_count_events(node, "member-reap m2"), 1);
    assert_string_equal(buffer_text(&node->host->snapshot), "not-alive: m2\n");
    serf_node_run(node, SECONDS(83));
    assert_int_equal(host_sees(node->host, "m3"), STATUS_LEFT);
    serf_node_run(node, SECONDS(17));
    assert_int_equal(host_sees(node->host, "m3"), STATUS_NONE);
    assert_int_equal(host_sees(node->host, "m4"), STATUS_ALIVE);
    serf_node_free(node);
}

/* In total, the cluster should try each failed member about once every 30 seconds. */
TEST(reconnect_rate_falls_with_the_number_of_live_members)
{
    static const struct {
        uint32_t last, least, most; /* attempts in 100 intervals */
    } rows[] = {{2, 100, 100}, {3, 35, 65}, {11, 4, 20}};
    for (int i = 0; i < 3; i++) {
        struct serf_node *node = serf_node_new(NULL);
        serf_node_add_peers(node, rows[i].last);
        serf_node_receive_dead(node, 2, 1, 3);
        serf_node_run(node, SECONDS(3000));
        assert_in_range(host_logged_times(node->host, "attempting reconnect to m2 10.0.0.2:7946"),
                        rows[i].least, rows[i].most);
        serf_node_free(node);
    }
}

TEST(left_member_is_not_reconnected)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 2);
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_run(node, SECONDS(600));
    assert_false(host_logged(node->host, "attempting reconnect"));
    serf_node_free(node);
}

/* Otherwise a cluster with heavy churn would need ever more memory. */
TEST(slot_of_a_reaped_member_is_reused)
{
    struct serf_config config = serf_node_config();
    config.reconnect_timeout = SECONDS(60);
    config.swim.probe_interval = SECONDS(1);
    struct serf_node *node = serf_node_new(&config);
    for (uint32_t member = 2; member < 12; member++) {
        serf_node_receive_alive(node, member, 1);
        serf_node_receive_dead(node, member, 1, 1);
        serf_node_run(node, SECONDS(100));
    }
    assert_int_equal(host_count(node->host, STATUS_FAILED), 0);
    assert_in_range(node->serf->core.table.slot_count, 1, 3);
    serf_node_free(node);
}

TEST(name_conflict_is_logged)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    receive_m2_at_another_address(node);
    serf_node_run(node, SECONDS(10));
    assert_true(host_logged(node->host, "serf: Name conflict for 'm2' both 10.0.0.2:7946 and "
                                        "10.0.0.99:7946 are claiming"));
    serf_node_free(node);
}
