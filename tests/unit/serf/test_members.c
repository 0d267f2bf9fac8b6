/* When the application hears of members (Serf specification, 4.4), and how long those that are gone
 * are remembered and looked for (3.5 and 3.6). */
#include "unit_test.h"

#include "serf_node.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

/* Events wait for a second of quiet, or for three at most. */
static struct serf_node *patient(uint32_t last)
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

static void m2_says_alive_elsewhere(struct serf_node *node)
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

TEST(events_of_one_kind_are_told_together_after_a_second_of_quiet)
{
    struct serf_node *node = patient(4);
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

TEST(no_event_waits_for_more_than_three_seconds)
{
    struct serf_node *node = patient(2);
    for (uint32_t i = 0; i < 6; i++) {
        assert_string_equal(events(node), "");
        serf_node_receive_alive(node, 10 + i, 1);
        serf_node_run(node, MS(i < 5 ? 500 : 501));
    }
    assert_string_equal(events(node), "member-join m10 m11 m12 m13 m14 m15\n");
    serf_node_free(node);
}

TEST(a_member_that_only_blinked_is_no_news)
{
    struct serf_node *node = patient(4);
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

TEST(a_member_that_changes_its_tags_right_after_its_join_has_joined_and_been_updated)
{
    struct serf_node *node = patient(4);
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

TEST(a_member_that_blinked_and_has_other_tags_is_updated)
{
    struct serf_node *node = patient(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_alive_with(node, 2, 2, "db"); /* started with them */
    serf_node_receive_dead(node, 3, 1, 4);
    serf_node_receive_alive(node, 3, 2);
    serf_node_receive_alive_with(node, 3, 3, "db"); /* set a moment later */
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2 m3\n");
    serf_node_free(node);
}

TEST(a_member_that_left_and_is_back_at_another_address_is_updated)
{
    struct serf_node *node = patient(4);
    serf_node_receive_dead(node, 2, 1, 2);
    m2_says_alive_elsewhere(node);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2\n");
    serf_node_free(node);
}

TEST(a_member_that_only_blinked_is_no_news_after_an_update_either)
{
    struct serf_node *node = patient(4);
    serf_node_receive_alive_with(node, 2, 2, "web");
    serf_node_run(node, SECONDS(2));
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_receive_alive_with(node, 2, 3, "web");
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-update m2\n");
    serf_node_free(node);
}

TEST(of_several_events_the_last_one_is_told)
{
    struct serf_node *node = patient(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_receive_leave(node, "m2", 5, false);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-leave m2\n");
    serf_node_free(node);
}

TEST(a_suspect_that_refutes_causes_no_event)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    serf_node_receive_suspect(node, 2, 1, 3);
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE);
    serf_node_receive_alive(node, 2, 2);
    assert_string_equal(events(node), "");
    serf_node_free(node);
}

/* --- members that are gone --- */

TEST(who_is_gone_is_forgotten_after_its_timeout)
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
    serf_node_run(node, SECONDS(17)); /* members are looked through every 15 s */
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

/* All together try each failed member about once in half a minute. */
TEST(a_failed_member_is_looked_for_by_one_member_at_a_time)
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

TEST(who_has_left_is_not_looked_for)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 2);
    serf_node_receive_dead(node, 2, 1, 2);
    serf_node_run(node, SECONDS(600));
    assert_false(host_logged(node->host, "attempting reconnect"));
    serf_node_free(node);
}

TEST(a_member_that_is_forgotten_is_reported_after_a_second_of_quiet_too)
{
    struct serf_node *node = patient(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_leave(node, "m2", 5, true);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-failed m2\nmember-reap m2\n");
    assert_int_equal(node->serf->changes.count, 0); /* what was reported takes no room */
    serf_node_free(node);
}

TEST(who_failed_came_back_and_failed_again_is_no_news)
{
    struct serf_node *node = patient(4);
    serf_node_receive_dead(node, 2, 1, 4);
    serf_node_run(node, SECONDS(2));
    serf_node_receive_alive(node, 2, 2);
    serf_node_receive_dead(node, 2, 2, 4);
    serf_node_run(node, SECONDS(2));
    assert_string_equal(events(node), "member-failed m2\n");
    serf_node_free(node);
}

TEST(without_a_period_no_event_waits)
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

/* Or a cluster with much coming and going would need ever more memory. */
TEST(the_place_of_a_forgotten_member_is_used_again)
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

TEST(two_members_with_one_name_are_reported)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    m2_says_alive_elsewhere(node);
    serf_node_run(node, SECONDS(10));
    assert_true(host_logged(node->host, "serf: Name conflict for 'm2' both 10.0.0.2:7946 and "
                                        "10.0.0.99:7946 are claiming"));
    serf_node_free(node);
}
