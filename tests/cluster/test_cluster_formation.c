/* Tests that members converge on a single cluster however they start and whatever fails meanwhile.
 * Each case runs with many seeds. */
#include "unit_test.h"

#include "virtual_network.h"

#include <stdio.h>

static struct network *start_at_once(uint32_t size, uint64_t seed, const char *address)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "serf-%u", i);
        network_start(network, i, name, NULL);
        host_retry_join(network, &network->hosts[i], address, 0);
        network_run(network, random_below(&network->random, 20 * NANOSECONDS_PER_MS));
    }
    return network;
}

static void assert_cold_starts_converge(uint32_t size, uint64_t first_seed, uint64_t starts,
                                        const char *address)
{
    for (uint64_t seed = first_seed; seed < first_seed + starts; seed++) {
        struct network *network = start_at_once(size, seed, address);
        bool one = network_run_until(network, SECONDS(8), network_agrees);
        if (!one) {
            network_run(network, SECONDS(120));
            fail_msg("%u members, seed %llu: split%s", size, (unsigned long long)seed,
                     network_agrees(network) ? ", healed later" : " for good");
        }
        network_free(network);
    }
}

TEST(five_members_started_at_once_form_one_cluster)
{
    assert_cold_starts_converge(5, 1, 1000, "10.3.0.48");
}

TEST(five_members_started_at_once_form_one_cluster_through_dns)
{
    assert_cold_starts_converge(5, 1, 1000, "headless");
}

TEST(twenty_members_started_at_once_form_one_cluster)
{
    assert_cold_starts_converge(20, 1000, 30, "10.3.0.48");
}

TEST(hundred_members_started_at_once_form_one_cluster)
{
    assert_cold_starts_converge(100, 5000, 2, "10.3.0.48");
}

TEST(service_outage_right_after_the_first_join_leaves_no_partition)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = network_new(720 + seed);
        struct host *hosts[4];
        for (uint32_t i = 0; i < 4; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i);
            hosts[i] = network_start(network, i, name, NULL);
        }
        for (uint32_t i = 0; i < 4; i++)
            network_cut(network, hosts[i & 1], hosts[2 + (i >> 1)], true, true);
        for (uint32_t i = 0; i < 4; i++)
            host_retry_join(network, hosts[i], "10.3.0.48", 0);
        struct host *joined_first = nullptr;
        while (host_count(hosts[0], STATUS_ALIVE) < 2 || host_count(hosts[2], STATUS_ALIVE) < 2) {
            joined_first = host_count(hosts[0], STATUS_ALIVE) == 2 ? hosts[0] : hosts[2];
            network_run(network, SECONDS(1) / 10);
        }
        network->service_down = true;
        network_heal(network);
        network_run(network, SECONDS(20 + seed * 3));
        assert_false(network_agrees(network));
        network->service_down = false;
        /* That pair may have finished its checks before the outage. With random routes, the last
         * checks of the other pair could all stay within it by chance. */
        network->service_target = joined_first;
        if (!network_run_until(network, SECONDS(31), network_agrees))
            fail_msg("seed %llu: split", (unsigned long long)seed);
        network_free(network);
    }
}

TEST(clusters_formed_during_a_partition_merge)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct network *network = network_new(900 + seed);
        network->watch = true;
        for (uint32_t i = 0; i < 8; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i);
            network_start(network, i, name, NULL);
        }
        for (uint32_t a = 0; a < 4; a++)
            for (uint32_t b = 4; b < 8; b++)
                network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
        for (uint32_t i = 0; i < 8; i++)
            host_retry_join(network, &network->hosts[i], "10.3.0.48", 0);
        network_run(network, SECONDS(120));
        assert_int_equal(host_count(&network->hosts[0], STATUS_ALIVE), 4);
        assert_int_equal(host_count(&network->hosts[7], STATUS_ALIVE), 4);
        network_heal(network);
        if (!network_run_until(network, SECONDS(600), network_agrees))
            fail_msg("seed %llu: split", (unsigned long long)seed);
        network_free(network);
    }
}

TEST(clusters_of_two_and_three_behind_one_address_merge)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct network *network = network_new(400 + seed);
        network->watch = true;
        for (uint32_t i = 0; i < 5; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i);
            network_start(network, i, name, NULL);
        }
        for (uint32_t a = 0; a < 2; a++)
            for (uint32_t b = 2; b < 5; b++)
                network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
        for (uint32_t i = 0; i < 5; i++)
            host_retry_join(network, &network->hosts[i], "10.3.0.48", 0);
        /* Both sides have joined, and only watch the address. */
        network_run(network, SECONDS(100));
        assert_int_equal(host_count(&network->hosts[0], STATUS_ALIVE), 2);
        assert_int_equal(host_count(&network->hosts[4], STATUS_ALIVE), 3);
        network_heal(network);
        if (!network_run_until(network, SECONDS(180), network_agrees))
            fail_msg("seed %llu: still split", (unsigned long long)seed);
        network_free(network);
    }
}

