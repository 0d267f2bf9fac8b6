/* The clocks of the Serf layer, and what the times decide (Serf specification, 2, 4, 5 and 9): which
 * user events and queries are new, and what a state exchange teaches. */
#include "unit_test.h"

#include "lone_serf.h"

static void assert_clocks(const struct lone_serf *lone, uint64_t members, uint64_t events,
                          uint64_t queries)
{
    struct serf_stats stats;
    serf_stats(lone->serf, &stats);
    assert_int_equal(stats.member_time, members);
    assert_int_equal(stats.event_time, events);
    assert_int_equal(stats.query_time, queries);
}

/* --- clocks --- */

TEST(a_clock_is_above_all_that_it_has_seen)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 3);
    assert_clocks(lone, 1, 1, 1);
    says_join(lone, "m2", 41);
    assert_clocks(lone, 42, 1, 1);
    says_leave(lone, "m3", 42, false);
    assert_clocks(lone, 43, 1, 1);
    says_event(lone, "e", "", 60);
    assert_clocks(lone, 43, 61, 1);
    says_query(lone, 1, 70);
    assert_clocks(lone, 43, 61, 71);
    says_join(lone, "m2", 40);
    says_leave(lone, "stranger", 40, false);
    says_event(lone, "e", "", 59);
    says_query(lone, 1, 69);
    assert_clocks(lone, 43, 61, 71);
    lone_serf_free(lone);
}

TEST(what_a_member_says_has_the_time_of_its_clock)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    struct buffer error;
    buffer_init(&error, 256);
    lone_serf_meets(lone, 3);
    says_join(lone, "m2", 41);
    says_event(lone, "e", "", 60);
    says_query(lone, 1, 70);
    lone_serf_run(lone, SECONDS(2));
    lone->sent_count = 0;
    assert_true(serf_user_event(lone->serf, lone->network->now, span_text("own"), SPAN_EMPTY, false,
                                &error));
    assert_true(serf_query(lone->serf, lone->network->now, &parameters, &error) > 0);
    host_force_leave(lone->network, lone->host, "m3", false);
    lone_serf_run(lone, SECONDS(1));
    assert_int_equal(last_sent(lone, SERF_USER_EVENT)->ltime, 61);
    assert_int_equal(last_sent(lone, SERF_QUERY)->ltime, 71);
    assert_int_equal(last_sent(lone, SERF_LEAVE)->ltime, 42);
    assert_clocks(lone, 43, 62, 72);
    buffer_fini(&error);
    lone_serf_free(lone);
}

/* --- user events --- */

TEST(an_event_is_delivered_and_passed_on_once)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 4);
    says_event(lone, "a", "x", 5);
    lone_serf_run(lone, SECONDS(2));
    assert_true(sent_times(lone, SERF_USER_EVENT, "a") > 0);
    lone->sent_count = 0;
    says_event(lone, "a", "x", 5);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(lone->sent_count, 0);
    assert_int_equal(event_times(lone, "user a x"), 1);
    says_event(lone, "a", "y", 5); /* what differs in anything is another one */
    says_event(lone, "b", "x", 5);
    says_event(lone, "a", "x", 6);
    says_event(lone, "a", "x", 4);
    assert_int_equal(event_times(lone, "user a y"), 1);
    assert_int_equal(event_times(lone, "user b x"), 1);
    assert_int_equal(event_times(lone, "user a x"), 3);
    lone_serf_free(lone);
}

TEST(an_event_from_before_what_is_remembered_is_dropped)
{
    struct serf_config config = lone_serf_config();
    config.event_buffer = config.query_buffer = 16;
    struct lone_serf *lone = lone_serf_new(&config);
    says_event(lone, "e", "new", 100);
    says_event(lone, "e", "old", 84);
    assert_int_equal(event_times(lone, "user e old"), 0);
    says_event(lone, "e", "old", 85);
    assert_int_equal(event_times(lone, "user e old"), 1);
    says_query(lone, 1, 100);
    says_query(lone, 1, 84);
    assert_int_equal(event_times(lone, "query q  from m9"), 1);
    says_query(lone, 1, 85);
    assert_int_equal(event_times(lone, "query q  from m9"), 2);
    lone_serf_free(lone);
}

/* --- states --- */

TEST(the_clocks_of_a_state_are_the_next_times_that_are_unused)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    says_state(lone, &(struct said_state){.clock = 10, .event_clock = 20, .query_clock = 30});
    assert_clocks(lone, 10, 20, 30);
    says_state(lone, &(struct said_state){.clock = 9, .event_clock = 0, .query_clock = 30});
    assert_clocks(lone, 10, 20, 30);
    lone_serf_free(lone);
}

TEST(a_state_teaches_the_times_of_intents)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 3);
    says_state(lone, &(struct said_state){.clock = 10, .member = "m2", .member_ltime = 8});
    says_leave(lone, "m2", 8, false);
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_ALIVE);
    says_join(lone, "m2", 9);
    says_leave(lone, "m2", 9, false);
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_ALIVE);
    says_state(lone, &(struct said_state){.clock = 12, .member = "m2", .member_ltime = 11});
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_ALIVE);
    lone_serf_free(lone);
}

