/* Each rule of the failure detector by itself (SWIM; Lifeguard; memberlist specification, section
 * 7): whom a member probes and when, what it makes of the answers, and how a suspicion goes. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#include <stdlib.h>
#include <string.h>

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n)*NANOSECONDS_PER_S)

/* A member among others, m2 to m`last`, that answer no ping. */
static struct swim_node *among(uint32_t last)
{
    struct swim_node *node = swim_node_new(last, NULL);
    swim_node_add_peers(node, last);
    return node;
}

static struct swim_node *among_with(uint32_t last, const struct swim_config *config)
{
    struct swim_node *node = swim_node_new(last, config);
    swim_node_add_peers(node, last);
    return node;
}

static uint32_t number_of(const char *name)
{
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

/* --- local health --- */

TEST(a_failed_probe_without_helpers_worsens_health_by_one)
{
    struct swim_node *node = among(2);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(990));
    assert_int_equal(node->swim->health, 0);
    swim_node_run(node, MS(20));
    assert_int_equal(node->swim->health, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_free(node);
}

TEST(each_nack_that_is_missing_worsens_health_by_one)
{
    for (uint32_t nacks = 0; nacks <= 3; nacks++) {
        struct swim_node *node = among(6);
        uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
        swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
        for (uint32_t i = 0; i < nacks; i++)
            swim_node_receive_nack(node, 3, sequence);
        swim_node_receive_nack(node, 3, sequence + 1); /* of another probe */
        swim_node_run(node, MS(560));
        assert_int_equal(node->swim->health, 3 - nacks);
        swim_node_free(node);
    }
}

TEST(nacks_never_better_health)
{
    struct swim_node *node = among(6);
    node->swim->health = 2;
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    for (uint32_t i = 0; i < 5; i++) /* from three helpers: somebody repeats or invents them */
        swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, S(3));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0) > 0, true);
    assert_int_equal(node->swim->health, 2);
    swim_node_free(node);
}

TEST(the_nack_of_an_only_helper_keeps_health_as_it_is)
{
    struct swim_node *node = among(3);
    uint32_t sequence = swim_node_next_sent(node, MESSAGE_PING)->sequence;
    swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    swim_node_receive_nack(node, 3, sequence);
    swim_node_run(node, MS(510));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), 1);
    assert_int_equal(node->swim->health, 0);
    swim_node_free(node);
}

TEST(an_ack_betters_health_by_one)
{
    struct swim_node *node = among(3);
    node->swim->health = 2;
    node->auto_ack = true;
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->health, 1);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(node->swim->health, 0);
    swim_node_free(node);
}

TEST(health_is_at_most_one_below_its_multiplier)
{
    struct swim_node *node = among(9);
    for (uint32_t i = 1; i <= 20; i++) {
        swim_node_receive_suspect(node, 1, swim_incarnation(node->swim), 3);
        assert_int_equal(node->swim->health, i < 7 ? i : 7);
    }
    swim_node_free(node);
}

TEST(health_stretches_the_probe_interval)
{
    for (uint32_t health = 0; health < 8; health++) {
        struct swim_node *node = among(3);
        node->swim->health = health;
        uint64_t began = swim_node_next_sent(node, MESSAGE_PING)->at;
        uint32_t failed = node->swim->probe.member;
        const struct member_record *record = member_at(&node->core.table, failed);
        assert_int_equal(record->state, NODE_ALIVE);
        swim_node_run(node, began + S(1) * (health + 1) - MS(10) - node->core.now);
        assert_int_equal(record->state, NODE_ALIVE);
        swim_node_run(node, MS(70)); /* and what late nacks are waited for */
        assert_int_equal(record->state, NODE_SUSPECT);
        swim_node_free(node);
    }
}

/* --- whom to probe, and when --- */

