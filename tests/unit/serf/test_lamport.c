/* Tests the Lamport clocks of the Serf layer (Serf specification, 2, 4, 5 and 9): how they
 * deduplicate user events and queries, and how push/pull advances them. */
#include "unit_test.h"

#include "serf_node.h"

static void assert_clocks(const struct serf_node *node, uint64_t members, uint64_t events,
                          uint64_t queries)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.member_time, members);
    assert_int_equal(stats.event_time, events);
    assert_int_equal(stats.query_time, queries);
}

/* --- clocks --- */

TEST(clock_advances_past_every_witnessed_time)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    assert_clocks(node, 1, 1, 1);
    serf_node_receive_join(node, "m2", 41);
    assert_clocks(node, 42, 1, 1);
    serf_node_receive_leave(node, "m3", 42, false);
    assert_clocks(node, 43, 1, 1);
    serf_node_receive_event(node, "e", "", 60);
    assert_clocks(node, 43, 61, 1);
    serf_node_receive_query(node, 1, 70);
    assert_clocks(node, 43, 61, 71);
    serf_node_receive_join(node, "m2", 40);
    serf_node_receive_leave(node, "outsider", 40, false);
    serf_node_receive_event(node, "e", "", 59);
    serf_node_receive_query(node, 1, 69);
    assert_clocks(node, 43, 61, 71);
    serf_node_free(node);
}

TEST(outgoing_messages_carry_the_current_clock)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    struct buffer error;
    buffer_init(&error, 256);
    serf_node_add_peers(node, 3);
    serf_node_receive_join(node, "m2", 41);
    serf_node_receive_event(node, "e", "", 60);
    serf_node_receive_query(node, 1, 70);
    serf_node_run(node, SECONDS(2));
    node->sent_count = 0;
    assert_true(serf_user_event(node->serf, node->network->now, span_text("own"), SPAN_EMPTY, false,
                                &error));
    assert_true(serf_query(node->serf, node->network->now, &parameters, &error) > 0);
    host_force_leave(node->network, node->host, "m3", false);
    serf_node_run(node, SECONDS(1) / 2); /* before m3 is challenged */
    assert_int_equal(serf_node_last_sent(node, SERF_USER_EVENT)->ltime, 61);
    assert_int_equal(serf_node_last_sent(node, SERF_QUERY)->ltime, 71);
    assert_int_equal(serf_node_last_sent(node, SERF_LEAVE)->ltime, 42);
    assert_clocks(node, 43, 62, 72);
    buffer_fini(&error);
    serf_node_free(node);
}

/* --- user events --- */

TEST(event_is_delivered_and_rebroadcast_once)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 4);
    serf_node_receive_event(node, "a", "x", 5);
    serf_node_run(node, SECONDS(2));
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "a") > 0);
    node->sent_count = 0;
    serf_node_receive_event(node, "a", "x", 5);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(node->sent_count, 0);
    assert_int_equal(serf_node_count_events(node, "user a x"), 1);
    serf_node_receive_event(node, "a", "y", 5); /* Any difference makes it a different event. */
    serf_node_receive_event(node, "b", "x", 5);
    serf_node_receive_event(node, "a", "x", 6);
    serf_node_receive_event(node, "a", "x", 4);
    assert_int_equal(serf_node_count_events(node, "user a y"), 1);
    assert_int_equal(serf_node_count_events(node, "user b x"), 1);
    assert_int_equal(serf_node_count_events(node, "user a x"), 3);
    serf_node_free(node);
}

