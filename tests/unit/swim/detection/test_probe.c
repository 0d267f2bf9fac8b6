/* Tests the probe cycle of the failure detector (SWIM; Lifeguard; memberlist specification, section
 * 7): the timing of probes, the fallback to indirect and TCP pings, and the local health score. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#include <stdlib.h>
#include <string.h>

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

static uint32_t number_of(const char *name)
{
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

/* --- local health (a higher score is worse) --- */

TEST(failed_probe_without_helpers_raises_the_health_score_by_one)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(990));
    assert_int_equal(node->swim->local_member.health, 0);
    swim_node_run(node, MS(20));
    assert_int_equal(node->swim->local_member.health, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_free(node);
}

TEST(each_missing_nack_raises_the_health_score_by_one)
{
    for (uint32_t nacks = 0; nacks <= 3; nacks++) {
        struct swim_node *node = swim_node_with_peers(6, NULL);
        uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
        swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
        for (uint32_t i = 0; i < nacks; i++)
            swim_node_receive_nack(node, 3, sequence);
        swim_node_receive_nack(node, 3, sequence + 1); /* belongs to another probe */
        swim_node_run(node, MS(560));
        assert_int_equal(node->swim->local_member.health, 3 - nacks);
        swim_node_free(node);
    }
}

TEST(surplus_nacks_do_not_lower_the_health_score)
{
    struct swim_node *node = swim_node_with_peers(6, NULL);
    node->swim->local_member.health = 2;
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    /* There are only three helpers, so two are duplicated or forged. */
    for (uint32_t i = 0; i < 5; i++)
        swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, S(3));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0) > 0, true);
    assert_int_equal(node->swim->local_member.health, 2);
    swim_node_free(node);
}

TEST(nack_from_the_only_helper_leaves_the_health_score_unchanged)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, MS(510));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), 1);
    assert_int_equal(node->swim->local_member.health, 0);
    swim_node_free(node);
}

TEST(ack_lowers_the_health_score_by_one)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    node->swim->local_member.health = 2;
    node->auto_ack = true;
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->local_member.health, 1);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->local_member.health, 0);
    swim_node_free(node);
}

TEST(health_score_stays_below_the_maximum_multiplier)
{
    struct swim_node *node = swim_node_with_peers(9, NULL);
    for (uint32_t i = 1; i <= 20; i++) {
        swim_node_receive_suspect(node, 1, local_incarnation(node->swim), 3);
        assert_int_equal(node->swim->local_member.health, i < 7 ? i : 7);
    }
    swim_node_free(node);
}

TEST(health_score_scales_the_probe_interval)
{
    for (uint32_t health = 0; health < 8; health++) {
        struct swim_node *node = swim_node_with_peers(3, NULL);
        node->swim->local_member.health = health;
        uint64_t began = swim_node_next_sent(node, MESSAGE_PING)->at;
        uint32_t failed = node->swim->probe.member;
        const struct member_record *record = member_at(&node->core.table, failed);
        assert_int_equal(record->state, NODE_ALIVE);
        swim_node_run(node, began + S(1) * (health + 1) - MS(10) - node->core.now);
        assert_int_equal(record->state, NODE_ALIVE);
        swim_node_run(node, MS(70)); /* includes the grace period for late nacks */
        assert_int_equal(record->state, NODE_SUSPECT);
        swim_node_free(node);
    }
}

/* --- timing --- */

/* Checks that one peer is probed in each interval, and each between once and `most` times in a
 * cycle of the schedule. */
static void check_cycles(uint32_t peers, int cycle, uint32_t most)
{
    struct swim_node *node = swim_node_with_peers(1 + peers, NULL);
    node->auto_ack = true;
    swim_node_run(node, S(60)); /* The probes that went unanswered are over. */
    const struct sent_message *ping = swim_node_next_sent(node, MESSAGE_PING);
    for (int round = 0; round < 3; round++) {
        uint32_t times[22] = {};
        for (int i = 0; i < cycle; i++) {
            uint64_t last = ping->at;
            times[number_of(ping->node)]++;
            assert_int_equal(ping->to, number_of(ping->node));
            ping = swim_node_next_sent(node, MESSAGE_PING);
            assert_true(ping->at - last == S(1));
        }
        for (uint32_t member = 2; member <= 1 + peers; member++)
            assert_true(times[member] >= 1 && times[member] <= most);
    }
    swim_node_free(node);
}

