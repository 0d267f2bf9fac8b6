/* When the application hears of members (Serf specification, 4.4), and how long those that are gone
 * are remembered and looked for (3.5 and 3.6). */
#include "unit_test.h"

#include "lone_serf.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

/* Events wait for a second of quiet, or for three at most. */
static struct lone_serf *patient(uint32_t last)
{
    struct serf_config config = lone_serf_config();
    config.coalesce_period = SECONDS(3);
    config.quiescent_period = SECONDS(1);
    struct lone_serf *lone = lone_serf_new(&config);
    lone_serf_meets(lone, last);
    return lone;
}

static const char *events(struct lone_serf *lone)
{
    return buffer_text(&lone->host->events);
}

static void m2_says_alive_elsewhere(struct lone_serf *lone)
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
    host_deliver(lone->network, lone->host, buffer_span(&bytes));
    buffer_fini(&bytes);
}

TEST(events_of_one_kind_are_told_together_after_a_second_of_quiet)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    says_alive(lone, 5, 1);
    lone_serf_run(lone, MS(900));
    says_dead(lone, 3, 1, 4);
    lone_serf_run(lone, MS(999));
    assert_string_equal(events(lone), "");
    lone_serf_run(lone, MS(2));
    assert_string_equal(events(lone), "member-join m5\nmember-failed m2 m3\n");
    lone_serf_free(lone);
}

TEST(no_event_waits_for_more_than_three_seconds)
{
    struct lone_serf *lone = patient(2);
    for (uint32_t i = 0; i < 6; i++) {
        assert_string_equal(events(lone), "");
        says_alive(lone, 10 + i, 1);
        lone_serf_run(lone, MS(i < 5 ? 500 : 501));
    }
    assert_string_equal(events(lone), "member-join m10 m11 m12 m13 m14 m15\n");
    lone_serf_free(lone);
}

TEST(a_member_that_only_blinked_is_no_news)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    says_alive(lone, 2, 2);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "");
    says_dead(lone, 2, 2, 4);
    lone_serf_run(lone, SECONDS(2));
    says_alive(lone, 2, 3);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-failed m2\nmember-join m2\n");
    lone_serf_free(lone);
}

TEST(a_member_that_changes_its_tags_right_after_its_join_has_joined_and_been_updated)
{
    struct lone_serf *lone = patient(4);
    says_alive(lone, 5, 1);
    says_alive_with(lone, 5, 2, "web");
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-join m5\nmember-update m5\n");
    says_dead(lone, 5, 2, 4);
    lone_serf_run(lone, SECONDS(2));
    says_alive_with(lone, 5, 3, "web");
    says_alive_with(lone, 5, 4, "db");
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-join m5\nmember-update m5\nmember-failed m5\n"
                                      "member-join m5\nmember-update m5\n");
    lone_serf_free(lone);
}

TEST(a_member_that_blinked_and_has_other_tags_is_updated)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    says_alive_with(lone, 2, 2, "db"); /* started with them */
    says_dead(lone, 3, 1, 4);
    says_alive(lone, 3, 2);
    says_alive_with(lone, 3, 3, "db"); /* set a moment later */
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-update m2 m3\n");
    lone_serf_free(lone);
}

TEST(a_member_that_left_and_is_back_at_another_address_is_updated)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 2);
    m2_says_alive_elsewhere(lone);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-update m2\n");
    lone_serf_free(lone);
}

TEST(a_member_that_only_blinked_is_no_news_after_an_update_either)
{
    struct lone_serf *lone = patient(4);
    says_alive_with(lone, 2, 2, "web");
    lone_serf_run(lone, SECONDS(2));
    says_dead(lone, 2, 2, 4);
    says_alive_with(lone, 2, 3, "web");
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-update m2\n");
    lone_serf_free(lone);
}

TEST(of_several_events_the_last_one_is_told)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    says_leave(lone, "m2", 5, false);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-leave m2\n");
    lone_serf_free(lone);
}

TEST(a_suspect_that_refutes_causes_no_event)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 4);
    says_suspect(lone, 2, 1, 3);
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_ALIVE);
    says_alive(lone, 2, 2);
    assert_string_equal(events(lone), "");
    lone_serf_free(lone);
}

/* --- members that are gone --- */

