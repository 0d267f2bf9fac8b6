/* Tests one member's verdicts and their limits. tests/sim/test_exclusions.py covers clusters. */
#include "swim_node.h"

#include "unit_test.h"

#include <stdio.h>

#define MS(count) ((uint64_t)(count) * NANOSECONDS_PER_MS)

static struct swim_node *node;

/* The failure detector is off, so that every ping and stream belongs to the module. */
static void start_after_probes(uint32_t probes, uint32_t last, uint64_t failover_time)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = config.gossip_interval = 0;
    config.failover_time = failover_time;
    node = swim_node_new(1, &config);
    node->auto_ack = true;
    for (uint32_t probe = 0; probe < probes; probe++)
        reachability_note_round_trip(node->swim, MS(1));
    for (uint32_t member = 2; member <= last; member++)
        swim_node_receive_alive_with(node, member, 1, 5 | VSN_FLAG_OVERLAY, "");
    swim_node_run(node, MS(3000));
    node->auto_ack = false;
    swim_node_clear(node);
}

static void start(uint32_t last, uint64_t failover_time)
{
    start_after_probes(4, last, failover_time);
}

static int tear_down(void **state)
{
    (void)state;
    swim_check_invariants(node->swim);
    swim_node_free(node);
    return 0;
}

#define NODE_TEST(name) TEST_F(name, NULL, tear_down)

static void alert(uint32_t member, uint32_t round_trip_ms)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    const struct nack_message message = {.silent = span_text(name), .round_trip_ms = round_trip_ms};
    swim_node_receive(node, 2, MESSAGE_NACK, &nack_structure, &message);
}

/* Lets the peers answer or be silent for a while. Returns whether m2 is then unreachable. */
static bool run(bool peers_answer, uint32_t milliseconds)
{
    node->auto_ack = peers_answer;
    swim_node_clear(node);
    swim_node_run(node, MS(milliseconds));
    return swim_node_record(node, 2)->unreachable;
}

NODE_TEST(without_the_setting_there_is_no_timer_and_alerts_are_ignored)
{
    start(3, 0);
    alert(2, 0);
    swim_node_run(node, MS(5000));
    assert_false(timer_armed(&node->swim->reachability.timer));
    assert_int_equal(node->sent_count + node->opened_count, 0);
}

NODE_TEST(a_verdict_starts_no_suspicion_and_reports_nothing)
{
    start(2, MS(500));
    assert_true(run(false, 60000));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(swim_stats(node->swim).health, 0);
    for (int kind = EFFECT_SWIM_JOIN; kind <= EFFECT_SWIM_DUPLICATE_NAME; kind++)
        assert_int_equal(node->reports[kind].count, 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), 3);
}

static bool is_unreachable_if_handshakes_fail_with(enum error_code code)
{
    for (int i = 0; i < 200; i++) {
        run(false, 10);
        if (node->opened_count > 0)
            swim_stream_failed(node->swim, node->opened[0].stream, code, "connection refused");
    }
    return run(false, 0);
}

NODE_TEST(only_the_code_of_a_refusal_counts_as_an_answer)
{
    start(2, MS(500));
    assert_false(is_unreachable_if_handshakes_fail_with(ERROR_CONNECTION_REFUSED));
    assert_true(is_unreachable_if_handshakes_fail_with(ERROR_UNSPECIFIED));
}

NODE_TEST(the_hold_down_doubles_up_to_its_limit_and_is_forgotten)
{
    static const uint32_t seconds[] = {0, 10, 20, 40, 80, 80};
    start(2, MS(500));
    for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
        assert_true(run(false, 500));
        assert_true(i == 0 || run(true, seconds[i] * 1000 - 500));
        assert_false(run(true, 1500));
    }
    run(true, 300 * 1000);
    assert_true(run(false, 500));
    assert_false(run(true, 500));
}

static uint64_t held_down_until(void)
{
    return swim_held_down_until(node->swim, swim_find_member(node->swim, span_text("m2")));
}

NODE_TEST(a_hold_down_has_an_end_only_while_the_member_answers)
{
    start(2, MS(500));
    for (int verdict = 1; verdict <= 2; verdict++) {
        assert_false(run(true, 1000));
        assert_int_equal(held_down_until(), 0);
        assert_true(run(false, 2000));
        assert_int_equal(held_down_until(), 0);
    }
    assert_true(run(true, 3000));
    uint64_t left = held_down_until() - node->swim->core->now;
    assert_in_range(left, MS(6500), MS(7500));
    assert_true(run(true, (uint32_t)(left / MS(1)) - 1));
    assert_false(run(true, 500));
    assert_int_equal(held_down_until(), 0);
}

NODE_TEST(a_member_that_fails_and_returns_is_reachable_and_not_held_down)
{
    start(2, MS(500));
    assert_true(run(false, 500));
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_alive_with(node, 2, 2, 5 | VSN_FLAG_OVERLAY, "");
    assert_false(swim_node_record(node, 2)->unreachable);
    assert_int_equal(swim_metrics(node->swim)->unreachable, 0);
    run(true, 500);
    assert_true(run(false, 500));
    assert_false(run(true, 500));
}

NODE_TEST(alerts_about_oneself_or_an_unknown_member_are_ignored)
{
    start(3, MS(500));
    alert(1, 0);
    alert(99, 0);
    assert_int_equal(node->sent_count, 0);
}

NODE_TEST(repeated_alerts_do_not_hasten_a_verdict)
{
    start(3, MS(500));
    for (int i = 0; i < 100; i++)
        alert(2, 0);
    assert_int_equal(node->sent_count, 1);
    assert_false(run(false, 120));
    assert_true(run(false, 10));
}

