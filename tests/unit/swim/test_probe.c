/* Tests the probe cycle of the failure detector (SWIM; Lifeguard; memberlist specification, section
 * 7): the probe order, the fallback to indirect and TCP pings, and the local health score. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#include <stdlib.h>
#include <string.h>

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n)*NANOSECONDS_PER_S)

/* Returns a node that knows m2 to m`last`, which do not answer pings. */
static struct swim_node *node_with_peers(uint32_t last)
{
    struct swim_node *node = swim_node_new(last, NULL);
    swim_node_add_peers(node, last);
    return node;
}

static struct swim_node *node_with_config(uint32_t last, const struct swim_config *config)
{
    struct swim_node *node = swim_node_new(last, config);
    swim_node_add_peers(node, last);
    return node;
}

static uint32_t number_of(const char *name)
{
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

/* --- local health (a higher score is worse) --- */

TEST(failed_probe_without_helpers_raises_the_health_score_by_one)
{
    struct swim_node *node = node_with_peers(2);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(990));
    assert_int_equal(node->swim->health, 0);
    swim_node_run(node, MS(20));
    assert_int_equal(node->swim->health, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_free(node);
}

TEST(each_missing_nack_raises_the_health_score_by_one)
{
    for (uint32_t nacks = 0; nacks <= 3; nacks++) {
        struct swim_node *node = node_with_peers(6);
        uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
        swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
        for (uint32_t i = 0; i < nacks; i++)
            swim_node_receive_nack(node, 3, sequence);
        swim_node_receive_nack(node, 3, sequence + 1); /* belongs to another probe */
        swim_node_run(node, MS(560));
        assert_int_equal(node->swim->health, 3 - nacks);
        swim_node_free(node);
    }
}

TEST(surplus_nacks_do_not_lower_the_health_score)
{
    struct swim_node *node = node_with_peers(6);
    node->swim->health = 2;
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    /* There are only three helpers, so two are duplicated or forged. */
    for (uint32_t i = 0; i < 5; i++)
        swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, S(3));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0) > 0, true);
    assert_int_equal(node->swim->health, 2);
    swim_node_free(node);
}

TEST(nack_from_the_only_helper_leaves_the_health_score_unchanged)
{
    struct swim_node *node = node_with_peers(3);
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, MS(510));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), 1);
    assert_int_equal(node->swim->health, 0);
    swim_node_free(node);
}

TEST(ack_lowers_the_health_score_by_one)
{
    struct swim_node *node = node_with_peers(3);
    node->swim->health = 2;
    node->auto_ack = true;
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->health, 1);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->health, 0);
    swim_node_free(node);
}

TEST(health_score_stays_below_the_maximum_multiplier)
{
    struct swim_node *node = node_with_peers(9);
    for (uint32_t i = 1; i <= 20; i++) {
        swim_node_receive_suspect(node, 1, swim_incarnation(node->swim), 3);
        assert_int_equal(node->swim->health, i < 7 ? i : 7);
    }
    swim_node_free(node);
}

TEST(health_score_scales_the_probe_interval)
{
    for (uint32_t health = 0; health < 8; health++) {
        struct swim_node *node = node_with_peers(3);
        node->swim->health = health;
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

/* --- probe order and timing --- */

TEST(each_member_is_probed_once_per_round_at_the_probe_interval)
{
    struct swim_node *node = node_with_peers(21);
    node->auto_ack = true;
    uint32_t key = node->swim->order.keys[0];
    const struct sent_message *ping;
    do
        ping = swim_node_next_sent(node, MESSAGE_PING);
    while (node->swim->order.keys[0] == key); /* until a new round begins */
    for (int round = 0; round < 3; round++) {
        uint32_t times[22] = {0};
        for (int i = 0; i < 20; i++) {
            uint64_t last = ping->at;
            times[number_of(ping->node)]++;
            assert_int_equal(ping->to, number_of(ping->node));
            ping = swim_node_next_sent(node, MESSAGE_PING);
            assert_true(ping->at - last == S(1));
        }
        for (uint32_t member = 2; member <= 21; member++)
            assert_int_equal(times[member], 1);
    }
    swim_node_free(node);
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
        timer_cancel(&node->core.timers, &node->swim->catch_up.timer);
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
    struct swim_node *node = node_with_peers(6);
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
    struct swim_node *node = node_with_peers(5);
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
    struct swim_node *node = node_with_peers(5);
    node->swim->health = 3;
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
        struct swim_node *node = node_with_peers(last);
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
        struct swim_node *node = node_with_config(40, &config);
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_run(node, MS(500));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), rows[i][1]);
        assert_int_equal(node->opened_count, i % 2);
        swim_node_free(node);
    }
}

