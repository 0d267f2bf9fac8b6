/* Tests that a cluster without a key, a label or retry_watch becomes one again after a partition or
 * a reboot of its seed nodes, and that it stays apart from unrelated clusters. */
#include "unit_test.h"

#include "virtual_network.h"

#include <stdio.h>

enum { SEEDS = 2, MEMBERS = 5 };

enum way { BY_RETRY_JOIN, BY_START_JOIN };

static const char *const literal_seeds[] = {"10.0.0.1", "10.0.0.2", NULL};
static const char *const named_seeds[] = {"headless", NULL};

static void configure_seeds(struct network *network, struct host *host, const char *const *texts,
                            enum way way)
{
    struct span addresses[4];
    size_t count = 0;
    for (; texts[count]; count++)
        addresses[count] = span_text(texts[count]);
    if (way == BY_START_JOIN) {
        serf_join(host->serf, network->now, addresses, count, false);
        host_drain(network, host);
        network_run(network, SECONDS(1));
    }
    struct retry_join options = {.interval = SECONDS(30), .joined = way == BY_START_JOIN};
    serf_retry_join(host->serf, network->now, addresses, count, &options);
    host_drain(network, host);
}

static struct host *start(struct network *network, uint32_t number,
                          const struct serf_config *config)
{
    char name[8];
    snprintf(name, sizeof name, "m%u", number + 1);
    return network_start(network, number, name, config);
}

static void form(struct network *network, const struct serf_config *config,
                 const char *const *seeds, enum way way)
{
    for (uint32_t i = 0; i < MEMBERS; i++)
        configure_seeds(network, start(network, i, config), seeds, way);
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
}

static void stop_seed_nodes(struct network *network)
{
    for (uint32_t i = 0; i < SEEDS; i++)
        host_leave(network, &network->hosts[i]);
    network_run(network, SECONDS(3));
    for (uint32_t i = 0; i < SEEDS; i++)
        network_kill(network, &network->hosts[i]);
    network_run(network, SECONDS(60));
}

static void start_seed_nodes(struct network *network, const char *const *seeds, enum way way)
{
    for (uint32_t i = 0; i < SEEDS; i++)
        configure_seeds(network, start(network, i, NULL), seeds, way);
}

/* Separates the first `count` hosts from the others. */
static void partition(struct network *network, uint32_t count)
{
    for (uint32_t a = 0; a < count; a++)
        for (uint32_t b = count; b < network->host_count; b++)
            network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
}

static uint32_t count_foreign_seeds(const struct host *host)
{
    struct foreign_seed seed;
    uint32_t count = 0;
    for (uint32_t position = 0; serf_next_foreign_seed(host->serf, &position, &seed);)
        count++;
    return count;
}

/* --- seed nodes --- */

TEST(seed_nodes_that_reboot_together_are_found_again)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        enum way way = seed % 2 ? BY_START_JOIN : BY_RETRY_JOIN;
        struct network *network = network_new(seed);
        form(network, NULL, literal_seeds, way);
        stop_seed_nodes(network);
        start_seed_nodes(network, literal_seeds, way);
        assert_true(network_run_until(network, SECONDS(15), network_agrees));
        network_free(network);
    }
}

TEST(seed_nodes_are_found_at_the_new_addresses_of_their_host_name)
{
    for (uint64_t seed = 0; seed < 6; seed++) {
        struct network *network = network_new(seed);
        struct endpoint records[SEEDS];
        network->stale_names = records;
        network->stale_name_count = SEEDS;
        for (uint32_t i = 0; i < SEEDS; i++)
            assert_true(endpoint_from_text(&records[i], literal_seeds[i], 7946));
        form(network, NULL, named_seeds, seed % 2 ? BY_START_JOIN : BY_RETRY_JOIN);
        stop_seed_nodes(network);
        for (uint32_t i = 0; i < SEEDS; i++) {
            network_move(network, &network->hosts[i], i ? "10.0.9.2" : "10.0.9.1");
            records[i] = network->hosts[i].endpoint;
        }
        start_seed_nodes(network, named_seeds, BY_RETRY_JOIN);
        assert_true(network_run_until(network, SECONDS(60), network_agrees));
        network_free(network);
    }
}

TEST(partition_heals_after_both_sides_have_reaped_each_other)
{
    struct serf_config config = network_config();
    config.reconnect_timeout = SECONDS(60);
    for (uint32_t side = 1; side < MEMBERS; side++) {
        struct network *network = network_new(side);
        form(network, &config, literal_seeds, side % 2 ? BY_RETRY_JOIN : BY_START_JOIN);
        partition(network, side);
        network_run(network, SECONDS(3600));
        assert_int_equal(host_sees(&network->hosts[MEMBERS - 1], "m1"), STATUS_NONE);
        network_heal(network);
        assert_true(network_run_until(network, SECONDS(15), network_agrees));
        network_free(network);
    }
}