TEST(every_member_is_probed_once_a_round_and_one_in_an_interval)
{
    struct swim_node *node = among(21);
    node->auto_ack = true;
    uint32_t key = node->swim->order.keys[0];
    const struct sent_message *ping;
    do
        ping = swim_node_next_sent(node, MESSAGE_PING);
    while (node->swim->order.keys[0] == key); /* the first one of a round */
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

/* Or a whole cluster that starts at one instant would probe and exchange states at one instant. */
TEST(members_that_start_together_begin_at_times_of_their_own)
{
    struct range probes = {UINT64_MAX, 0}, exchanges = probes;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct swim_node *node = swim_node_new(seed, NULL);
        uint64_t started = node->core.now;
        node->auto_ack = true;
        swim_node_receive_alive(node, 2, 1);
        timer_cancel(&node->core.timers, &node->swim->catch_up.timer);
        widen(&probes, swim_node_next_sent(node, MESSAGE_PING)->at - started);
        swim_node_run(node, S(61));
        widen(&exchanges, node->opened[0].at - started);
        swim_node_free(node);
    }
    assert_true(probes.first >= MS(500) && probes.first < MS(600));
    assert_true(probes.last > MS(900) && probes.last <= MS(1000));
    assert_true(exchanges.first >= S(30) && exchanges.first < S(36));
    assert_true(exchanges.last > S(54) && exchanges.last < S(60));
}

TEST(suspects_are_probed_and_the_dead_and_the_gone_are_not)
{
    struct swim_node *node = among(6);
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

TEST(a_ping_tells_a_suspect_that_it_is_suspected)
{
    struct swim_node *node = among(5);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 5, 6);
    swim_node_run(node, S(5)); /* gossip says no more of it */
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

TEST(a_tick_that_comes_during_a_probe_counts_when_that_ends)
{
    struct swim_node *node = among(5);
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

/* --- what follows a ping that is not answered --- */

TEST(helpers_are_asked_when_the_probe_timeout_is_over)
{
    for (uint32_t last = 2; last <= 8; last++) {
        struct swim_node *node = among(last);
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
        assert_int_equal(node->opened_count, 1); /* and by TCP */
        assert_int_equal(node->opened[0].to, target);
        swim_node_free(node);
    }
}

TEST(as_many_helpers_are_asked_as_the_settings_say)
{
    static const uint32_t rows[][2] = {{0, 0}, {5, 5}, {16, 16}, {30, 16}}; /* wanted, asked */
    for (size_t i = 0; i < 4; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.indirect_checks = rows[i][0];
        config.tcp_pings = i % 2;
        struct swim_node *node = among_with(40, &config);
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_run(node, MS(500));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 0), rows[i][1]);
        assert_int_equal(node->opened_count, i % 2);
        swim_node_free(node);
    }
}

