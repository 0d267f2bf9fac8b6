/* Tests when a member counts as starved of CPU, and what it then does differently. */
#include "unit_test.h"

#include "swim_node.h"
#include "virtual_network.h"

#define MS(count) ((count) * NANOSECONDS_PER_MS)

enum { LAST_PEER = 5, LAST_NEWCOMER = 200 };

static struct swim_node *with_answering_peers(void)
{
    struct swim_node *node = swim_node_with_peers(LAST_PEER, NULL);
    node->auto_ack = true;
    return node;
}

static void delay_next_tick(struct swim_node *node, uint64_t delay)
{
    swim_node_run(node, node->swim->probe.tick.deadline - node->core.now - 1);
    swim_node_stall(node, delay + 1);
}

/* The first delay is longer, so that the second one becomes the estimate although both decay. */
static void starve(struct swim_node *node, uint64_t delay)
{
    delay_next_tick(node, 3 * delay);
    delay_next_tick(node, delay);
}

static uint64_t allowance_of(const struct swim_node *node)
{
    return swim_metrics(node->swim)->starvation_allowance;
}

TEST(a_single_pause_is_not_starvation_although_it_delays_several_timers)
{
    struct swim_node *node = swim_node_with_peers(LAST_PEER, NULL);
    swim_node_next_sent(node, MESSAGE_PING);
    swim_node_receive_alive(node, 2, 2);
    swim_node_stall(node, SECONDS(5));
    for (int step = 0; step < 100; step++) {
        assert_int_equal(allowance_of(node), 0);
        swim_node_run(node, MS(100));
    }
    swim_node_free(node);
}

TEST(pauses_that_are_seconds_apart_are_not_starvation)
{
    struct swim_node *node = with_answering_peers();
    for (int pause = 0; pause < 5; pause++) {
        delay_next_tick(node, SECONDS(20));
        assert_int_equal(allowance_of(node), 0);
        swim_node_run(node, SECONDS(6));
    }
    swim_node_free(node);
}

TEST(the_allowance_follows_the_repeated_delay_between_a_threshold_and_a_limit)
{
    static const struct {
        uint64_t delay, allowance;
    } cases[] = {{MS(50), 0}, {MS(51), MS(408)}, {MS(500), MS(4000)}, {MS(9000), MS(8000)}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct swim_node *node = with_answering_peers();
        starve(node, cases[i].delay);
        assert_int_equal(allowance_of(node), cases[i].allowance);
        swim_node_run(node, SECONDS(6));
        assert_int_equal(allowance_of(node), 0);
        swim_node_free(node);
    }
}

/* Returns a node that has just sent a ping with an allowance of 1.6 s. */
static struct swim_node *with_starved_probe(void)
{
    struct swim_node *node = with_answering_peers();
    delay_next_tick(node, MS(600));
    node->auto_ack = false;
    swim_node_clear(node);
    delay_next_tick(node, MS(200));
    return node;
}

TEST(each_phase_of_a_probe_gets_half_of_the_allowance)
{
    struct swim_node *node = with_starved_probe();
    uint64_t began = node->core.now;
    assert_int_equal(swim_node_next_sent(node, MESSAGE_INDIRECT_PING)->at - began, MS(500 + 800));
    assert_int_equal(swim_node_next_sent(node, MESSAGE_SUSPECT)->at - began, MS(1050 + 1600));
    swim_node_free(node);
}

TEST(an_ack_that_needed_the_allowance_gives_no_round_trip)
{
    for (uint64_t wait = MS(400); wait <= MS(600); wait += MS(200)) {
        struct swim_node *node = with_starved_probe();
        struct sent_message ping = *swim_node_last_sent(node, MESSAGE_PING, 0);
        uint32_t before = node->round_trips;
        swim_node_run(node, wait);
        swim_node_receive_ack(node, ping.to, ping.sequence);
        assert_int_equal(node->swim->probe.phase, PROBE_IDLE);
        assert_int_equal(node->round_trips - before, wait == MS(400));
        swim_node_free(node);
    }
}

