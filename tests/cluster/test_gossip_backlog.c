/* Tests that commands neither fail nor wait for their timeout while gossip has a backlog. The
 * backlog is that of the largest batch of a deploy: 100 members change their full tags at once. */
#include "unit_test.h"

#include "virtual_network.h"

#include <stdio.h>

enum { BATCH = 100, SIZE = BATCH + 2, VALUE_SIZE = 500 };

static struct network *settled_cluster(void)
{
    struct serf_config config = network_config();
    config.swim.compress = false; /* only to save time */
    struct network *network = network_new(1);
    for (uint32_t i = 0; i < SIZE; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, &config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    return network;
}

/* Fills the host's tags with one letter. */
static uint32_t change_tags(struct network *network, struct host *host, char letter)
{
    char value[VALUE_SIZE];
    memset(value, letter, sizeof value);
    const struct tag tag = {span_text("k"), span_make(value, sizeof value)};
    uint32_t command = serf_set_tags(host->serf, network->now, &tag, 1);
    host_drain(network, host);
    return command;
}

static struct network *cluster_with_backlog(void)
{
    struct network *network = settled_cluster();
    for (uint32_t i = 0; i < BATCH; i++)
        change_tags(network, &network->hosts[i], 'a');
    network_run(network, SECONDS(1) / 10);
    return network;
}

static void assert_succeeded_despite_backlog(const struct host *host, uint32_t command)
{
    struct serf_stats stats;
    serf_stats(host->serf, &stats);
    assert_true(stats.membership_queue >= BATCH);
    assert_int_equal(host->done_command, command);
    assert_true(host->done_ok);
}

static void assert_all_see(const struct network *network, const struct host *host, char letter)
{
    for (uint32_t i = 0; i < SIZE; i++) {
        struct member_view member;
        assert_true(serf_find_member(network->hosts[i].serf, span_text(host->name), &member));
        assert_true(member.meta.size > VALUE_SIZE);
        assert_int_equal(member.meta.data[member.meta.size - 1], letter);
    }
}

TEST(largest_batch_changes_its_tags_within_a_second)
{
    struct network *network = settled_cluster();
    uint32_t commands[BATCH];
    for (const char *letter = "ab"; *letter; letter++) {
        for (uint32_t i = 0; i < BATCH; i++)
            commands[i] = change_tags(network, &network->hosts[i], *letter);
        network_run(network, SECONDS(1));
        for (uint32_t i = 0; i < BATCH; i++) {
            assert_succeeded_despite_backlog(&network->hosts[i], commands[i]);
            assert_all_see(network, &network->hosts[i], *letter);
        }
    }
    network_free(network);
}

TEST(change_beyond_the_rate_limit_arrives_and_succeeds)
{
    struct network *network = cluster_with_backlog();
    struct host *host = &network->hosts[BATCH];
    uint32_t command = 0;
    for (const char *letter = "abcdefghijkl"; *letter; letter++)
        command = change_tags(network, host, *letter);
    network_run(network, SECONDS(11) / 10);
    assert_succeeded_despite_backlog(host, command);
    assert_all_see(network, host, 'l');
    network_free(network);
}

TEST(repeating_the_current_tags_succeeds)
{
    struct network *network = cluster_with_backlog();
    uint32_t command = change_tags(network, &network->hosts[0], 'a');
    network_run(network, SECONDS(1));
    assert_succeeded_despite_backlog(&network->hosts[0], command);
    network_free(network);
}

/* Small messages fit beside two large ones, so it takes many leaves to hold each other up. */
TEST(leaves_neither_warn_nor_wait_for_their_timeout)
{
    struct network *network = cluster_with_backlog();
    for (uint32_t i = 0; i < BATCH; i += 2)
        host_leave(network, &network->hosts[i]);
    network_run(network, SECONDS(5) / 2);
    for (uint32_t i = 0; i < BATCH; i += 2) {
        assert_int_equal(serf_state(network->hosts[i].serf), SERF_LEFT);
        assert_false(host_logged(&network->hosts[i], "serf: timeout"));
        assert_int_equal(host_count(&network->hosts[i + 1], STATUS_LEFT), BATCH / 2);
        assert_false(host_logged(&network->hosts[i + 1], "EventMemberFailed"));
    }
    network_free(network);
}

TEST(force_leave_succeeds)
{
    struct network *network = cluster_with_backlog();
    struct host *host = &network->hosts[BATCH];
    uint32_t command = 0;
    for (uint32_t i = 0; i < BATCH; i++) {
        network_kill(network, &network->hosts[i]);
        command = host_force_leave(network, host, network->hosts[i].name, false);
    }
    network_run(network, SECONDS(1));
    assert_succeeded_despite_backlog(host, command);
    assert_int_equal(host_count(&network->hosts[BATCH + 1], STATUS_ALIVE), SIZE - BATCH);
    network_free(network);
}