TEST(only_members_that_are_alive_are_asked_to_help)
{
    struct swim_node *node = among(5);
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

TEST(an_ack_through_a_helper_ends_the_probe_and_says_nothing_of_the_distance)
{
    struct swim_node *node = among(3);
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

TEST(a_ping_that_cannot_be_sent_has_helpers_asked_immediately)
{
    struct swim_node *node = among(3);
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

TEST(who_refuted_during_a_probe_is_not_suspected_for_it)
{
    struct swim_node *node = among(2);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_run(node, MS(800));
    swim_node_receive_alive(node, 2, 2);
    swim_node_run(node, MS(300));
    assert_true(node->swim->health > 0); /* the probe has failed */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* Behind address translation a question does not come from where the answer is to go. */
TEST(questions_say_where_the_answer_is_to_go)
{
    struct swim_node *node = among(3);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_PING)->source, 1);
    assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->source, 1);
    swim_node_free(node);
}

/* --- suspicion --- */

/* Nanoseconds from the first accusation until the member is declared dead. */
static uint64_t time_to_death(uint32_t last, uint32_t accusers, bool same)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = 0; /* no accusation of its own; the time is that of the profile */
    struct swim_node *node = among_with(last, &config);
    node->swim->config.probe_interval = S(1);
    uint64_t began = node->core.now;
    for (uint32_t i = 0; i < accusers; i++)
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

TEST(confirmations_shorten_a_suspicion)
{
    assert_int_equal(time_to_death(10, 1, false), S(24));
    assert_int_equal(time_to_death(10, 2, false), MS(11381));
    assert_int_equal(time_to_death(10, 3, false), S(4));
    assert_int_equal(time_to_death(10, 6, false), S(4));
    assert_int_equal(time_to_death(10, 6, true), S(24)); /* one accuser, however often */
}

TEST(a_suspicion_lasts_as_long_in_a_larger_cluster)
{
    assert_int_equal(time_to_death(100, 3, false), S(4));
    assert_int_equal(time_to_death(100, 1, false), S(24));
    assert_int_equal(time_to_death(3, 1, false), S(4)); /* nobody is there to confirm it */
}

TEST(an_accusation_is_passed_on_once_for_each_accuser_that_counts)
{
    struct swim_node *node = among(10);
    static const char *const accusers[] = {"m3", "m4", "m5", "m5", "m5"};
    node->auto_ack = true;
    for (uint32_t i = 0; i < 5; i++) {
        swim_node_receive_suspect(node, 2, 1, 3 + i); /* the fourth and fifth change nothing */
        swim_node_receive_suspect(node, 2, 1, 3);
        swim_node_clear(node);
        swim_node_run(node, MS(400));
        if (i < 3)
            assert_string_equal(swim_node_last_sent(node, MESSAGE_SUSPECT, 2)->from, accusers[i]);
        for (uint32_t k = 0; k < node->sent_count; k++) /* but what it says itself to the suspect */
            if (node->sent[k].type == MESSAGE_SUSPECT && node->sent[k].to != 2)
                assert_string_equal(node->sent[k].from, accusers[i]);
    }
    swim_node_free(node);
}

/* --- incarnations: what is older than what is known changes nothing --- */

TEST(an_accusation_of_an_earlier_incarnation_is_ignored)
{
    struct swim_node *node = among(10);
    node->auto_ack = true;
    swim_node_receive_alive(node, 2, 5);
    swim_node_receive_suspect(node, 2, 4, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_receive_dead(node, 2, 4, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_receive_suspect(node, 2, 5, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_suspect(node, 2, 4, 4); /* confirms nothing */
    swim_node_receive_suspect(node, 2, 4, 5);
    swim_node_run(node, S(23));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_dead(node, 2, 5, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_free(node);
}

TEST(only_a_later_incarnation_clears_a_suspicion_or_a_death)
{
    struct swim_node *node = among(10);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 1, 3);
    swim_node_receive_alive(node, 2, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_alive(node, 2, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_run(node, S(30));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE); /* its end was called off */
    swim_node_receive_dead(node, 2, 2, 3);
    swim_node_receive_alive(node, 2, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_receive_alive(node, 2, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

TEST(an_accusation_of_a_later_incarnation_raises_what_is_known)
{
    struct swim_node *node = among(10);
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

TEST(no_incarnation_is_believed_that_leaves_none_to_refute_with)
{
    static const enum node_state accusations[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT};
    struct swim_node *node = among(10);
    swim_node_receive_suspect(node, 2, INCARNATION_ACCUSED_MAX + 1, 3);
    swim_node_receive_dead(node, 2, INCARNATION_ACCUSED_MAX + 1, 3);
    for (int i = 0; i < 3; i++)
        swim_node_receive_state(node, 2, INCARNATION_ACCUSED_MAX + 1, accusations[i]);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(swim_node_record(node, 2)->incarnation, 1);
    swim_node_receive_suspect(node, 2, INCARNATION_ACCUSED_MAX, 3);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    /* Who is known to be above the limits may go on from there. */
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX + 1);
    assert_int_equal(swim_node_record(node, 2)->incarnation, INCARNATION_ALIVE_MAX);
    swim_node_receive_alive(node, 2, INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX);
    assert_int_equal(swim_node_record(node, 2)->incarnation,
                     INCARNATION_ALIVE_MAX + INCARNATION_JUMP_MAX);
    /* Of oneself all is believed that can still be answered. */
    swim_node_receive_suspect(node, 1, UINT32_MAX - INCARNATION_JUMP_MAX + 1, 3);
    assert_int_equal(swim_incarnation(node->swim), 1);
    swim_node_receive_suspect(node, 1, UINT32_MAX - INCARNATION_JUMP_MAX, 3);
    assert_int_equal(swim_incarnation(node->swim), UINT32_MAX - INCARNATION_JUMP_MAX + 1);
    swim_node_free(node);
}

TEST(the_dead_are_not_suspected)
{
    struct swim_node *node = among(10);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_dead(node, 3, 1, 3);
    swim_node_receive_suspect(node, 2, 2, 4);
    swim_node_receive_suspect(node, 3, 2, 4);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    assert_int_equal(swim_node_state_of(node, 3), NODE_LEFT); /* it has said so itself */
    swim_node_receive_dead(node, 2, 3, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_free(node);
}

/* --- addresses --- */

static void hear_elsewhere(struct swim_node *node, const char *name, uint8_t last_byte)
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

/* Whatever its incarnation is: a new instance begins again at 1. */
TEST(a_name_that_has_left_may_return_elsewhere_immediately)
{
    struct swim_node *node = among(10);
    swim_node_receive_dead(node, 2, 5, 2);
    swim_node_receive_dead(node, 3, 5, 4);
    hear_elsewhere(node, "m2", 102);
    hear_elsewhere(node, "m3", 103);
    hear_elsewhere(node, "m4", 104);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(address_of(node, 2), 102);
    assert_int_equal(swim_node_state_of(node, 3), NODE_DEAD);
    assert_int_equal(address_of(node, 3), 3);
    assert_int_equal(address_of(node, 4), 4);
    swim_node_free(node);
}

static struct swim_node *held_elsewhere(void)
{
    struct swim_node *node = among(5);
    timer_cancel(&node->core.timers, &node->swim->probe_tick);
    hear_elsewhere(node, "m1", 101);
    return node;
}

static bool asks(const struct swim_node *node)
{
    return timer_armed(&node->swim->move.inquiry.timer);
}

TEST(who_is_held_elsewhere_asks_there_for_its_name)
{
    struct swim_node *node = held_elsewhere();
    swim_node_run(node, MS(1400));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 1), 3);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_INDIRECT_PING, 1), 3); /* as in a probe */
    assert_int_equal(swim_node_last_sent(node, MESSAGE_INDIRECT_PING, 1)->target, 101);
    const struct sent_message *ping = swim_node_last_sent(node, MESSAGE_PING, 1);
    assert_int_equal(ping->to, 101);
    swim_node_receive_ack(node, 101, ping->sequence + 1);
    assert_true(asks(node));
    swim_node_receive_ack(node, 101, ping->sequence); /* two bear one name: others vote on it */
    assert_false(asks(node));
    swim_node_run(node, S(29));
    hear_elsewhere(node, "m1", 101);
    assert_false(asks(node));
    swim_node_run(node, S(2));
    hear_elsewhere(node, "m1", 101);
    assert_true(asks(node));
    swim_node_free(node);
}

TEST(an_ipv4_address_is_told_in_sixteen_bytes_when_that_is_wanted)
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

/* --- refuting --- */

TEST(who_is_accused_says_that_it_lives_above_the_accusation)
{
    static void (*const accuse[])(struct swim_node *, uint32_t, uint32_t,
                                  uint32_t) = {swim_node_receive_suspect, swim_node_receive_dead};
    for (int i = 0; i < 2; i++) {
        struct swim_node *node = among(10);
        accuse[i](node, 1, 7, 3);
        assert_int_equal(node->swim->health, 1);
        swim_node_run(node, MS(400));
        assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 1)->incarnation, 8);
        assert_int_equal(swim_node_state_of(node, 1), NODE_ALIVE);
        swim_node_clear(node);
        accuse[i](node, 1, 7, 5); /* refuted already */
        assert_int_equal(swim_incarnation(node->swim), 8);
        assert_int_equal(node->swim->health, 1);
        swim_node_free(node);
    }
}

/* The accuser is the member itself: who told it does not count as a second one. */
TEST(wrong_tags_are_put_right_unless_they_are_old)
{
    struct swim_node *node = among(10);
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

TEST(the_own_incarnation_never_wraps)
{
    struct swim_node *node = among(3);
    for (int i = 0; i < 2; i++)
        swim_next_incarnation(node->swim, UINT32_MAX - 1);
    assert_int_equal(swim_incarnation(node->swim), UINT32_MAX);
    swim_node_free(node);
}

TEST(who_leaves_refutes_nothing)
{
    struct swim_node *node = among(10);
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

TEST(what_a_state_says_of_a_suspect_is_one_accusation)
{
    struct swim_node *node = among(10);
    node->auto_ack = true;
    for (int i = 0; i < 5; i++)
        swim_node_receive_state(node, 2, 1, i % 2 ? NODE_DEAD : NODE_SUSPECT);
    swim_node_run(node, MS(300));
    assert_string_equal(swim_node_last_sent(node, MESSAGE_SUSPECT, 2)->from, "m1");
    swim_node_run(node, S(23));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_free(node);
}

TEST(a_state_exchange_accuses_nobody_of_being_dead_at_once)
{
    static const enum node_state told[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT, NODE_ALIVE};
    static const enum node_state seen[] = {NODE_SUSPECT, NODE_SUSPECT, NODE_LEFT, NODE_ALIVE};
    for (int i = 0; i < 4; i++) {
        struct swim_node *node = among(10);
        swim_node_receive_state(node, 2, 1, told[i]);
        assert_int_equal(swim_node_state_of(node, 2), seen[i]);
        swim_node_receive_state(node, 1, 3, told[i]); /* and of ourselves */
        assert_int_equal(swim_incarnation(node->swim), 4);
        assert_int_equal(swim_node_state_of(node, 1), NODE_ALIVE);
        swim_node_free(node);
    }
}

/* --- gossip --- */

TEST(news_is_sent_a_number_of_times_that_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, times;
    } rows[] = {{8, 4}, {9, 4}, {10, 8}, {98, 8}, {99, 8}, {100, 12}};
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_node *node = among_with(rows[i].last, &config);
        swim_node_receive_dead(node, 2, 1, 3);
        swim_node_run(node, S(10));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 2), rows[i].times);
        swim_node_free(node);
    }
}

TEST(gossip_goes_to_three_members_an_interval)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = among_with(10, &config);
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

TEST(gossip_goes_to_as_many_members_as_the_settings_say)
{
    static const uint32_t rows[][2] = {{0, 0}, {1, 1}, {5, 5}, {30, 16}}; /* wanted, told at once */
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
        uint32_t told = node->sent_count ? node->datagrams - node->sent[0].datagram + 1 : 0;
        assert_int_equal(told, rows[i][1]);
        swim_node_free(node);
    }
}