TEST(only_alive_members_are_used_as_helpers)
{
    struct swim_node *node = node_with_peers(5);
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
    struct swim_node *node = node_with_peers(3);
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
    struct swim_node *node = node_with_peers(3);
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
    struct swim_node *node = node_with_peers(2);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(800));
    swim_node_receive_alive(node, 2, 2);
    swim_node_run(node, MS(300));
    assert_true(node->swim->health > 0); /* The probe has failed. */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* Behind NAT, the source address of a ping is not the address to reply to. */
TEST(pings_carry_the_reply_address)
{
    struct swim_node *node = node_with_peers(3);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_PING)->source, 1);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->source, 1);
    swim_node_free(node);
}

/* --- suspicion --- */

/* Returns the nanoseconds from the first suspect message until the member is declared dead. */
static uint64_t suspicion_duration(uint32_t last, uint32_t reporters, bool same)
{
    struct swim_config config;
    swim_config_lan(&config);
    /* The node must not confirm the suspicion with a probe of its own. */
    config.probe_interval = 0;
    struct swim_node *node = node_with_config(last, &config);
    node->swim->config.probe_interval = S(1);
    uint64_t began = node->core.now;
    for (uint32_t i = 0; i < reporters; i++)
        swim_node_receive_suspect(node, 2, 1, same ? 3 : 3 + i);
    while (swim_node_state_of(node, 2) == NODE_SUSPECT)
        swim_node_run(node, MS(1));
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    const struct sent_message *dead = swim_node_last_sent(node, MESSAGE_DEAD, 2);
    assert_string_equal(dead->from, "m1");
    assert_int_equal(dead->incarnation, 1);
    uint64_t took = node->core.now - began;
    swim_node_free(node);
    return took;
}

TEST(suspicion_timeout_shrinks_with_confirmations)
{
    assert_int_equal(suspicion_duration(10, 1, false), S(24));
    assert_int_equal(suspicion_duration(10, 2, false), MS(11381));
    assert_int_equal(suspicion_duration(10, 3, false), S(4));
    assert_int_equal(suspicion_duration(10, 6, false), S(4));
    /* Repeats from one reporter do not count. */
    assert_int_equal(suspicion_duration(10, 6, true), S(24));
}

TEST(suspicion_timeout_is_independent_of_cluster_size)
{
    assert_int_equal(suspicion_duration(100, 3, false), S(4));
    assert_int_equal(suspicion_duration(100, 1, false), S(24));
    assert_int_equal(suspicion_duration(3, 1, false), S(4)); /* too few members to confirm */
}

TEST(suspect_message_is_rebroadcast_once_per_counted_confirmation)
{
    struct swim_node *node = node_with_peers(10);
    static const char *const reporters[] = {"m3", "m4", "m5", "m5", "m5"};
    node->auto_ack = true;
    for (uint32_t i = 0; i < 5; i++) {
        /* The fourth and fifth reporters do not count. */
        swim_node_receive_suspect(node, 2, 1, 3 + i);
        swim_node_receive_suspect(node, 2, 1, 3);
        swim_node_clear(node);
        swim_node_run(node, MS(400));
        if (i < 3)
            assert_string_equal(swim_node_last_sent(node, MESSAGE_SUSPECT, 2)->from, reporters[i]);
        /* Skipping the node's direct messages to the suspect. */
        for (uint32_t k = 0; k < node->sent_count; k++)
            if (node->sent[k].type == MESSAGE_SUSPECT && node->sent[k].to != 2)
                assert_string_equal(node->sent[k].from, reporters[i]);
    }
    swim_node_free(node);
}

/* --- incarnations: stale messages change nothing --- */