TEST(each_member_is_probed_in_every_cycle_at_the_probe_interval)
{
    check_cycles(7, 7, 1);
    check_cycles(16, 16, 1);
    check_cycles(20, 32, 2);
}

struct range {
    uint64_t first, last;
};

static void widen(struct range *range, uint64_t at)
{
    range->first = at < range->first ? at : range->first;
    range->last = at > range->last ? at : range->last;
}

/* Without jitter, members that start together would all probe and push/pull at the same instant. */
TEST(first_probe_and_first_push_pull_are_staggered)
{
    struct range probes = {UINT64_MAX, 0}, push_pulls = probes;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct swim_node *node = swim_node_new(seed, NULL);
        uint64_t started = node->core.now;
        node->auto_ack = true;
        swim_node_receive_alive(node, 2, 1);
        timer_cancel(&node->core.timers, &node->swim->anti_entropy.churn_timer);
        widen(&probes, swim_node_next_sent(node, MESSAGE_PING)->at - started);
        swim_node_run(node, S(61));
        widen(&push_pulls, node->opened[0].at - started);
        swim_node_free(node);
    }
    assert_true(probes.first >= MS(500) && probes.first < MS(600));
    assert_true(probes.last > MS(900) && probes.last <= MS(1000));
    assert_true(push_pulls.first >= S(30) && push_pulls.first < S(36));
    assert_true(push_pulls.last > S(54) && push_pulls.last < S(60));
}

TEST(suspects_are_probed_but_dead_and_left_members_are_not)
{
    struct swim_node *node = swim_node_with_peers(6, NULL);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 1, 6);
    swim_node_receive_dead(node, 3, 1, 6);
    swim_node_receive_dead(node, 4, 1, 4);
    swim_node_clear(node);
    swim_node_run(node, S(10));
    assert_true(swim_node_count_sent(node, MESSAGE_PING, 2) >= 2);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 3), 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 1), 0);
    assert_true(swim_node_count_sent(node, MESSAGE_PING, 5) >= 2);
    swim_node_free(node);
}

TEST(ping_to_a_suspect_carries_the_suspect_message)
{
    struct swim_node *node = swim_node_with_peers(5, NULL);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 5, 6);
    swim_node_run(node, S(5)); /* The broadcast has finished by now. */
    swim_node_clear(node);
    const struct sent_message *ping;
    do
        ping = swim_node_next_sent(node, MESSAGE_PING);
    while (ping->to != 2);
    const struct sent_message *suspect = swim_node_last_sent(node, MESSAGE_SUSPECT, 2);
    assert_int_equal(suspect->datagram, ping->datagram);
    assert_int_equal(suspect->incarnation, 5);
    assert_string_equal(suspect->from, "m1");
    swim_node_free(node);
}

TEST(tick_during_a_probe_starts_the_next_probe_when_it_ends)
{
    struct swim_node *node = swim_node_with_peers(5, NULL);
    node->swim->local_member.health = 3;
    swim_node_next_sent(node, MESSAGE_PING);
    uint32_t sequence = node->swim->probe.sequence;
    swim_node_run(node, MS(2500));
    swim_node_receive_ack(node, 2, sequence);
    swim_node_clear(node);
    swim_node_run(node, MS(1));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 0), 1);
    swim_node_free(node);
}

/* --- unanswered pings --- */

TEST(indirect_pings_are_sent_after_the_probe_timeout)
{
    for (uint32_t last = 2; last <= 8; last++) {
        struct swim_node *node = swim_node_with_peers(last, NULL);
        uint32_t asked = 0;
        bool seen[9] = {false};
        const struct sent_message *ping = swim_node_next_sent(node, MESSAGE_PING);
        uint32_t target = number_of(ping->node), sequence = ping->sequence;
        swim_node_run(node, MS(499));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), 0);
        assert_int_equal(node->opened_count, 0);
        swim_node_run(node, MS(1));
        for (uint32_t i = 0; i < node->sent_count; i++) {
            const struct sent_message *sent = &node->sent[i];
            if (sent->type != MESSAGE_INDIRECT_PING)
                continue;
            assert_int_equal(sent->target, target);
            assert_int_equal(number_of(sent->node), target);
            assert_int_equal(sent->sequence, sequence);
            assert_true(sent->nack && sent->to != target && sent->to != 1 && !seen[sent->to]);
            seen[sent->to] = true;
            asked++;
        }
        assert_int_equal(asked, last - 2 < 3 ? last - 2 : 3);
        assert_int_equal(node->opened_count, 1); /* the TCP fallback ping */
        assert_int_equal(node->opened[0].to, target);
        swim_node_free(node);
    }
}

