/* How often gossip tells of an arrival, and when a member whose list has grown asks another one for what
 * gossip may have missed. */
#include "unit_test.h"

#include "swim_node.h"

/* How long after these members came to life the next state exchange begins. */
static uint64_t time_to_catch_up(struct swim_node *node, uint32_t first, uint32_t last)
{
    uint64_t start = node->core.now;
    for (uint32_t member = first; member <= last; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_clear(node);
    while (node->opened_count == 0) {
        assert_true(node->core.now < start + 10 * NANOSECONDS_PER_S);
        swim_node_run(node, NANOSECONDS_PER_MS);
    }
    return node->opened[0].at - start;
}

static struct swim_node *member_without_others(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = 0;
    return swim_node_new(1, &config);
}

TEST(gossip_tells_more_often_of_an_arrival_than_of_a_change)
{
    struct swim_node *node = member_without_others();
    uint32_t told[2];
    swim_node_add_peers(node, 10);
    for (uint32_t incarnation = 1; incarnation <= 2; incarnation++) {
        swim_node_clear(node);
        swim_node_receive_alive(node, 11, incarnation);
        swim_node_run(node, 10 * NANOSECONDS_PER_S);
        told[incarnation - 1] = swim_node_count_sent(node, MESSAGE_ALIVE, 11);
    }
    assert_int_equal(told[0], told[1] + node->swim->config.retransmit_mult);
    swim_node_free(node);
}

TEST(a_cluster_that_starts_catches_up_after_one_gossip_interval)
{
    struct swim_node *node = member_without_others();
    uint64_t interval = node->swim->config.gossip_interval;
    assert_in_range(time_to_catch_up(node, 2, 20), interval, interval + interval / 2);
    swim_node_free(node);
}

/* Where members come and go all day, states would be most of the traffic. */
TEST(members_that_come_to_a_larger_cluster_are_left_to_gossip)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_add_peers(node, 100);
    node->auto_ack = true;
    timer_cancel(&node->core.timers, &node->swim->anti_entropy.periodic_timer);
    swim_node_run(node, 20 * NANOSECONDS_PER_S);
    swim_node_clear(node);
    for (uint32_t member = 101; member <= 140; member++) {
        swim_node_receive_alive(node, member, 1);
        swim_node_run(node, 2 * NANOSECONDS_PER_S);
    }
    for (uint32_t member = 141; member <= 180; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_run(node, 20 * NANOSECONDS_PER_S);
    assert_int_equal(node->opened_count, 0);
    swim_node_free(node);
}

/* A cluster that has started is like any other, even if its list is never quiet again. */
TEST(after_a_start_single_members_are_left_to_gossip)
{
    for (uint32_t size = 100; size <= 1000; size += 900) {
        struct swim_node *node = member_without_others();
        uint32_t member = size;
        time_to_catch_up(node, 2, size);
        timer_cancel(&node->core.timers, &node->swim->anti_entropy.periodic_timer);
        for (uint32_t second = 0; second < 100; second++) {
            if (second < 90)
                swim_node_clear(node);
            swim_node_receive_alive(node, ++member, 1);
            swim_node_run(node, NANOSECONDS_PER_S);
        }
        assert_int_equal(node->opened_count, 0);
        swim_node_free(node);
    }
}

TEST(who_comes_after_an_exchange_calls_for_another_one_half_a_second_later)
{
    struct swim_node *node = member_without_others();
    time_to_catch_up(node, 2, 20);
    uint64_t first = node->opened[0].at;
    swim_node_run(node, NANOSECONDS_PER_S / 10);
    swim_node_receive_alive(node, 21, 1);
    swim_node_run(node, 20 * NANOSECONDS_PER_S);
    assert_int_equal(node->opened_count, 2);
    assert_in_range((node->opened[1].at - first) / NANOSECONDS_PER_MS, 500, 600);
    swim_node_free(node);
}

static void grows_until_it_has_made(struct swim_node *node, uint32_t exchanges)
{
    time_to_catch_up(node, 2, 600);
    for (uint32_t member = 601; node->opened_count < exchanges; member += 50) {
        for (uint32_t i = 0; i < 50; i++)
            swim_node_receive_alive(node, member + i, 1);
        node->sent_count = 0;
        swim_node_run(node, NANOSECONDS_PER_S / 5);
    }
}

/* A busy machine with a thousand members would do nothing else. */
TEST(exchanges_become_rarer_while_a_large_cluster_grows)
{
    struct swim_node *node = member_without_others();
    grows_until_it_has_made(node, 5);
    uint64_t first = node->opened[1].at - node->opened[0].at;
    assert_true(node->opened[4].at - node->opened[3].at > 3 * first);
    swim_node_free(node);
}

TEST(when_a_large_cluster_stops_growing_the_next_exchange_comes_soon)
{
    struct swim_node *node = member_without_others();
    grows_until_it_has_made(node, 2);
    swim_node_receive_alive(node, 10000, 1);
    uint64_t stopped = node->core.now;
    swim_node_run(node, 2 * NANOSECONDS_PER_S);
    assert_in_range((node->opened[2].at - stopped) / NANOSECONDS_PER_MS, 600, 1200);
    swim_node_free(node);
}

/* Gossip brings a name now and then, so that the list never is quiet. */
TEST(a_cluster_that_starts_does_not_wait_for_the_last_name)
{
    struct swim_node *node = member_without_others();
    uint64_t interval = node->swim->config.gossip_interval;
    uint64_t start = node->core.now;
    uint32_t member = 2;
    node->auto_ack = true;
    for (; node->core.now < start + 3 * NANOSECONDS_PER_S; member++) {
        swim_node_receive_alive(node, member, 1);
        swim_node_run(node, interval / 2);
    }
    assert_in_range(node->opened[0].at - start, interval, 3 * interval);
    assert_in_range(node->opened_count, 3, 6);
    for (uint32_t i = 1; i < node->opened_count; i++)
        assert_in_range(node->opened[i].at - node->opened[i - 1].at, NANOSECONDS_PER_S / 2,
                        NANOSECONDS_PER_S);
    swim_node_free(node);
}

/* Under a CPU limit, it may wait for the CPU all its life. */
TEST(a_member_that_waits_for_the_cpu_puts_no_exchange_off)
{
    struct swim_node *node = member_without_others();
    for (uint32_t member = 2; member <= 600; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_stall(node, NANOSECONDS_PER_S / 2);
    assert_int_equal(node->opened_count, 1);
    swim_node_free(node);
}