TEST(suspect_or_dead_message_with_an_old_incarnation_is_ignored)
{
    struct swim_node *node = node_with_peers(10);
    node->auto_ack = true;
    swim_node_receive_alive(node, 2, 5);
    swim_node_receive_suspect(node, 2, 4, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_receive_dead(node, 2, 4, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_receive_suspect(node, 2, 5, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_suspect(node, 2, 4, 4); /* stale, so not a confirmation */
    swim_node_receive_suspect(node, 2, 4, 5);
    swim_node_run(node, S(23));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_dead(node, 2, 5, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_free(node);
}

TEST(only_a_higher_incarnation_revives_a_suspect_or_dead_member)
{
    struct swim_node *node = node_with_peers(10);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 1, 3);
    swim_node_receive_alive(node, 2, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_alive(node, 2, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_run(node, S(30));
    /* The suspicion timer was canceled. */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_receive_dead(node, 2, 2, 3);
    swim_node_receive_alive(node, 2, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_receive_alive(node, 2, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

TEST(suspect_or_dead_message_raises_the_known_incarnation)
{
    struct swim_node *node = node_with_peers(10);
    swim_node_receive_suspect(node, 2, 7, 3);
    swim_node_receive_alive(node, 2, 7);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_suspect(node, 2, 8, 4);
    swim_node_receive_alive(node, 2, 8);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_dead(node, 3, 9, 4);
    swim_node_receive_alive(node, 3, 9);
    assert_int_equal(swim_node_state_of(node, 3), NODE_DEAD);
    swim_node_free(node);
}

TEST(incarnation_too_high_to_refute_is_rejected)
{
    static const enum node_state states[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT};
    struct swim_node *node = node_with_peers(10);
    swim_node_receive_suspect(node, 2, INCARNATION_ACCUSED_MAX + 1, 3);
    swim_node_receive_dead(node, 2, INCARNATION_ACCUSED_MAX + 1, 3);
    for (int i = 0; i < 3; i++)
        swim_node_receive_state(node, 2, INCARNATION_ACCUSED_MAX + 1, states[i]);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(swim_node_record(node, 2)->incarnation, 1);
    swim_node_receive_suspect(node, 2, INCARNATION_ACCUSED_MAX, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    /* A member that is already above the limits may advance in bounded steps. */
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX + 1);
    assert_int_equal(swim_node_record(node, 2)->incarnation, INCARNATION_ALIVE_MAX);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX);
    assert_int_equal(swim_node_record(node, 2)->incarnation,
                     INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX);
    /* The node refutes any incarnation of its own that leaves enough headroom. */
    swim_node_receive_suspect(node, 1, UINT32_MAX - INCARNATION_JUMP_MAX + 1, 3);
    assert_int_equal(swim_incarnation(node->swim), 1);
    swim_node_receive_suspect(node, 1, UINT32_MAX - INCARNATION_JUMP_MAX, 3);
    assert_int_equal(swim_incarnation(node->swim), UINT32_MAX - INCARNATION_JUMP_MAX + 1);
    swim_node_free(node);
}

TEST(dead_or_left_member_does_not_become_suspect)
{
    struct swim_node *node = node_with_peers(10);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_dead(node, 3, 1, 3);
    swim_node_receive_suspect(node, 2, 2, 4);
    swim_node_receive_suspect(node, 3, 2, 4);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    /* A dead message from the member itself means that it left. */
    assert_int_equal(swim_node_state_of(node, 3), NODE_LEFT);
    swim_node_receive_dead(node, 2, 3, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_free(node);
}

/* --- addresses --- */

static void receive_alive_at(struct swim_node *node, const char *name, uint8_t last_byte)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct alive_message alive = {.incarnation = 1,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    swim_node_receive(node, last_byte, MESSAGE_ALIVE, &alive_structure, &alive);
}

static uint8_t address_of(const struct swim_node *node, uint32_t member)
{
    return identity_of(swim_node_record(node, member)->identity)->address[3];
}

/* The incarnation does not matter, because a new instance starts at 1. */
TEST(left_member_can_rejoin_immediately_at_another_address)
{
    struct swim_node *node = node_with_peers(10);
    swim_node_receive_dead(node, 2, 5, 2);
    swim_node_receive_dead(node, 3, 5, 4);
    receive_alive_at(node, "m2", 102);
    receive_alive_at(node, "m3", 103);
    receive_alive_at(node, "m4", 104);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(address_of(node, 2), 102);
    assert_int_equal(swim_node_state_of(node, 3), NODE_DEAD);
    assert_int_equal(address_of(node, 3), 3);
    assert_int_equal(address_of(node, 4), 4);
    swim_node_free(node);
}

static struct swim_node *node_listed_at_another_address(void)
{
    struct swim_node *node = node_with_peers(5);
    timer_cancel(&node->core.timers, &node->swim->probe_tick);
    receive_alive_at(node, "m1", 101);
    return node;
}

static bool is_probing_old_address(const struct swim_node *node)
{
    return timer_armed(&node->swim->move.inquiry.timer);
}

TEST(own_name_at_another_address_triggers_an_identity_probe)
{
    struct swim_node *node = node_listed_at_another_address();
    swim_node_run(node, MS(1400));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 1), 3);
    /* As in a regular probe. */
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 1), 3);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_INDIRECT_PING, 1)->target, 101);
    const struct sent_message *ping = swim_node_last_sent(node, MESSAGE_PING, 1);
    assert_int_equal(ping->to, 101);
    swim_node_receive_ack(node, 101, ping->sequence + 1);
    assert_true(is_probing_old_address(node));
    /* A duplicate name, so conflict resolution takes over. */
    swim_node_receive_ack(node, 101, ping->sequence);
    assert_false(is_probing_old_address(node));
    swim_node_run(node, S(29));
    receive_alive_at(node, "m1", 101);
    assert_false(is_probing_old_address(node));
    swim_node_run(node, S(2));
    receive_alive_at(node, "m1", 101);
    assert_true(is_probing_old_address(node));
    swim_node_free(node);
}

TEST(ipv4_address_is_advertised_in_mapped_form_on_request)
{
    for (int mapped = 0; mapped < 2; mapped++) {
        static const uint8_t long_form[16] = {0, 0, 0,    0,    0,  0, 0, 0,
                                              0, 0, 0xff, 0xff, 10, 0, 0, 1};
        struct swim_config config;
        swim_config_lan(&config);
        config.advertise_mapped = mapped;
        struct swim_node *node = swim_node_new(1, &config);
        struct span address = swim_own_alive(node->swim).address;
        assert_int_equal(address.size, mapped ? 16 : 4);
        assert_memory_equal(address.data, long_form + 16 - address.size, address.size);
        swim_node_free(node);
    }
}

/* --- refutation --- */

TEST(suspect_or_dead_message_about_self_is_refuted_with_a_higher_incarnation)
{
    static void (*const receive[])(struct swim_node *, uint32_t, uint32_t,
                                   uint32_t) = {swim_node_receive_suspect, swim_node_receive_dead};
    for (int i = 0; i < 2; i++) {
        struct swim_node *node = node_with_peers(10);
        receive[i](node, 1, 7, 3);
        assert_int_equal(node->swim->health, 1);
        swim_node_run(node, MS(400));
        assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 1)->incarnation, 8);
        assert_int_equal(swim_node_state_of(node, 1), NODE_ALIVE);
        swim_node_clear(node);
        receive[i](node, 1, 7, 5); /* already refuted */
        assert_int_equal(swim_incarnation(node->swim), 8);
        assert_int_equal(node->swim->health, 1);
        swim_node_free(node);
    }
}

