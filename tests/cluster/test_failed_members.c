/* Tests what a newly joined member learns about members that failed before it joined. */
#include "unit_test.h"

#include "virtual_network.h"

#include <stdio.h>

static struct host *hosts[8];

/* Returns a cluster of members m1 to m`count`. */
static struct network *start(uint32_t count)
{
    struct network *network = network_new(7);
    for (uint32_t i = 1; i <= count; i++) {
        char name[8];
        snprintf(name, sizeof name, "m%u", i);
        hosts[i] = network_start(network, i - 1, name, NULL);
        if (i > 1)
            host_join(network, hosts[i], "10.0.0.1:7946");
    }
    network_run(network, SECONDS(5));
    assert_true(network_agrees(network));
    return network;
}

static void restart(struct network *network, uint32_t number, const char *name)
{
    network_kill(network, hosts[number]);
    hosts[number] = network_start(network, number - 1, name, NULL);
    host_join(network, hosts[number], "10.0.0.1:7946");
    network_run(network, SECONDS(1));
}

TEST(newcomer_learns_of_members_that_failed_long_ago)
{
    struct network *network = start(5);
    struct member_view member;
    network_kill(network, hosts[4]);
    network_kill(network, hosts[5]);
    network_run(network, SECONDS(600));
    buffer_reset(&hosts[3]->events);
    restart(network, 3, "m3");
    assert_int_equal(host_sees(hosts[3], "m4"), STATUS_FAILED);
    assert_int_equal(host_sees(hosts[3], "m5"), STATUS_FAILED);
    assert_true(serf_find_member(hosts[3]->serf, span_text("m4"), &member));
    assert_in_range(member.age / NANOSECONDS_PER_S, 585, 601);
    assert_null(strstr(buffer_text(&hosts[3]->events), "m4")); /* An old failure causes no event. */

    hosts[4] = network_start(network, 3, "m4", NULL);
    host_join(network, hosts[4], "10.0.0.1:7946");
    network_run(network, SECONDS(5));
    assert_int_equal(host_sees(hosts[3], "m4"), STATUS_ALIVE);
    assert_non_null(strstr(buffer_text(&hosts[3]->events), "member-join m4"));
    network_free(network);
}

TEST(newcomer_learns_of_a_member_that_is_about_to_be_declared_failed)
{
    for (uint64_t delay = 1; delay <= 8; delay++) {
        struct network *network = start(5);
        network_kill(network, hosts[4]);
        network_run(network, SECONDS(delay));
        restart(network, 3, "m3");
        network_run(network, SECONDS(20));
        assert_int_equal(host_sees(hosts[3], "m4"), STATUS_FAILED);
        network_free(network);
    }
}

TEST(pruned_member_is_not_reintroduced_by_push_pull)
{
    struct network *network = start(5);
    network_kill(network, hosts[5]);
    network_run(network, SECONDS(60));
    for (uint32_t other = 1; other <= 3; other++) {
        network_cut(network, hosts[4], hosts[other], true, true);
    }
    network_run(network, SECONDS(60));
    host_force_leave(network, hosts[1], "m5", true);
    network_run(network, SECONDS(60));
    assert_int_equal(host_sees(hosts[1], "m5"), STATUS_NONE);
    assert_int_equal(host_sees(hosts[4], "m5"), STATUS_FAILED);
    network_heal(network);
    host_join(network, hosts[4], "10.0.0.1:7946");
    network_run(network, SECONDS(60));
    assert_int_equal(host_sees(hosts[1], "m4"), STATUS_ALIVE);
    assert_int_equal(host_sees(hosts[1], "m5"), STATUS_NONE);
    network_free(network);
}

/* --- members that are found by their peers --- */

/* Restarts a member without seed nodes or a snapshot. */
static void restart_unseeded(struct network *network, uint32_t number, uint64_t downtime)
{
    char name[8];
    snprintf(name, sizeof name, "m%u", number);
    network_kill(network, hosts[number]);
    network_run(network, downtime);
    hosts[number] = network_start(network, number - 1, name, NULL);
}

static struct network *start_with_m5_failed(void)
{
    struct network *network = start(5);
    network_kill(network, hosts[5]);
    network_run(network, SECONDS(120));
    return network;
}

static bool m1_has_peers(struct network *network)
{
    (void)network;
    return host_count(hosts[1], STATUS_ALIVE) == 4 &&
           !serf_standing_facts(hosts[1]->serf).knows_only_gossip &&
           !serf_awaits_failed_members(hosts[1]->serf);
}

/* After a short downtime the peers still list it as alive, and none of them starts a join. */
TEST(member_that_is_found_by_its_peers_learns_of_failed_members)
{
    for (uint64_t downtime = 0; downtime <= 20; downtime += 2) {
        struct network *network = start_with_m5_failed();
        restart_unseeded(network, 1, SECONDS(downtime));
        assert_true(network_run_until(network, SECONDS(300), m1_has_peers));
        assert_int_equal(host_sees(hosts[1], "m5"), STATUS_FAILED);
        network_free(network);
    }
}

TEST(newcomers_that_meet_each_other_first_learn_of_failed_members)
{
    for (uint64_t apart = 1; apart <= 1000; apart *= 1000) {
        struct network *network = start_with_m5_failed();
        restart_unseeded(network, 1, 0);
        restart_unseeded(network, 2, 0);
        for (uint32_t pair = 0; pair < 4; pair++)
            network_cut(network, hosts[1 + pair / 2], hosts[3 + pair % 2], true, true);
        host_join(network, hosts[2], "10.0.0.1:7946");
        network_run(network, SECONDS(apart));
        network_heal(network);
        network_run(network, SECONDS(180));
        assert_int_equal(host_sees(hosts[1], "m5"), STATUS_FAILED);
        assert_int_equal(host_sees(hosts[2], "m5"), STATUS_FAILED);
        network_free(network);
    }
}

TEST(newcomer_whose_first_join_reaches_itself_learns_of_failed_members)
{
    struct network *network = start_with_m5_failed();
    restart_unseeded(network, 1, SECONDS(60));
    host_join(network, hosts[1], "10.0.0.1:7946");
    network_run(network, SECONDS(1));
    host_join(network, hosts[1], "10.0.0.2:7946");
    network_run(network, SECONDS(1));
    assert_int_equal(host_sees(hosts[1], "m5"), STATUS_FAILED);
    network_free(network);
}

static bool m1_asks(struct network *network)
{
    (void)network;
    return serf_awaits_failed_members(hosts[1]->serf);
}

TEST(member_asks_for_no_list_if_the_others_have_only_left)
{
    struct network *network = start(5);
    host_leave(network, hosts[5]);
    network_run(network, SECONDS(10));
    network_kill(network, hosts[5]);
    network_run(network, SECONDS(60));
    restart_unseeded(network, 1, 0);
    assert_false(network_run_until(network, SECONDS(300), m1_asks));
    assert_true(network_agrees(network));
    network_free(network);
}
