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