TEST(stale_dns_records_of_a_foreign_cluster_do_not_merge_the_clusters)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = network_new(600 + seed);
        struct serf_config config = network_config();
        struct endpoint foreign[4];
        network->stale_names = foreign;
        for (uint32_t i = 0; i < 7; i++) {
            char name[8];
            snprintf(name, sizeof name, "n%u", i);
            config.swim.label = i < 3 ? span_text("default/other") : span_text("default/serf");
            struct host *host = network_start(network, i, name, &config);
            if (i < 3)
                foreign[network->stale_name_count++] = host->endpoint;
            if (i == 1 || i == 2)
                host_join(network, host, "10.0.0.1");
            if (i >= 3)
                host_retry_join(network, host, "headless", 0);
        }
        network_run(network, SECONDS(300));
        for (uint32_t i = 0; i < 7; i++)
            assert_int_equal(host_count(&network->hosts[i], STATUS_ALIVE), i < 3 ? 3 : 1);
        assert_false(serf_found_only_self(network->hosts[3].serf));
        foreign[3] = network->hosts[5].endpoint; /* one correct address among the stale ones */
        network->stale_name_count = 4;
        network_run(network, SECONDS(120));
        for (uint32_t i = 0; i < 7; i++)
            assert_int_equal(host_count(&network->hosts[i], STATUS_ALIVE), i < 3 ? 3 : 4);
        network_free(network);
    }
}

/* --- a member that joins several addresses in parallel --- */

/* Starts `groups` separate clusters of `size` members, and one more member that is alone. There is
 * no anti-entropy, which would hide a join that leaves the groups apart. Nothing then repairs
 * what gossip misses in one run of twenty, so each message is sent more often. */
static struct network *separate_groups(uint32_t groups, uint32_t size, uint64_t seed)
{
    struct network *network = network_new(seed);
    struct serf_config config = network_config();
    config.swim.push_pull_interval = 0;
    config.swim.retransmit_mult = 12;
    for (uint32_t i = 0; i <= groups * size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i);
        struct host *host = network_start(network, i, name, &config);
        if (i % size > 0)
            host_join(network, host, ENDPOINT_TEXT(&network->hosts[i - 1].endpoint));
        network_run(network, SECONDS(5));
    }
    return network;
}

static struct host *last_host(struct network *network)
{
    return &network->hosts[network->host_count - 1];
}

TEST(join_of_several_addresses_introduces_their_groups_to_each_other)
{
    for (uint32_t seed = 0; seed < 60; seed++) {
        struct network *network = separate_groups(2 + seed % 2, 1 + seed % 3, seed);
        host_join(network, last_host(network), "headless");
        assert_true(network_run_until(network, SECONDS(2), network_agrees));
        network_free(network);
    }
}

TEST(concurrent_joins_introduce_their_groups_to_each_other)
{
    for (uint32_t seed = 0; seed < 20; seed++) {
        struct network *network = separate_groups(2, 2, seed);
        host_join(network, last_host(network), "10.0.0.1");
        host_retry_join(network, last_host(network), "10.0.0.3", 0);
        assert_true(network_run_until(network, SECONDS(2), network_agrees));
        network_free(network);
    }
}

TEST(member_that_is_joined_during_its_own_join_introduces_both_groups)
{
    for (uint32_t seed = 0; seed < 20; seed++) {
        struct network *network = separate_groups(2, 2, seed);
        host_join(network, last_host(network), "10.0.0.1");
        host_join(network, &network->hosts[2], "10.0.0.5");
        assert_true(network_run_until(network, SECONDS(2), network_agrees));
        network_free(network);
    }
}

TEST(join_of_several_members_of_one_cluster_takes_one_push_pull_each)
{
    for (uint32_t seed = 0; seed < 20; seed++) {
        struct network *network = separate_groups(1, 4, seed);
        uint32_t before = network->connection_count;
        host_join(network, last_host(network), "headless");
        network_run(network, SECONDS(5));
        assert_true(network_agrees(network));
        assert_int_equal(network->connection_count - before, network->host_count);
        network_free(network);
    }
}