/* Covers alive messages about this node whose tags, versions or incarnation are wrong. */
TEST(wrong_alive_message_about_self_is_refuted_unless_stale)
{
    struct swim_node *node = node_with_peers(10);
    swim_node_receive_suspect(node, 1, 4, 3);
    assert_int_equal(swim_incarnation(node->swim), 5);
    swim_node_receive_alive_with(node, 1, 4, 5, "other");
    swim_node_receive_alive_with(node, 1, 5, 5, "");
    assert_int_equal(swim_incarnation(node->swim), 5);
    swim_node_receive_alive_with(node, 1, 5, 5, "other");
    assert_int_equal(swim_incarnation(node->swim), 6);
    swim_node_receive_alive_with(node, 1, 6, 4, "");
    assert_int_equal(swim_incarnation(node->swim), 7);
    swim_node_receive_alive_with(node, 1, 8, 5, "");
    assert_int_equal(swim_incarnation(node->swim), 9);
    swim_node_free(node);
}

TEST(own_incarnation_never_wraps)
{
    struct swim_node *node = node_with_peers(3);
    for (int i = 0; i < 2; i++)
        swim_next_incarnation(node->swim, UINT32_MAX - 1);
    assert_int_equal(swim_incarnation(node->swim), UINT32_MAX);
    swim_node_free(node);
}