/* How many messages of this type a member receives while there are a hundred news. */
static uint32_t heard_by(struct swim_node *node, uint32_t member, enum message_type type)
{
    uint32_t heard = 0;
    swim_node_clear(node);
    for (uint32_t i = 0; i < 100; i++) {
        swim_node_receive_alive(node, 4, swim_node_record(node, 4)->incarnation + 1);
        swim_node_run(node, MS(10));
    }
    for (uint32_t i = 0; i < node->sent_count; i++)
        heard += node->sent[i].type == type && node->sent[i].to == member;
    return heard;
}

TEST(the_dead_hear_of_their_death_for_half_a_minute_and_those_that_left_nothing)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = among_with(5, &config);
    swim_node_receive_dead(node, 2, 1, 4);
    swim_node_receive_dead(node, 3, 1, 3);
    swim_node_receive_suspect(node, 5, 1, 4);
    assert_int_equal(heard_by(node, 3, MESSAGE_ALIVE), 0);
    assert_true(heard_by(node, 5, MESSAGE_ALIVE) > 0);
    swim_node_run(node, S(25));
    assert_true(heard_by(node, 2, MESSAGE_DEAD) > 0);
    assert_int_equal(heard_by(node, 2, MESSAGE_ALIVE), 0);
    swim_node_run(node, S(4));
    assert_int_equal(heard_by(node, 2, MESSAGE_DEAD), 0);
    swim_node_free(node);
}