NODE_TEST(a_member_that_has_probed_once_verifies_an_alert_as_fast_as_any_other)
{
    start_after_probes(1, 3, MS(500));
    alert(2, 0);
    assert_false(run(false, 120));
    assert_true(run(false, 10));
}

/* The first peer arrives, and misses its first heartbeat, which times out after at most 600 ms.
 * Returns whether it is unreachable before the answer to a retry could come from 400 ms away. */
static bool excludes_a_new_successor_early(uint32_t probes)
{
    start_after_probes(probes, 1, MS(500));
    swim_node_receive_alive_with(node, 2, 1, 5 | VSN_FLAG_OVERLAY, "");
    return run(false, 600 + 400);
}

NODE_TEST(after_three_probes_a_new_successor_may_still_be_in_another_region)
{
    assert_false(excludes_a_new_successor_early(3));
    assert_true(run(false, 2000));
}

NODE_TEST(after_four_probes_a_new_successor_is_taken_to_be_no_farther_than_their_targets)
{
    assert_true(excludes_a_new_successor_early(4));
}

NODE_TEST(a_reported_round_trip_delays_the_verdict_up_to_a_limit)
{
    start(3, MS(500));
    alert(2, UINT32_MAX);
    assert_false(run(false, 1050));
    assert_true(run(false, 100));
}

/* The third attempt leaves after two retry intervals, of 42 ms and half a round trip each. */
NODE_TEST(the_last_attempt_before_a_verdict_has_time_for_its_answer)
{
    start(3, MS(500));
    member_at(&node->core.table, swim_find_member(node->swim, span_text("m2")))->near = 0;
    alert(2, 200);
    assert_false(run(false, 2 * (42 + 100) + 200));
    assert_true(run(false, 100));
}

NODE_TEST(heartbeats_go_to_a_limited_number_of_successors)
{
    start(40, MS(500));
    run(true, 100);
    assert_int_equal(node->sent_count, REACHABILITY_SUCCESSORS_MAX);
}

NODE_TEST(a_flood_of_alerts_stays_within_the_limits)
{
    enum { LAST = REACHABILITY_WATCHES_MAX + 40 };
    uint32_t alerts_sent = 0;
    start(LAST, MS(500));
    for (uint32_t member = 2; member <= LAST; member++)
        alert(member, 0);
    assert_int_equal(node->swim->reachability.watch_count, REACHABILITY_WATCHES_MAX);
    for (int i = 0; i < 300; i++) {
        run(false, 10);
        alerts_sent += swim_node_count_sent(node, MESSAGE_NACK, 0);
        assert_true(swim_stats(node->swim).streams <= node->swim->config.streams_max / 2);
    }
    assert_in_range(alerts_sent, 1, REACHABILITY_ALERT_BURST + 3 * REACHABILITY_ALERTS_PER_S);
    assert_int_equal(swim_metrics(node->swim)->unreachable, REACHABILITY_WATCHES_MAX);
}

/* The farthest member that was probed is 400 ms away. */
NODE_TEST(a_near_member_gets_the_short_round_trip_estimate)
{
    start(3, MS(500));
    reachability_note_round_trip(node->swim, MS(400));
    member_at(&node->core.table, swim_find_member(node->swim, span_text("m2")))->near = 1;
    member_at(&node->core.table, swim_find_member(node->swim, span_text("m3")))->near = 0;
    alert(2, 400);
    alert(3, 400);
    assert_true(run(false, 150));
    assert_false(swim_node_record(node, 3)->unreachable);
    run(false, 800);
    assert_true(swim_node_record(node, 3)->unreachable);
}

static void lose_members(uint32_t last)
{
    start(last, MS(500));
    for (uint32_t member = 2; member <= last; member++)
        alert(member, 0);
    run(false, 3000);
    assert_int_equal(swim_metrics(node->swim)->unreachable, last - 1);
}

/* Three seconds is how long ARP holds a datagram. */
static void assert_pings_are_paced(uint32_t silent)
{
    bool was_pinged[UINT8_MAX + 1] = {false};
    uint32_t pinged = 0;
    for (int period = 0; period < 4; period++) {
        run(false, 3000);
        assert_in_range(node->sent_count, 1, 4 * REACHABILITY_RECHECK_PINGS_PER_S);
        for (uint32_t i = 0; i < node->sent_count; i++) {
            pinged += !was_pinged[node->sent[i].to];
            was_pinged[node->sent[i].to] = true;
        }
    }
    assert_int_equal(pinged, silent);
}

NODE_TEST(unreachable_members_share_a_limited_rate_of_pings_and_each_gets_its_turn)
{
    lose_members(201);
    assert_pings_are_paced(200);
}

NODE_TEST(the_rate_is_also_limited_if_all_successors_are_silent_and_none_gets_a_verdict)
{
    start(40, MS(500));
    run(false, 3000);
    assert_int_equal(swim_metrics(node->swim)->unreachable, 0);
    assert_pings_are_paced(REACHABILITY_SUCCESSORS_MAX);
}

NODE_TEST(a_few_unreachable_members_are_pinged_at_every_recheck)
{
    lose_members(6);
    run(false, 4000);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 0), 5 * 10);
}

NODE_TEST(one_of_many_unreachable_members_returns_with_its_next_handshake)
{
    lose_members(65);
    for (int i = 0; i < 41; i++) {
        run(false, 10);
        for (uint32_t k = 0; k < node->opened_count; k++)
            if (node->opened[k].to == 2)
                swim_stream_opened(node->swim, node->opened[k].stream);
    }
    assert_false(run(false, 0));
}