TEST(leaving_member_does_not_refute)
{
    struct swim_node *node = node_with_peers(10);
    node->auto_ack = true;
    swim_leave(node->swim, S(5));
    swim_node_drain(node);
    uint32_t incarnation = swim_incarnation(node->swim);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 1)->incarnation, incarnation);
    assert_string_equal(swim_node_last_sent(node, MESSAGE_DEAD, 1)->from, "m1");
    swim_node_receive_suspect(node, 1, incarnation, 3);
    swim_node_receive_dead(node, 1, incarnation, 3);
    swim_node_receive_alive(node, 1, incarnation + 1);
    swim_node_run(node, S(5));
    assert_int_equal(swim_incarnation(node->swim), incarnation);
    assert_int_equal(swim_node_state_of(node, 1), NODE_LEFT);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ALIVE, 1), 0);
    swim_node_free(node);
}

TEST(suspect_states_from_push_pull_count_as_one_reporter)
{
    struct swim_node *node = node_with_peers(10);
    node->auto_ack = true;
    for (int i = 0; i < 5; i++)
        swim_node_receive_state(node, 2, 1, i % 2 ? NODE_DEAD : NODE_SUSPECT);
    swim_node_run(node, MS(300));
    assert_string_equal(swim_node_last_sent(node, MESSAGE_SUSPECT, 2)->from, "m1");
    swim_node_run(node, S(23));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_free(node);
}

TEST(dead_state_from_push_pull_only_makes_a_member_suspect)
{
    static const enum node_state gossiped[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT, NODE_ALIVE};
    static const enum node_state seen[] = {NODE_SUSPECT, NODE_SUSPECT, NODE_LEFT, NODE_ALIVE};
    for (int i = 0; i < 4; i++) {
        struct swim_node *node = node_with_peers(10);
        swim_node_receive_state(node, 2, 1, gossiped[i]);
        assert_int_equal(swim_node_state_of(node, 2), seen[i]);
        swim_node_receive_state(node, 1, 3, gossiped[i]); /* the same state about the node itself */
        assert_int_equal(swim_incarnation(node->swim), 4);
        assert_int_equal(swim_node_state_of(node, 1), NODE_ALIVE);
        swim_node_free(node);
    }
}

/* --- gossip --- */

TEST(retransmit_limit_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, times;
    } rows[] = {{8, 4}, {9, 4}, {10, 8}, {98, 8}, {99, 8}, {100, 12}};
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_node *node = node_with_config(rows[i].last, &config);
        swim_node_receive_dead(node, 2, 1, 3);
        swim_node_run(node, S(10));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 2), rows[i].times);
        swim_node_free(node);
    }
}

TEST(gossip_goes_to_three_members_per_interval)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = node_with_config(10, &config);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_run(node, S(10));
    assert_int_equal(node->sent_count, 8);
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(node->sent[i].at - node->sent[0].at, i / 3 * MS(200));
        for (uint32_t k = i / 3 * 3; k < i; k++)
            assert_int_not_equal(node->sent[i].to, node->sent[k].to);
    }
    swim_node_free(node);
}

TEST(gossip_nodes_sets_the_fanout)
{
    static const uint32_t rows[][2] = {{0, 0}, {1, 1}, {5, 5}, {30, 16}}; /* configured, actual */
    for (size_t i = 0; i < 4; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.probe_interval = config.push_pull_interval = 0;
        config.gossip_nodes = rows[i][0];
        config.retransmit_mult = 20;
        struct swim_node *node = swim_node_new(1, &config);
        for (uint32_t member = 2; member <= 40; member++)
            swim_node_receive_alive(node, member, 1);
        swim_node_run(node, MS(200));
        swim_node_clear(node);
        swim_node_run(node, MS(200));
        uint32_t gossiped = node->sent_count ? node->datagrams - node->sent[0].datagram + 1 : 0;
        assert_int_equal(gossiped, rows[i][1]);
        swim_node_free(node);
    }
}