TEST(member_that_answered_behind_a_load_balancer_is_found_at_its_own_address)
{
    struct serf_config config = network_config();
    config.reconnect_timeout = SECONDS(60);
    struct network *network = network_new(1);
    const char *const service[] = {ENDPOINT_TEXT(&network->service), NULL};
    start(network, 0, &config);
    configure_seeds(network, start(network, 1, &config), service, BY_RETRY_JOIN);
    network_run(network, SECONDS(60));
    for (uint32_t i = 2; i < 4; i++) /* each side gets a second member, so that none is alone */
        host_join(network, start(network, i, &config), i == 2 ? "10.0.0.2" : "10.0.0.1");
    network_run(network, SECONDS(10));
    for (uint32_t a = 0; a < 4; a += 3)
        for (uint32_t b = 1; b < 3; b++)
            network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
    network_run(network, SECONDS(600));
    assert_int_equal(host_sees(&network->hosts[1], "m1"), STATUS_NONE);
    network_heal(network);
    assert_true(network_run_until(network, SECONDS(15), network_agrees));
    network_free(network);
}

TEST(missing_seed_node_is_remembered_across_a_leave_and_a_compaction)
{
    static const char *const seeds[] = {"10.0.0.1", "10.0.0.2", NULL};
    struct serf_config config = network_config();
    config.record = true;
    for (int compact = 0; compact < 2; compact++) {
        struct network *network = network_new(4);
        start(network, 0, NULL);
        host_join(network, start(network, 1, NULL), "10.0.0.1");
        struct host *member = start(network, 2, &config);
        configure_seeds(network, member, seeds, BY_START_JOIN);
        host_leave(network, &network->hosts[0]);
        network_run(network, SECONDS(5));
        network_kill(network, &network->hosts[0]);
        host_leave(network, member);
        network_run(network, SECONDS(5));
        if (compact) {
            buffer_reset(&member->snapshot);
            assert_true(serf_write_snapshot(member->serf, &member->snapshot));
        }
        network_kill(network, member);
        network_run(network, SECONDS(120));
        configure_seeds(network, start(network, 2, &config), seeds, BY_START_JOIN);
        network_run(network, SECONDS(120));
        start(network, 0, NULL);
        assert_true(network_run_until(network, SECONDS(15), network_agrees));
        network_free(network);
    }
}

TEST(seed_address_that_was_removed_from_the_configuration_is_left_alone)
{
    static const char *const others[] = {"10.0.0.3", "10.0.0.4", NULL};
    struct network *network = network_new(2);
    form(network, NULL, literal_seeds, BY_RETRY_JOIN);
    stop_seed_nodes(network);
    for (uint32_t i = SEEDS; i < MEMBERS; i++)
        configure_seeds(network, &network->hosts[i], others, BY_RETRY_JOIN);
    start_seed_nodes(network, literal_seeds, BY_RETRY_JOIN);
    assert_false(network_run_until(network, SECONDS(600), network_agrees));
    network_free(network);
}

TEST(other_cluster_at_a_seed_address_is_reported_and_not_joined)
{
    struct network *network = network_new(3);
    struct host *member = &network->hosts[MEMBERS - 1];
    form(network, NULL, literal_seeds, BY_RETRY_JOIN);
    stop_seed_nodes(network);
    assert_int_equal(count_foreign_seeds(member), 0);
    struct host *foreign = network_start(network, 0, "x1", NULL);
    /* The foreign cluster has gossip to piggyback on its acks throughout. */
    for (uint32_t i = 0; i < 30; i++) {
        char name[8];
        snprintf(name, sizeof name, "x%u", i + 2);
        host_join(network, network_start(network, MEMBERS + i, name, NULL), "10.0.0.1");
        network_run(network, SECONDS(3));
    }
    network_run(network, SECONDS(300));
    assert_int_equal(host_count(member, STATUS_ALIVE), MEMBERS - SEEDS);
    assert_int_equal(host_count(foreign, STATUS_ALIVE), 31);
    assert_int_equal(count_foreign_seeds(member), 1);
    assert_int_equal(host_logged_times(member, "Not joining the seed address 10.0.0.1:7946"), 1);
    network_kill(network, foreign);
    network_run(network, SECONDS(120));
    assert_int_equal(count_foreign_seeds(member), 0);
    network_free(network);
}

/* With these intervals, a probe can still be in progress when the next round begins. */
TEST(other_cluster_at_a_seed_address_is_reported_with_a_short_reconnect_interval)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct serf_config config = network_config();
        config.reconnect_interval = SECONDS(1 + seed / 2);
        struct network *network = network_new(seed);
        form(network, &config, literal_seeds, BY_RETRY_JOIN);
        stop_seed_nodes(network);
        network_start(network, 0, "x1", NULL);
        network_start(network, 1, "x2", NULL);
        network_run(network, SECONDS(60));
        for (uint32_t i = SEEDS; i < MEMBERS; i++)
            assert_int_equal(count_foreign_seeds(&network->hosts[i]), SEEDS);
        network_free(network);
    }
}

