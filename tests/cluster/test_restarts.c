/* A member that restarts announces it, even if it is back before any peer has missed it. */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

enum { SIZE = 5 };

static struct host *start(struct network *network, uint32_t number, bool snapshot)
{
    char name[16];
    struct serf_config config = network_config();
    config.reports_restarts = true;
    config.record = snapshot;
    snprintf(name, sizeof name, "n%u", number + 1);
    return network_start(network, number, name, &config);
}

static struct network *cluster(bool snapshot)
{
    struct network *network = network_new(5);
    for (uint32_t i = 0; i < SIZE; i++) {
        start(network, i, snapshot);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(30), network_agrees));
    network_run(network, SECONDS(2));
    return network;
}

static void assert_restarts_seen(struct host *host, unsigned expected)
{
    unsigned count = 0;
    for (const char *at = buffer_text(&host->events); (at = strstr(at, "restart n")); at++)
        count++;
    assert_int_equal(count, expected);
}

static void crash_loop(bool snapshot)
{
    struct network *network = cluster(snapshot);
    for (int i = 0; i < 10; i++) {
        network_kill(network, &network->hosts[1]);
        start(network, 1, snapshot);
        if (!snapshot)
            host_join(network, &network->hosts[1], "10.0.0.1");
        network_run(network, SECONDS(1));
    }
    for (uint32_t i = 2; i < SIZE; i++)
        assert_restarts_seen(&network->hosts[i], 10);
    assert_non_null(strstr(buffer_text(&network->hosts[0].events), "restart n2\n"));
    network_free(network);
}

TEST(every_member_counts_the_restarts_of_a_member_that_joins_again)
{
    crash_loop(false);
}

TEST(every_member_counts_the_restarts_of_a_member_that_rejoins_from_its_snapshot)
{
    crash_loop(true);
}

TEST(first_starts_repeated_joins_and_healed_partitions_are_no_restarts)
{
    struct network *network = network_new(6);
    for (uint32_t i = 0; i < SIZE; i++)
        start(network, i, false);
    for (int round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < SIZE; i++) { /* all at once, and also to themselves */
            host_join(network, &network->hosts[i], "10.0.0.1");
            host_join(network, &network->hosts[i], "10.0.0.2");
        }
        network_run(network, SECONDS(2));
    }
    for (uint32_t i = 1; i < SIZE; i++)
        network_cut(network, &network->hosts[0], &network->hosts[i], true, true);
    network_run(network, SECONDS(60));
    network_heal(network);
    assert_true(network_run_until(network, SECONDS(120), network_agrees));
    for (uint32_t i = 0; i < SIZE; i++)
        assert_restarts_seen(&network->hosts[i], 0);
    network_free(network);
}

/* Members that probe each other's identity learn of each other from the gossip on the acks. */
TEST(members_that_return_together_are_not_taken_for_their_earlier_instances)
{
    for (uint64_t pause_ms = 0; pause_ms < 20; pause_ms++) {
        struct network *network = cluster(true);
        for (uint32_t i = 0; i < SIZE; i++)
            network_kill(network, &network->hosts[i]);
        for (uint32_t i = 1; i < SIZE; i++) {
            start(network, i, true);
            network_run(network, pause_ms * NANOSECONDS_PER_MS);
        }
        network_run(network, SECONDS(60));
        for (uint32_t i = 1; i < SIZE; i++) {
            struct span name;
            assert_restarts_seen(&network->hosts[i], 0);
            assert_true(serf_next_missing_member(network->hosts[i].serf, &(uint32_t){}, &name));
            assert_true(span_equal_text(name, "n1"));
        }
        network_free(network);
    }
}

static bool announces_restart(uint64_t listed_ltime, bool has_gossiped)
{
    struct serf_config config = serf_node_config();
    config.reports_restarts = true;
    if (!has_gossiped)
        config.swim.gossip_nodes = 0;
    struct serf_node *node = serf_node_new(&config);
    serf_node_receive_alive(node, 2, 1);
    serf_node_run(node, SECONDS(1));
    serf_node_receive_state(
        node, &(struct remote_state){.clock = 9, .member = "m1", .member_ltime = listed_ltime});
    bool announced = node->serf->intents.restart != 0;
    serf_node_free(node);
    return announced;
}

/* A seed node of HashiCorp Serf that has never sent an intent is listed with the time 0. */
TEST(entry_that_gossip_cannot_explain_is_an_earlier_instance)
{
    assert_true(announces_restart(0, false));
    assert_true(announces_restart(1, true));
    assert_true(announces_restart(5, true));
}