/* Generates 100 updates, and returns how many messages of this type were sent to `member`. */
static uint32_t count_gossip_to(struct swim_node *node, uint32_t member, enum message_type type)
{
    uint32_t count = 0;
    swim_node_clear(node);
    for (uint32_t i = 0; i < 100; i++) {
        swim_node_receive_alive(node, 4, swim_node_record(node, 4)->incarnation + 1);
        swim_node_run(node, MS(10));
    }
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].type == type && node->sent[i].to == member;
    return count;
}

TEST(dead_members_get_their_dead_message_for_30_seconds_and_left_members_nothing)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = node_with_config(5, &config);
    swim_node_receive_dead(node, 2, 1, 4);
    swim_node_receive_dead(node, 3, 1, 3);
    swim_node_receive_suspect(node, 5, 1, 4);
    assert_int_equal(count_gossip_to(node, 3, MESSAGE_ALIVE), 0);
    assert_true(count_gossip_to(node, 5, MESSAGE_ALIVE) > 0);
    swim_node_run(node, S(25));
    assert_true(count_gossip_to(node, 2, MESSAGE_DEAD) > 0);
    assert_int_equal(count_gossip_to(node, 2, MESSAGE_ALIVE), 0);
    swim_node_run(node, S(4));
    assert_int_equal(count_gossip_to(node, 2, MESSAGE_DEAD), 0);
    swim_node_free(node);
}

/* A restarted member begins at incarnation 1, whatever it had before. */
TEST(member_can_return_with_any_incarnation_30_seconds_after_it_departed)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = node_with_config(5, &config);
    swim_node_receive_dead(node, 2, 7, 2);
    swim_node_receive_dead(node, 3, 7, 4);
    swim_node_run(node, S(29));
    for (uint32_t member = 2; member <= 3; member++) {
        swim_node_receive_alive(node, member, 1);
        assert_int_not_equal(swim_node_state_of(node, member), NODE_ALIVE);
    }
    swim_node_run(node, S(2));
    for (uint32_t member = 2; member <= 3; member++) {
        swim_node_receive_alive(node, member, 1);
        assert_int_equal(swim_node_state_of(node, member), NODE_ALIVE);
    }
    swim_node_free(node);
}

TEST(new_broadcast_invalidates_the_queued_one_about_the_same_member)
{
    struct swim_node *node = node_with_peers(10);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 1, 3);
    swim_node_receive_alive(node, 2, 2);
    swim_node_receive_suspect(node, 4, 1, 3);
    swim_node_receive_dead(node, 4, 1, 5);
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0), 0);
    assert_true(swim_node_count_sent(node, MESSAGE_ALIVE, 2) > 0);
    assert_string_equal(swim_node_last_sent(node, MESSAGE_DEAD, 4)->from, "m5");
    swim_node_free(node);
}

/* --- older protocol versions --- */

TEST(gossip_has_a_checksum_only_for_peers_that_support_it)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = node_with_config(10, &config);
    for (uint32_t member = 2; member <= 10; member += 2)
        swim_node_receive_alive_with(node, member, 2, 4, "");
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_true(node->sent_count >= 20);
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_equal(node->sent[i].checked, node->sent[i].to % 2);
    swim_node_free(node);
}

TEST(checksum_mismatch_is_logged_as_a_warning)
{
    static const uint8_t damaged[] = {MESSAGE_HAS_CRC, 0, 0, 0, 0, MESSAGE_PING};
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.2", 7946);
    for (enum log_level level = LOG_LEVEL_INFO; level <= LOG_LEVEL_ERR; level++) {
        struct swim_node *node = node_with_peers(3);
        node->core.log_level = level;
        buffer_reset(&node->log);
        swim_packet(node->swim, &from, span_make(damaged, sizeof damaged));
        swim_node_drain(node);
        assert_int_equal(node->log.size > 0, level <= LOG_LEVEL_WARN);
        swim_node_free(node);
    }
}