TEST(seed_node_that_has_left_but_keeps_running_is_joined_rarely)
{
    struct network *network = network_new(5);
    form(network, NULL, literal_seeds, BY_RETRY_JOIN);
    host_leave(network, &network->hosts[0]);
    network_run(network, SECONDS(3600));
    assert_int_equal(host_sees(&network->hosts[2], "m1"), STATUS_LEFT);
    assert_in_range(host_logged_times(&network->hosts[2], "Seed node m1 answers"), 0, 15);
    network_free(network);
}

/* --- failed members --- */

TEST(old_failures_do_not_hide_the_other_side_of_a_partition)
{
    for (uint64_t seed = 0; seed < 3; seed++) {
        struct network *network = network_new(seed);
        start(network, 0, NULL);
        for (uint32_t i = 1; i < 46; i++)
            host_join(network, start(network, i, NULL), "10.0.0.1");
        network_run(network, SECONDS(10));
        for (uint32_t i = 6; i < 46; i++)
            network_kill(network, &network->hosts[i]);
        network_run(network, SECONDS(600));
        partition(network, 3);
        network_run(network, SECONDS(122));
        network_heal(network);
        assert_true(network_run_until(network, SECONDS(12), network_agrees));
        network_free(network);
    }
}

TEST(partition_probe_is_logged_as_a_reconnect_only_when_it_is_answered)
{
    struct serf_config config = network_config();
    config.reconnect_interval = SECONDS(800); /* The test ends before the first periodic one. */
    struct network *network = network_new(1);
    struct host *host = start(network, 0, &config);
    host_join(network, start(network, 1, &config), "10.0.0.1");
    network_run(network, SECONDS(10));
    network_kill(network, &network->hosts[1]);
    network_run(network, SECONDS(300));
    assert_false(host_logged(host, "attempting reconnect"));
    start(network, 1, &config);
    assert_true(network_run_until(network, SECONDS(110), network_agrees));
    assert_int_equal(host_logged_times(host, "attempting reconnect to m2 10.0.0.2:7946"), 1);
    network_free(network);
}

static void count_datagrams_to_first(void *context, const struct host *from,
                                     const struct effect *effect)
{
    (void)from;
    struct endpoint first;
    assert_true(endpoint_from_text(&first, "10.0.0.1", 7946));
    *(uint32_t *)context += endpoint_equal(&effect->packet.to, &first);
}

TEST(minority_of_failed_members_gets_only_the_periodic_reconnects)
{
    enum { INTERVALS = 100, PINGS_PER_RECONNECT = 4 };
    uint32_t datagrams = 0;
    struct network *network = network_new(1);
    start(network, 0, NULL);
    for (uint32_t i = 1; i < MEMBERS; i++)
        host_join(network, start(network, i, NULL), "10.0.0.1");
    network_run(network, SECONDS(10));
    network_kill(network, &network->hosts[0]);
    network_run(network, SECONDS(60));
    network->look = count_datagrams_to_first;
    network->look_context = &datagrams;
    network_run(network, SECONDS(30 * INTERVALS));
    assert_in_range(datagrams, 1, INTERVALS * PINGS_PER_RECONNECT * 3 / 2);
    network_free(network);
}

/* --- user events --- */

static void send_event(struct network *network, struct host *host, const char *name)
{
    assert_true(serf_user_event(host->serf, network->now, span_text(name), SPAN_EMPTY, false,
                                IGNORED_ERROR));
    host_drain(network, host);
}

static void assert_all_received(struct network *network, const char *name)
{
    for (uint32_t i = 0; i < network->host_count; i++)
        if (!strstr(buffer_text(&network->hosts[i].events), name))
            fail_msg("%s lacks the event %s", network->hosts[i].name, name);
}

static struct network *cluster_of_eight(uint64_t seed)
{
    struct network *network = network_new(seed);
    start(network, 0, NULL);
    for (uint32_t i = 1; i < 8; i++)
        host_join(network, start(network, i, NULL), "10.0.0.1");
    network_run(network, SECONDS(10));
    return network;
}

TEST(last_event_before_the_end_of_a_short_outage_arrives_within_three_seconds)
{
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct network *network = cluster_of_eight(seed);
        partition(network, 1 + (uint32_t)seed % 4);
        send_event(network, &network->hosts[7], "deploy");
        network_run(network, SECONDS(2));
        network_heal(network);
        network_run(network, SECONDS(3));
        assert_all_received(network, "deploy");
        network_free(network);
    }
}