/* It starts with incarnation 1, whatever it had before. */
TEST(a_member_can_return_half_a_minute_after_its_end_whatever_its_incarnation)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = among_with(5, &config);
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

TEST(news_replaces_what_was_still_to_be_said_of_the_same_member)
{
    struct swim_node *node = among(10);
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

/* --- members of earlier versions --- */

TEST(gossip_has_a_checksum_for_those_that_understand_it)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = among_with(10, &config);
    for (uint32_t member = 2; member <= 10; member += 2)
        swim_node_receive_alive_with(node, member, 2, 4, "");
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_true(node->sent_count >= 20);
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_equal(node->sent[i].checked, node->sent[i].to % 2);
    swim_node_free(node);
}

TEST(a_damaged_datagram_is_a_warning)
{
    static const uint8_t damaged[] = {MESSAGE_HAS_CRC, 0, 0, 0, 0, MESSAGE_PING};
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.2", 7946);
    for (enum log_level level = LOG_LEVEL_INFO; level <= LOG_LEVEL_ERR; level++) {
        struct swim_node *node = among(3);
        node->core.log_level = level;
        buffer_reset(&node->log);
        swim_packet(node->swim, &from, span_make(damaged, sizeof damaged));
        swim_node_drain(node);
        assert_int_equal(node->log.size > 0, level <= LOG_LEVEL_WARN);
        swim_node_free(node);
    }
}