TEST(nacks_and_tcp_pings_depend_on_the_protocol_version)
{
    for (uint8_t version = 2; version <= 5; version++) {
        struct swim_node *node = node_with_peers(3);
        swim_node_receive_alive_with(node, 2, 2, version, "");
        swim_node_receive_alive_with(node, 3, 2, version, "");
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_clear(node);
        assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->nack, version >= 4);
        assert_int_equal(node->opened_count, version >= 3);
        swim_node_run(node, MS(600));
        assert_int_equal(node->swim->health, 1); /* whether or not a nack was expected */
        swim_node_free(node);
    }
}

TEST(alive_message_for_a_known_member_may_omit_versions)
{
    static const uint8_t address[4] = {10, 0, 0, 2};
    struct alive_message alive = {
        .incarnation = 2, .node = span_text("m2"), .address = span_make(address, 4), .port = 7946};
    struct swim_node *node = node_with_peers(3);
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
    assert_int_equal(swim_node_record(node, 2)->incarnation, 2);
    /* Unchanged. */
    assert_int_equal(identity_of(swim_node_record(node, 2)->identity)->versions[1],
                     5);
    swim_node_free(node);
}

/* --- reaping --- */

static bool is_known(const struct swim_node *node, const char *name)
{
    return member_table_find(&node->core.table, span_text(name)) != MEMBER_NONE;
}

TEST(departed_member_is_reaped_after_gossip_to_the_dead_time)
{
    struct swim_node *node = node_with_peers(5);
    node->auto_ack = true;
    swim_node_receive_dead(node, 2, 9, 4);
    swim_node_receive_dead(node, 3, 9, 3);
    swim_node_run(node, S(29));
    assert_true(is_known(node, "m2") && is_known(node, "m3"));
    swim_node_run(node, S(5)); /* A probe round ends. */
    assert_false(is_known(node, "m2") || is_known(node, "m3"));
    assert_true(is_known(node, "m1") && is_known(node, "m4") && is_known(node, "m5"));
    swim_node_receive_alive(node, 2, 1); /* lower than its last incarnation */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* Pings have no checksum, so that every protocol version can read them. */
TEST(broadcasts_are_piggybacked_on_pings)
{
    struct swim_node *node = node_with_peers(5);
    node->swim->config.gossip_interval = 0;
    swim_node_receive_alive(node, 2, 2);
    const struct sent_message *ping = swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 2)->datagram, ping->datagram);
    assert_false(ping->checked);
    const struct sent_message *request = swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 2)->datagram, request->datagram);
    assert_false(request->checked);
    swim_node_free(node);
}

TEST(last_live_member_still_reaps_dead_members)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.gossip_interval = 0; /* The dead messages stay in the queue. */
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_receive_alive(node, 2, 1);
    swim_node_receive_alive(node, 3, 1);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_dead(node, 3, 1, 2);
    swim_node_run(node, S(40));
    assert_false(is_known(node, "m2") || is_known(node, "m3"));
    assert_int_equal(swim_queue_depth(node->swim), 1); /* its own alive message */
    swim_node_free(node);
}

/* --- periodic push/pull --- */

TEST(push_pull_interval_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, seconds;
    } rows[] = {{2, 30}, {32, 30}, {33, 60}, {64, 60}, {65, 90}, {128, 90}, {129, 120}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.probe_interval = 0;
        struct swim_node *node = node_with_config(rows[i].last, &config);
        swim_node_run(node, S(130));
        swim_node_clear(node);
        swim_node_run(node, S(300));
        assert_true(node->opened_count >= 2);
        for (uint32_t k = 1; k < node->opened_count; k++)
            assert_int_equal(node->opened[k].at - node->opened[k - 1].at, S(rows[i].seconds));
        swim_node_free(node);
    }
}

TEST(periodic_push_pull_picks_only_alive_members)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = 0;
    config.suspicion_time = S(1000);
    struct swim_node *node = node_with_config(5, &config);
    swim_node_receive_suspect(node, 2, 1, 5);
    swim_node_receive_dead(node, 3, 1, 5);
    swim_node_receive_dead(node, 4, 1, 4);
    swim_node_clear(node);
    swim_node_run(node, S(600));
    assert_true(node->opened_count >= 19);
    for (uint32_t i = 0; i < node->opened_count; i++)
        assert_int_equal(node->opened[i].to, 5);
    swim_node_free(node);
}
