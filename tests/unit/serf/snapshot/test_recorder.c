/* Tests when a member writes snapshot records, and how its next instance restores the clocks (Serf
 * specification, 8.1 and 8.2). */
#include "unit_test.h"

#include "serf_node.h"

static struct serf_node *recording_node(void)
{
    struct serf_config config = serf_node_config();
    config.record = true;
    return serf_node_new(&config);
}

static bool has_recorded(struct serf_node *node, const char *line)
{
    return strstr(buffer_text(&node->host->snapshot), line) != NULL;
}

static void restart(struct serf_node *node)
{
    struct serf_config config = serf_node_config();
    config.record = true;
    network_kill(node->network, node->host);
    node->serf = network_start(node->network, 0, "m1", &config)->serf;
}

TEST(member_clock_is_recorded_half_a_second_after_it_advances)
{
    struct serf_node *node = recording_node();
    serf_node_run(node, SECONDS(1));
    serf_node_receive_join(node, "m2", 40);
    serf_node_receive_join(node, "m2", 41);
    serf_node_run(node, SECONDS(1) / 2 - 1);
    assert_false(has_recorded(node, "clock: 4"));
    serf_node_run(node, 1);
    assert_false(has_recorded(node, "clock: 40\n"));
    assert_true(has_recorded(node, "clock: 41\n"));
    serf_node_receive_join(node, "m2", 42);
    serf_node_run(node, SECONDS(1));
    assert_true(has_recorded(node, "clock: 42\n"));
    serf_node_free(node);
}

TEST(clock_is_recorded_immediately_on_shutdown)
{
    struct serf_node *node = recording_node();
    serf_node_receive_join(node, "m2", 41);
    serf_record_clock(node->serf, node->network->now);
    host_drain(node->network, node->host);
    assert_true(has_recorded(node, "clock: 41\n"));
    serf_node_free(node);
}

TEST(restart_restores_the_clocks_and_redelivers_nothing)
{
    struct serf_node *node = recording_node();
    struct serf_stats stats;
    serf_node_receive_join(node, "m2", 41);
    serf_node_receive_event(node, "e", "", 60);
    serf_node_receive_query(node, 1, 70);
    serf_node_run(node, SECONDS(1));
    restart(node);
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.member_time, 42);
    assert_int_equal(stats.event_time, 61);
    assert_int_equal(stats.query_time, 71);
    serf_node_add_peers(node, 4);
    serf_node_receive_event(node, "e", "", 60);
    serf_node_receive_query(node, 1, 70);
    serf_node_run(node, SECONDS(1));
    assert_string_equal(buffer_text(&node->host->events), "");
    assert_int_equal(serf_node_count_sent(node, SERF_QUERY, "q"), 0);
    serf_node_receive_event(node, "e", "", 61);
    serf_node_receive_query(node, 1, 71);
    assert_string_equal(buffer_text(&node->host->events), "user e \nquery q  from m9\n");
    serf_node_free(node);
}

/* The driver writes urgent records before the application sees the event. Otherwise a crash at that
 * point would deliver the event twice. */
TEST(delivery_and_leave_records_are_urgent)
{
    struct serf_config config = serf_node_config();
    config.record = true;
    config.coalesce_period = config.user_coalesce_period = SECONDS(3);
    config.quiescent_period = config.user_quiescent_period = SECONDS(1);
    struct serf_node *node = serf_node_new(&config);
    struct buffer urgent, other, error;
    struct effect effect;
    buffer_init(&urgent, 4096);
    buffer_init(&other, 4096);
    buffer_init(&error, 256);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    serf_node_add_peers(node, 3);
    uint64_t now = node->network->now;
    assert_true(serf_user_event(node->serf, now, span_text("e"), SPAN_EMPTY, false, &error));
    assert_true(serf_user_event(node->serf, now, span_text("held"), SPAN_EMPTY, true, &error));
    assert_true(serf_query(node->serf, now, &parameters, &error) > 0);
    serf_flush_events(node->serf, now);
    serf_leave(node->serf, now);
    while (serf_next_effect(node->serf, &effect))
        if (effect.kind == EFFECT_RECORD)
            buffer_append_span(effect.record.urgent ? &urgent : &other, effect.record.lines);
    assert_true(span_starts_with(buffer_span(&urgent),
                                 "# event-done: 1 192205030\n# event-sent: 1 192205030 "));
    assert_string_equal(strstr(buffer_text(&urgent), "event-clock"),
                        "event-clock: 1\nquery-clock: 1\n"
                        "# event-done: 2 961777999 5907944842451900953\nevent-clock: 2\nleave\n");
    assert_null(strstr(buffer_text(&other), "done"));
    buffer_fini(&urgent);
    buffer_fini(&other);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(delivered_event_keeps_its_coalesce_flag)
{
    struct serf_config config = serf_node_config();
    config.user_coalesce_period = config.user_quiescent_period = SECONDS(1);
    struct serf_node *node = serf_node_new(&config);
    struct buffer error;
    struct effect effect;
    uint32_t seen = 0;
    buffer_init(&error, 256);
    for (int coalesce = 0; coalesce < 2; coalesce++)
        assert_true(serf_user_event(node->serf, node->network->now,
                                    span_text(coalesce ? "held" : "e"), SPAN_EMPTY, coalesce,
                                    &error));
    serf_flush_events(node->serf, node->network->now);
    while (serf_next_effect(node->serf, &effect))
        if (effect.kind == EFFECT_USER_EVENT) {
            assert_int_equal(effect.user.coalesce, span_equal_text(effect.user.name, "held"));
            seen++;
        }
    assert_int_equal(seen, 2);
    buffer_fini(&error);
    serf_node_free(node);
}