TEST(who_left_by_a_state_left_after_it_joined)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 5);
    says_join(lone, "m2", 8);
    says_dead(lone, 3, 1, 4);
    lone_serf_run(lone, SECONDS(2));
    lone->sent_count = 0;
    says_state(lone, &(struct said_state){.clock = 10, .left = "m2", .left_ltime = 7});
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_ALIVE); /* it has joined again since */
    says_state(lone, &(struct said_state){.clock = 10, .left = "m3", .left_ltime = 0});
    assert_int_equal(host_sees(lone->host, "m3"), STATUS_LEFT);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(lone->sent_count, 0); /* the other side has told everybody */
    says_state(lone, &(struct said_state){.clock = 10, .left = "m2", .left_ltime = 8});
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_LEAVING);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(last_sent(lone, SERF_LEAVE)->ltime, 9); /* or it could not refute */
    lone_serf_free(lone);
}

/* The state has counted the leave one later than it was; a member of Serf prunes without a look at
 * that. */
TEST(who_left_by_a_state_is_pruned_by_the_next_intent)
{
    for (uint64_t ltime = 6; ltime <= 7; ltime++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        lone_serf_meets(lone, 4);
        says_dead(lone, 3, 1, 4);
        says_state(lone, &(struct said_state){.clock = 7, .left = "m3", .left_ltime = 6});
        assert_int_equal(host_sees(lone->host, "m3"), STATUS_LEFT);
        says_leave(lone, "m3", ltime, true);
        assert_int_equal(host_sees(lone->host, "m3"), ltime == 6 ? STATUS_LEFT : STATUS_NONE);
        lone_serf_free(lone);
    }
}

TEST(events_of_a_state_are_delivered_once_and_not_passed_on)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    struct said_state said = {.event_clock = 10, .event = "e", .event_ltime = 9};
    lone_serf_meets(lone, 4);
    says_state(lone, &(struct said_state){0}); /* what it had missed by then is not for it */
    says_state(lone, &said);
    says_state(lone, &said);
    says_event(lone, "e", "", 9);
    assert_int_equal(event_times(lone, "user e "), 1);
    lone_serf_run(lone, SECONDS(2));
    assert_int_equal(sent_times(lone, SERF_USER_EVENT, "e"), 0);
    lone_serf_free(lone);
}

/* A member of Serf that others have joined lists itself without a time. */
TEST(an_event_after_the_join_is_taken_although_a_further_state_knows_of_it)
{
    struct serf_config config = lone_serf_config();
    config.swim.push_pull_interval = SECONDS(30);
    struct lone_serf *lone = lone_serf_new(&config);
    lone_serf_meets(lone, 2);
    says_state(lone, &(struct said_state){.event_clock = 5, .member = "m2"});
    says_state(lone, &(struct said_state){.event_clock = 6, .member = "m2"});
    says_event(lone, "before", "", 4);
    says_event(lone, "after", "", 5);
    assert_int_equal(event_times(lone, "user before "), 0);
    assert_int_equal(event_times(lone, "user after "), 1);
    lone_serf_free(lone);
}

TEST(an_event_is_delivered_and_passed_on_at_each_log_level)
{
    struct serf_config config = lone_serf_config();
    config.swim.log_level = LOG_LEVEL_INFO;
    struct lone_serf *lone = lone_serf_new(&config);
    lone_serf_meets(lone, 4);
    for (int copy = 0; copy < 3; copy++)
        says_event(lone, "e", "", 5);
    lone_serf_run(lone, SECONDS(1));
    assert_int_equal(event_times(lone, "user e "), 1);
    assert_true(sent_times(lone, SERF_USER_EVENT, "e") > 0);
    lone_serf_free(lone);
}

TEST(a_newcomer_that_wants_them_gets_all_events_that_are_remembered)
{
    enum { REMEMBERED = 16 };
    struct serf_config config = lone_serf_config();
    struct span address = span_text("10.0.0.1");
    config.event_buffer = REMEMBERED;
    struct lone_serf *lone = lone_serf_new(&config);
    for (uint64_t ltime = 1; ltime <= REMEMBERED; ltime++)
        says_event(lone, "e", "", ltime);
    struct host *newcomer = network_start(lone->network, 1, "m2", NULL);
    serf_join(newcomer->serf, lone->network->now, &address, 1, true);
    host_drain(lone->network, newcomer);
    lone_serf_run(lone, SECONDS(5));
    assert_int_equal(serf_metrics(newcomer->serf)->events, REMEMBERED);
    lone_serf_free(lone);
}

/* 4 MB, and never fewer than a member of Serf remembers. */
TEST(the_oldest_events_are_forgotten_if_all_take_too_much_memory)
{
    enum { SIZE = 7000, EVENTS = 800 };
    static const uint8_t payload[SIZE];
    struct lone_serf *lone = lone_serf_new(NULL);
    for (uint64_t ltime = 1; ltime <= EVENTS; ltime++) {
        struct user_event_message event = {
            .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
        says(lone, SERF_USER_EVENT, &user_event_structure, &event);
    }
    assert_int_equal(serf_metrics(lone->serf)->events, EVENTS);
    assert_in_range(lone->serf->event_ring.bytes, (4 << 20) - 2 * SIZE, 4 << 20);
    lone_serf_free(lone);
}

TEST(what_is_remembered_to_the_limit_is_still_delivered_once)
{
    enum { SIZE = 7000, EVENTS = 800 };
    static const uint8_t payload[SIZE];
    struct lone_serf *lone = lone_serf_new(NULL);
    for (int again = 0; again < 2; again++)
        for (uint64_t ltime = again ? lone->serf->event_ring.floor : 1; ltime <= EVENTS; ltime++) {
            struct user_event_message event = {
                .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
            says(lone, SERF_USER_EVENT, &user_event_structure, &event);
        }
    assert_int_equal(serf_metrics(lone->serf)->events, EVENTS);
    lone_serf_free(lone);
}
