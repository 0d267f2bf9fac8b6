/* When a member records what must survive a restart, and what its next instance makes of the clocks
 * (Serf specification, 8.1 and 8.2). */
#include "unit_test.h"

#include "lone_serf.h"

static struct lone_serf *recording(void)
{
    struct serf_config config = lone_serf_config();
    config.record = true;
    return lone_serf_new(&config);
}

static bool has_recorded(struct lone_serf *lone, const char *line)
{
    return strstr(buffer_text(&lone->host->snapshot), line) != NULL;
}

static void restarts(struct lone_serf *lone)
{
    struct serf_config config = lone_serf_config();
    config.record = true;
    network_kill(lone->network, lone->host);
    lone->serf = network_start(lone->network, 0, "m1", &config)->serf;
}

TEST(the_member_clock_is_recorded_half_a_second_after_it_has_moved)
{
    struct lone_serf *lone = recording();
    lone_serf_run(lone, SECONDS(1));
    says_join(lone, "m2", 40);
    says_join(lone, "m2", 41);
    lone_serf_run(lone, SECONDS(1) / 2 - 1);
    assert_false(has_recorded(lone, "clock: 4"));
    lone_serf_run(lone, 1);
    assert_false(has_recorded(lone, "clock: 40\n"));
    assert_true(has_recorded(lone, "clock: 41\n"));
    says_join(lone, "m2", 42);
    lone_serf_run(lone, SECONDS(1));
    assert_true(has_recorded(lone, "clock: 42\n"));
    lone_serf_free(lone);
}

TEST(a_member_that_stops_records_its_clock_immediately)
{
    struct lone_serf *lone = recording();
    says_join(lone, "m2", 41);
    serf_record_clock(lone->serf, lone->network->now);
    host_drain(lone->network, lone->host);
    assert_true(has_recorded(lone, "clock: 41\n"));
    lone_serf_free(lone);
}

TEST(after_a_restart_the_clocks_go_on_and_nothing_comes_twice)
{
    struct lone_serf *lone = recording();
    struct serf_stats stats;
    says_join(lone, "m2", 41);
    says_event(lone, "e", "", 60);
    says_query(lone, 1, 70);
    lone_serf_run(lone, SECONDS(1));
    restarts(lone);
    serf_stats(lone->serf, &stats);
    assert_int_equal(stats.member_time, 42);
    assert_int_equal(stats.event_time, 61);
    assert_int_equal(stats.query_time, 71);
    lone_serf_meets(lone, 4);
    says_event(lone, "e", "", 60);
    says_query(lone, 1, 70);
    lone_serf_run(lone, SECONDS(1));
    assert_string_equal(buffer_text(&lone->host->events), "");
    assert_int_equal(lone->sent_count, 0);
    says_event(lone, "e", "", 61);
    says_query(lone, 1, 71);
    assert_string_equal(buffer_text(&lone->host->events), "user e \nquery q  from m9\n");
    lone_serf_free(lone);
}

/* A host writes them before the application has seen what they are about: a crash right after that
 * would have it delivered twice. */
TEST(what_was_delivered_and_a_leave_are_urgent)
{
    struct serf_config config = lone_serf_config();
    config.record = true;
    config.coalesce_period = config.user_coalesce_period = SECONDS(3);
    config.quiescent_period = config.user_quiescent_period = SECONDS(1);
    struct lone_serf *lone = lone_serf_new(&config);
    struct buffer urgent, other, error;
    struct effect effect;
    buffer_init(&urgent, 4096);
    buffer_init(&other, 4096);
    buffer_init(&error, 256);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    lone_serf_meets(lone, 3);
    uint64_t now = lone->network->now;
    assert_true(serf_user_event(lone->serf, now, span_text("e"), SPAN_EMPTY, false, &error));
    assert_true(serf_user_event(lone->serf, now, span_text("held"), SPAN_EMPTY, true, &error));
    assert_true(serf_query(lone->serf, now, &parameters, &error) > 0);
    serf_release_events(lone->serf, now);
    serf_leave(lone->serf, now);
    while (serf_next_effect(lone->serf, &effect))
        if (effect.kind == EFFECT_RECORD)
            buffer_append_span(effect.record.urgent ? &urgent : &other, effect.record.lines);
    assert_string_equal(buffer_text(&urgent),
                        "event-clock: 1\nquery-clock: 1\n# events-delivered\nleave\n");
    assert_null(strstr(buffer_text(&other), "delivered"));
    buffer_fini(&urgent);
    buffer_fini(&other);
    buffer_fini(&error);
    lone_serf_free(lone);
}

TEST(of_a_coalesced_event_it_is_reported_that_it_was)
{
    struct serf_config config = lone_serf_config();
    config.user_coalesce_period = config.user_quiescent_period = SECONDS(1);
    struct lone_serf *lone = lone_serf_new(&config);
    struct buffer error;
    struct effect effect;
    uint32_t seen = 0;
    buffer_init(&error, 256);
    for (int coalesce = 0; coalesce < 2; coalesce++)
        assert_true(serf_user_event(lone->serf, lone->network->now,
                                    span_text(coalesce ? "held" : "e"), SPAN_EMPTY, coalesce,
                                    &error));
    serf_release_events(lone->serf, lone->network->now);
    while (serf_next_effect(lone->serf, &effect))
        if (effect.kind == EFFECT_USER_EVENT) {
            assert_int_equal(effect.user.coalesce, span_equal_text(effect.user.name, "held"));
            seen++;
        }
    assert_int_equal(seen, 2);
    buffer_fini(&error);
    lone_serf_free(lone);
}