TEST(indirect_checks_sets_the_number_of_helpers)
{
    static const uint32_t rows[][2] = {{0, 0}, {5, 5}, {16, 16}, {30, 16}}; /* configured, actual */
    for (size_t i = 0; i < 4; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.indirect_checks = rows[i][0];
        config.tcp_pings = i % 2;
        struct swim_node *node = swim_node_with_peers(40, &config);
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_run(node, MS(500));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), rows[i][1]);
        assert_int_equal(node->opened_count, i % 2);
        swim_node_free(node);
    }
}

TEST(only_alive_members_are_used_as_helpers)
{
    struct swim_node *node = swim_node_with_peers(5, NULL);
    swim_node_receive_suspect(node, 2, 1, 5);
    swim_node_receive_dead(node, 3, 1, 5);
    swim_node_receive_dead(node, 4, 1, 4);
    swim_node_clear(node);
    for (const struct sent_message *ping;
         (ping = swim_node_next_sent(node, MESSAGE_PING))->to != 2;)
        swim_node_receive_ack(node, ping->to, ping->sequence);
    swim_node_run(node, S(8));
    assert_true(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 2) > 0);
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_true(node->sent[i].type != MESSAGE_INDIRECT_PING || node->sent[i].to == 5);
    swim_node_free(node);
}

TEST(indirect_ack_ends_the_probe_without_a_round_trip_sample)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    uint32_t before = node->round_trips;
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_run(node, MS(700));
    swim_node_receive_ack(node, 3, sequence + 1);
    assert_int_equal(node->swim->probe.phase, PROBE_INDIRECT);
    swim_node_receive_ack(node, 3, sequence);
    assert_int_equal(node->swim->probe.phase, PROBE_IDLE);
    assert_int_equal(node->round_trips, before);
    sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    uint64_t probed = node->swim->metrics.probes.sum;
    swim_node_run(node, MS(30));
    swim_node_receive_ack(node, 3, sequence);
    assert_int_equal(node->swim->metrics.probes.sum - probed, MS(30));
    assert_int_equal(node->round_trips, before + 1);
    assert_int_equal(node->round_trip, MS(30));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0), 0);
    swim_node_free(node);
}

TEST(send_failure_triggers_indirect_pings_immediately)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    uint32_t target = swim_node_next_sent(node, MESSAGE_PING)->to;
    struct endpoint other, to;
    endpoint_from_text(&other, target == 2 ? "10.0.0.3" : "10.0.0.2", 7946);
    endpoint_from_text(&to, target == 2 ? "10.0.0.2" : "10.0.0.3", 7946);
    swim_packet_failed(node->swim, &other);
    swim_node_drain(node);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), 0);
    swim_packet_failed(node->swim, &to);
    swim_node_drain(node);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, target), 1);
    swim_node_free(node);
}

TEST(member_that_refutes_during_a_failed_probe_is_not_suspected)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(800));
    swim_node_receive_alive(node, 2, 2);
    swim_node_run(node, MS(300));
    assert_true(node->swim->local_member.health > 0); /* The probe has failed. */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* Behind NAT, the source address of a ping is not the address to reply to. */
TEST(pings_carry_the_reply_address)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_PING)->source, 1);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->source, 1);
    swim_node_free(node);
}

/* --- older protocol versions --- */

TEST(nacks_and_tcp_pings_depend_on_the_protocol_version)
{
    for (uint8_t version = 2; version <= 5; version++) {
        struct swim_node *node = swim_node_with_peers(3, NULL);
        swim_node_receive_alive_with(node, 2, 2, version, "");
        swim_node_receive_alive_with(node, 3, 2, version, "");
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_clear(node);
        assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->nack, version >= 4);
        assert_int_equal(node->opened_count, version >= 3);
        swim_node_run(node, MS(600));
        assert_int_equal(node->swim->local_member.health,
                         1); /* whether or not a nack was expected */
        swim_node_free(node);
    }
}