TEST(who_is_gone_is_forgotten_after_its_timeout)
{
    struct serf_config config = lone_serf_config();
    config.reconnect_timeout = SECONDS(100);
    config.tombstone_timeout = SECONDS(200);
    config.record = true;
    struct lone_serf *lone = lone_serf_new(&config);
    lone_serf_meets(lone, 4);
    says_dead(lone, 2, 1, 4);
    says_dead(lone, 3, 1, 3);
    buffer_reset(&lone->host->snapshot);
    lone_serf_run(lone, SECONDS(99));
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_FAILED);
    lone_serf_run(lone, SECONDS(17)); /* members are looked through every 15 s */
    assert_int_equal(host_sees(lone->host, "m2"), STATUS_NONE);
    assert_int_equal(event_times(lone, "member-reap m2"), 1);
    assert_string_equal(buffer_text(&lone->host->snapshot), "not-alive: m2\n");
    lone_serf_run(lone, SECONDS(83));
    assert_int_equal(host_sees(lone->host, "m3"), STATUS_LEFT);
    lone_serf_run(lone, SECONDS(17));
    assert_int_equal(host_sees(lone->host, "m3"), STATUS_NONE);
    assert_int_equal(host_sees(lone->host, "m4"), STATUS_ALIVE);
    lone_serf_free(lone);
}

/* All together try each failed member about once in half a minute. */
TEST(a_failed_member_is_looked_for_by_one_member_at_a_time)
{
    static const struct {
        uint32_t last, least, most; /* attempts in 100 intervals */
    } rows[] = {{2, 100, 100}, {3, 35, 65}, {11, 4, 20}};
    for (int i = 0; i < 3; i++) {
        struct lone_serf *lone = lone_serf_new(NULL);
        lone_serf_meets(lone, rows[i].last);
        says_dead(lone, 2, 1, 3);
        lone_serf_run(lone, SECONDS(3000));
        assert_in_range(host_logged_times(lone->host, "attempting reconnect to m2 10.0.0.2:7946"),
                        rows[i].least, rows[i].most);
        lone_serf_free(lone);
    }
}

TEST(who_has_left_is_not_looked_for)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 2);
    says_dead(lone, 2, 1, 2);
    lone_serf_run(lone, SECONDS(600));
    assert_false(host_logged(lone->host, "attempting reconnect"));
    lone_serf_free(lone);
}

TEST(a_member_that_is_forgotten_is_reported_after_a_second_of_quiet_too)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    lone_serf_run(lone, SECONDS(2));
    says_leave(lone, "m2", 5, true);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-failed m2\nmember-reap m2\n");
    assert_int_equal(lone->serf->changes.count, 0); /* what was reported takes no room */
    lone_serf_free(lone);
}

TEST(who_failed_came_back_and_failed_again_is_no_news)
{
    struct lone_serf *lone = patient(4);
    says_dead(lone, 2, 1, 4);
    lone_serf_run(lone, SECONDS(2));
    says_alive(lone, 2, 2);
    says_dead(lone, 2, 2, 4);
    lone_serf_run(lone, SECONDS(2));
    assert_string_equal(events(lone), "member-failed m2\n");
    lone_serf_free(lone);
}

TEST(without_a_period_no_event_waits)
{
    struct serf_config config = lone_serf_config();
    config.quiescent_period = config.user_quiescent_period = SECONDS(1);
    struct lone_serf *lone = lone_serf_new(&config);
    struct buffer error;
    buffer_init(&error, 256);
    buffer_reset(&lone->host->events);
    says_alive(lone, 2, 1);
    assert_true(
        serf_user_event(lone->serf, lone->network->now, span_text("e"), SPAN_EMPTY, true, &error));
    host_drain(lone->network, lone->host);
    assert_string_equal(events(lone), "member-join m2\nuser e \n");
    buffer_fini(&error);
    lone_serf_free(lone);
}

/* Or a cluster with much coming and going would need ever more memory. */
TEST(the_place_of_a_forgotten_member_is_used_again)
{
    struct serf_config config = lone_serf_config();
    config.reconnect_timeout = SECONDS(60);
    config.swim.probe_interval = SECONDS(1);
    struct lone_serf *lone = lone_serf_new(&config);
    for (uint32_t member = 2; member < 12; member++) {
        says_alive(lone, member, 1);
        says_dead(lone, member, 1, 1);
        lone_serf_run(lone, SECONDS(100));
    }
    assert_int_equal(host_count(lone->host, STATUS_FAILED), 0);
    assert_in_range(lone->serf->swim.table.slot_count, 1, 3);
    lone_serf_free(lone);
}

TEST(two_members_with_one_name_are_reported)
{
    struct lone_serf *lone = lone_serf_new(NULL);
    lone_serf_meets(lone, 4);
    m2_says_alive_elsewhere(lone);
    lone_serf_run(lone, SECONDS(10));
    assert_true(host_logged(lone->host, "serf: Name conflict for 'm2' both 10.0.0.2:7946 and "
                                        "10.0.0.99:7946 are claiming"));
    lone_serf_free(lone);
}