TEST(message_older_than_the_deduplication_buffer_is_dropped)
{
    struct serf_config config = serf_node_config();
    config.event_buffer = config.query_buffer = 16;
    struct serf_node *node = serf_node_new(&config);
    serf_node_receive_event(node, "e", "new", 100);
    serf_node_receive_event(node, "e", "old", 84);
    assert_int_equal(serf_node_count_events(node, "user e old"), 0);
    serf_node_receive_event(node, "e", "old", 85);
    assert_int_equal(serf_node_count_events(node, "user e old"), 1);
    serf_node_receive_query(node, 1, 100);
    serf_node_receive_query(node, 1, 84);
    assert_int_equal(serf_node_count_events(node, "query q  from m9"), 1);
    serf_node_receive_query(node, 1, 85);
    assert_int_equal(serf_node_count_events(node, "query q  from m9"), 2);
    serf_node_free(node);
}

/* --- push/pull --- */

TEST(push_pull_clocks_are_the_next_unused_times)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_receive_state(
        node, &(struct remote_state){.clock = 10, .event_clock = 20, .query_clock = 30});
    assert_clocks(node, 10, 20, 30);
    serf_node_receive_state(
        node, &(struct remote_state){.clock = 9, .event_clock = 0, .query_clock = 30});
    assert_clocks(node, 10, 20, 30);
    serf_node_free(node);
}

TEST(push_pull_updates_the_status_times)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 3);
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .member = "m2", .member_ltime = 8});
    serf_node_receive_leave(node, "m2", 8, false);
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE);
    serf_node_receive_join(node, "m2", 9);
    serf_node_receive_leave(node, "m2", 9, false);
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE);
    serf_node_receive_state(
        node, &(struct remote_state){.clock = 12, .member = "m2", .member_ltime = 11});
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE);
    serf_node_free(node);
}

TEST(left_member_in_push_pull_counts_as_one_tick_after_its_status_time)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_add_peers(node, 5);
    serf_node_receive_join(node, "m2", 8);
    serf_node_receive_dead(node, 3, 1, 4);
    serf_node_run(node, SECONDS(2));
    node->sent_count = 0;
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .left = "m2", .left_ltime = 7});
    assert_int_equal(host_sees(node->host, "m2"), STATUS_ALIVE); /* It has rejoined since. */
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .left = "m3", .left_ltime = 0});
    assert_int_equal(host_sees(node->host, "m3"), STATUS_LEFT);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(node->sent_count, 0); /* The peer has already broadcast it. */
    serf_node_receive_state(node,
                            &(struct remote_state){.clock = 10, .left = "m2", .left_ltime = 8});
    assert_int_equal(host_sees(node->host, "m2"), STATUS_LEAVING);
    serf_node_run(node, SECONDS(2));
    /* Only m2 is challenged, with a time that is newer than the state's clock. */
    assert_int_equal(serf_node_count_sent(node, SERF_LEAVE, "m2"), 1);
    assert_int_equal(serf_node_last_sent(node, SERF_LEAVE)->to, 2);
    assert_int_equal(serf_node_last_sent(node, SERF_LEAVE)->ltime, 11);
    serf_node_free(node);
}

/* Merging the state recorded the leave one tick late. A Serf agent that prunes the member does not
 * allow for that. */
TEST(member_that_left_by_push_pull_is_pruned_by_the_next_intent)
{
    for (uint64_t ltime = 6; ltime <= 7; ltime++) {
        struct serf_node *node = serf_node_new(NULL);
        serf_node_add_peers(node, 4);
        serf_node_receive_dead(node, 3, 1, 4);
        serf_node_receive_state(node,
                                &(struct remote_state){.clock = 7, .left = "m3", .left_ltime = 6});
        assert_int_equal(host_sees(node->host, "m3"), STATUS_LEFT);
        serf_node_receive_leave(node, "m3", ltime, true);
        assert_int_equal(host_sees(node->host, "m3"), ltime == 6 ? STATUS_LEFT : STATUS_NONE);
        serf_node_free(node);
    }
}