TEST(old_helpers_are_asked_for_no_nack_and_old_members_are_not_pinged_by_tcp)
{
    for (uint8_t version = 2; version <= 5; version++) {
        struct swim_node *node = among(3);
        swim_node_receive_alive_with(node, 2, 2, version, "");
        swim_node_receive_alive_with(node, 3, 2, version, "");
        swim_node_next_sent(node, MESSAGE_PING);
        swim_node_clear(node);
        assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->nack, version >= 4);
        assert_int_equal(node->opened_count, version >= 3);
        swim_node_run(node, MS(600));
        assert_int_equal(node->swim->health, 1); /* no nack came, or none was to come */
        swim_node_free(node);
    }
}

TEST(news_of_a_known_member_needs_no_versions)
{
    static const uint8_t address[4] = {10, 0, 0, 2};
    struct alive_message alive = {
        .incarnation = 2, .node = span_text("m2"), .address = span_make(address, 4), .port = 7946};
    struct swim_node *node = among(3);
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
    assert_int_equal(swim_node_record(node, 2)->incarnation, 2);
    assert_int_equal(identity_of(swim_node_record(node, 2)->identity)->versions[1],
                     5); /* as before */
    swim_node_free(node);
}

/* --- forgetting --- */

static bool is_known(const struct swim_node *node, const char *name)
{
    return member_table_find(&node->core.table, span_text(name)) != MEMBER_NONE;
}

TEST(who_is_gone_is_forgotten_when_no_gossip_goes_to_it_any_more)
{
    struct swim_node *node = among(5);
    node->auto_ack = true;
    swim_node_receive_dead(node, 2, 9, 4);
    swim_node_receive_dead(node, 3, 9, 3);
    swim_node_run(node, S(29));
    assert_true(is_known(node, "m2") && is_known(node, "m3"));
    swim_node_run(node, S(5)); /* a round of probes ends */
    assert_false(is_known(node, "m2") || is_known(node, "m3"));
    assert_true(is_known(node, "m1") && is_known(node, "m4") && is_known(node, "m5"));
    swim_node_receive_alive(node, 2, 1); /* whatever its incarnation was */
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* These have no checksum, as each member understands them. */
TEST(news_rides_on_the_members_own_pings)
{
    struct swim_node *node = among(5);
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

TEST(a_member_that_is_left_alone_forgets_the_others_too)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.gossip_interval = 0; /* the news of the death stays in the queue */
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_receive_alive(node, 2, 1);
    swim_node_receive_alive(node, 3, 1);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_dead(node, 3, 1, 2);
    swim_node_run(node, S(40));
    assert_false(is_known(node, "m2") || is_known(node, "m3"));
    assert_int_equal(swim_queue_depth(node->swim), 1); /* itself */
    swim_node_free(node);
}

/* --- state exchanges --- */

TEST(the_interval_of_state_exchanges_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, seconds;
    } rows[] = {{2, 30}, {32, 30}, {33, 60}, {64, 60}, {65, 90}, {128, 90}, {129, 120}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.probe_interval = 0;
        struct swim_node *node = among_with(rows[i].last, &config);
        swim_node_run(node, S(130));
        swim_node_clear(node);
        swim_node_run(node, S(300));
        assert_true(node->opened_count >= 2);
        for (uint32_t k = 1; k < node->opened_count; k++)
            assert_int_equal(node->opened[k].at - node->opened[k - 1].at, S(rows[i].seconds));
        swim_node_free(node);
    }
}

TEST(states_are_exchanged_with_members_that_are_alive)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = 0;
    config.suspicion_time = S(1000);
    struct swim_node *node = among_with(5, &config);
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