TEST(the_final_ping_of_a_suspicion_gets_the_allowance)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.suspicion_time = config.probe_timeout; /* the final ping is due at once */
    config.suspicion_confirmations = 0;
    struct swim_node *node = swim_node_with_peers(LAST_PEER, &config);
    node->auto_ack = true;
    starve(node, MS(200));
    node->auto_ack = false;
    swim_node_receive_suspect(node, 2, 1, 3);
    swim_node_run(node, MS(500 + 1600) - 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    swim_node_run(node, 1);
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    swim_node_free(node);
}

/* --- gossip --- */

/* Returns a node that has just run its first round for some joins. Member 5 has failed earlier. */
static struct swim_node *with_joins(uint32_t last, uint64_t delay)
{
    struct swim_node *node = with_answering_peers();
    swim_node_receive_dead(node, LAST_PEER, 1, 2);
    swim_node_run(node, SECONDS(5));
    starve(node, delay);
    for (uint32_t member = LAST_PEER + 1; member <= last; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_run(node, 0);
    assert_int_equal(node->swim->gossip.last_round, node->core.now);
    return node;
}

static uint64_t time_to_next_round(struct swim_node *node)
{
    uint64_t began = node->core.now, rounds = swim_metrics(node->swim)->gossip_ticks;
    while (swim_metrics(node->swim)->gossip_ticks == rounds && node->core.now < began + SECONDS(5))
        swim_node_run(node, MS(10));
    return node->core.now - began;
}

TEST(joins_are_paced_only_if_they_are_a_backlog_and_the_member_is_starved)
{
    static const struct {
        uint32_t last;
        uint64_t delay, interval;
    } cases[] = {{LAST_NEWCOMER, 0, MS(200)},
                 {LAST_PEER + 2, MS(100), MS(200)},
                 {LAST_NEWCOMER, MS(100), MS(1200)},
                 {LAST_NEWCOMER, MS(900), MS(2200)}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct swim_node *node = with_joins(cases[i].last, cases[i].delay);
        swim_node_receive_alive(node, LAST_NEWCOMER + 1, 1);
        assert_int_equal(time_to_next_round(node), cases[i].interval);
        swim_node_free(node);
    }
}

static void assert_unpaced_and_free(struct swim_node *node)
{
    for (int round = 0; round < 3; round++)
        assert_int_equal(time_to_next_round(node), MS(200));
    swim_node_free(node);
}

TEST(a_suspicion_does_not_wait_for_paced_joins)
{
    struct swim_node *node = with_joins(LAST_NEWCOMER, MS(900));
    swim_node_receive_suspect(node, 2, 1, 3);
    assert_unpaced_and_free(node);
}

TEST(a_refutation_does_not_wait_for_paced_joins)
{
    struct swim_node *node = with_joins(LAST_NEWCOMER, MS(900));
    swim_node_receive_suspect(node, 1, local_incarnation(node->swim), 3);
    assert_unpaced_and_free(node);
}

TEST(the_return_of_a_failed_member_does_not_wait_for_paced_joins)
{
    struct swim_node *node = with_joins(LAST_NEWCOMER, MS(900));
    swim_node_receive_alive(node, LAST_PEER, 2);
    assert_unpaced_and_free(node);
}

TEST(a_leave_does_not_wait_for_paced_joins)
{
    struct swim_node *node = with_joins(LAST_NEWCOMER, MS(900));
    swim_node_receive_dead(node, 2, 1, 2);
    assert_unpaced_and_free(node);
}

static bool always(void *context)
{
    (void)context;
    return true;
}

TEST(an_urgent_message_of_the_serf_layer_does_not_wait_for_paced_joins)
{
    struct swim_node *node = with_joins(LAST_NEWCOMER, MS(900));
    node->swim->hooks.has_urgent_broadcasts = always;
    swim_schedule_gossip(node->swim);
    assert_unpaced_and_free(node);
}