TEST(events_from_push_pull_are_delivered_once_and_not_rebroadcast)
{
    struct serf_node *node = serf_node_new(NULL);
    struct remote_state remote = {.event_clock = 10, .event = "e", .event_ltime = 9};
    serf_node_add_peers(node, 4);
    /* The first push/pull sets the cutoff for old events. */
    serf_node_receive_state(node, &(struct remote_state){});
    serf_node_receive_state(node, &remote);
    serf_node_receive_state(node, &remote);
    serf_node_receive_event(node, "e", "", 9);
    assert_int_equal(serf_node_count_events(node, "user e "), 1);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "e"), 0);
    serf_node_free(node);
}

/* A Serf agent that was only joined by others lists itself with status time 0. */
TEST(event_after_the_join_is_delivered_even_if_a_later_push_pull_covers_it)
{
    struct serf_config config = serf_node_config();
    config.swim.push_pull_interval = SECONDS(30);
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 2);
    serf_node_receive_state(node, &(struct remote_state){.event_clock = 5, .member = "m2"});
    serf_node_receive_state(node, &(struct remote_state){.event_clock = 6, .member = "m2"});
    struct remote_state later = {
        .event_clock = 6, .member = "m2", .event = "before", .event_ltime = 4};
    serf_node_receive_state(node, &later);
    later.event = "after";
    later.event_ltime = 5;
    serf_node_receive_state(node, &later);
    assert_int_equal(serf_node_count_events(node, "user before "), 0);
    assert_int_equal(serf_node_count_events(node, "user after "), 1);
    serf_node_free(node);
}

TEST(delivery_and_rebroadcast_do_not_depend_on_the_log_level)
{
    struct serf_config config = serf_node_config();
    config.swim.log_level = LOG_LEVEL_INFO;
    struct serf_node *node = serf_node_new(&config);
    serf_node_add_peers(node, 4);
    for (int copy = 0; copy < 3; copy++)
        serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(serf_node_count_events(node, "user e "), 1);
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "e") > 0);
    serf_node_free(node);
}

TEST(join_with_replay_delivers_all_buffered_events)
{
    enum { REMEMBERED = 16 };
    struct serf_config config = serf_node_config();
    struct span address = span_text("10.0.0.1");
    config.event_buffer = REMEMBERED;
    struct serf_node *node = serf_node_new(&config);
    for (uint64_t ltime = 1; ltime <= REMEMBERED; ltime++)
        serf_node_receive_event(node, "e", "", ltime);
    struct host *newcomer = network_start(node->network, 1, "m2", NULL);
    serf_join(newcomer->serf, node->network->now, &address, 1, true);
    host_drain(node->network, newcomer);
    serf_node_run(node, SECONDS(5));
    assert_int_equal(serf_metrics(newcomer->serf)->events, REMEMBERED);
    serf_node_free(node);
}

/* The buffer holds 4 MB, but never fewer events than a Serf agent keeps. */
TEST(oldest_events_are_evicted_at_the_memory_limit)
{
    enum { SIZE = 7000, EVENTS = 800 };
    static const uint8_t payload[SIZE];
    struct serf_node *node = serf_node_new(NULL);
    for (uint64_t ltime = 1; ltime <= EVENTS; ltime++) {
        struct user_event_message event = {
            .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
        serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
    }
    assert_int_equal(serf_metrics(node->serf)->events, EVENTS);
    assert_in_range(node->serf->window.bytes, (4 << 20) - 2 * SIZE, 4 << 20);
    serf_node_free(node);
}

TEST(events_are_still_deduplicated_at_the_memory_limit)
{
    enum { SIZE = 7000, EVENTS = 800 };
    static const uint8_t payload[SIZE];
    struct serf_node *node = serf_node_new(NULL);
    for (int again = 0; again < 2; again++)
        for (uint64_t ltime = again ? node->serf->window.floor : 1; ltime <= EVENTS; ltime++) {
            struct user_event_message event = {
                .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
            serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
        }
    assert_int_equal(serf_metrics(node->serf)->events, EVENTS);
    serf_node_free(node);
}
