/* A member learns that its peers had declared it dead, however long the outage has lasted. The HTTP
 * API turns that into the reset "dropped". */
#include "unit_test.h"

#include "swim_metrics.h"
#include "virtual_network.h"

#include <stdio.h>

enum { REAP_S = 300, SEEDS = 5 };

static struct network *network;

static void start(uint32_t number)
{
    struct serf_config config = network_config();
    char name[16];
    config.reconnect_timeout = SECONDS(REAP_S);
    snprintf(name, sizeof name, "m%u", number);
    host_retry_join(network, network_start(network, number, name, &config), "10.0.0.1", 0);
}

static void settle(void)
{
    assert_true(network_run_until(network, SECONDS(300), network_agrees));
    network_run(network, SECONDS(10));
}

static void form(uint64_t seed, uint32_t size)
{
    network = network_new(seed);
    for (uint32_t i = 0; i < size; i++)
        start(i);
    settle();
}

static uint64_t deaths(uint32_t number)
{
    return serf_swim_metrics(network->hosts[number].serf)->own_deaths;
}

/* Separates the hosts from `first` on from those before it. */
static void cut_off(uint32_t first)
{
    for (uint32_t a = 0; a < first; a++)
        for (uint32_t b = first; b < network->host_count; b++)
            network_cut(network, &network->hosts[a], &network->hosts[b], true, true);
}

static void heal_after(uint32_t seconds)
{
    network_run(network, SECONDS(seconds));
    network_heal(network);
    settle();
}

static void assert_minority_is_told(uint32_t size, uint32_t minority)
{
    static const uint32_t outages[] = {20, 30, 35, 40, 45, 70, 200, 3 * REAP_S};
    for (size_t i = 0; i < sizeof outages / sizeof *outages; i++)
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            form(seed, size);
            cut_off(size - minority);
            heal_after(outages[i]);
            for (uint32_t host = size - minority; host < size; host++)
                if (deaths(host) == 0)
                    fail_msg("m%u was not told after %u s, seed %d", host, outages[i], (int)seed);
            network_free(network);
        }
}

TEST(an_isolated_member_learns_of_its_death)
{
    assert_minority_is_told(2, 1);
    assert_minority_is_told(3, 1);
    assert_minority_is_told(20, 1);
}

TEST(every_member_of_a_side_without_a_majority_learns_of_its_death)
{
    assert_minority_is_told(4, 2);
    assert_minority_is_told(5, 2);
    assert_minority_is_told(9, 4);
}

TEST(all_members_learn_of_their_deaths_if_no_side_had_a_majority)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        form(seed, 5);
        cut_off(2);
        cut_off(4);
        heal_after(120);
        for (uint32_t host = 0; host < 5; host++)
            assert_true(deaths(host) > 0);
        network_free(network);
    }
}

TEST(the_return_of_an_isolated_member_is_no_death_of_the_majority)
{
    form(1, 5);
    cut_off(4);
    heal_after(200);
    uint32_t told = 0;
    for (uint32_t host = 0; host < 4; host++)
        told += deaths(host) > 0;
    assert_true(told <= 1); /* the dead message about its last peer is still in its queue */
    network_free(network);
}

TEST(peers_that_crash_and_restart_are_no_death_of_the_survivors)
{
    for (uint32_t size = 2; size <= 4; size++)
        for (uint32_t down = 10; down < REAP_S; down *= 3) {
            form(down, size);
            for (uint32_t host = size / 2; host < size; host++)
                network_kill(network, &network->hosts[host]);
            network_run(network, SECONDS(down));
            for (uint32_t host = size / 2; host < size; host++)
                start(host);
            settle();
            for (uint32_t host = 0; host < size / 2; host++)
                assert_int_equal(deaths(host), 0);
            network_free(network);
        }
}
