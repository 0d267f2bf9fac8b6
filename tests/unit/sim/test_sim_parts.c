/* Tests the building blocks of the simulator: links, member sets and time bounds. */
#include "unit_test.h"

#include "checker.h"
#include "simulation.h"
#include "scenario.h"

#include <string.h>

static struct random seeded(uint8_t seed)
{
    struct random random;
    uint8_t bytes[RANDOM_SEED_SIZE] = {seed};
    random_init(&random, bytes);
    return random;
}

static const struct link plain = {.delay_min = 1000, .delay_max = 2000};

TEST(partition_blocks_only_traffic_between_its_sides)
{
    struct links links;
    links_init(&links, 4, &plain);
    links_set_group(&links, (const uint8_t[]){1, 0, 0, 0}, 1);
    links_set_group(&links, (const uint8_t[]){0, 1, 1, 0}, 2);
    assert_true(links_blocked(&links, 0, 1));
    assert_true(links_blocked(&links, 2, 0));
    assert_false(links_blocked(&links, 1, 2));
    assert_false(links_blocked(&links, 0, 3)); /* Member 3 is on no side, so it reaches all. */
    assert_false(links_are_healthy(&links));
    links_heal(&links);
    assert_false(links_blocked(&links, 0, 1));
    assert_true(links_are_healthy(&links));
    links_fini(&links);
}

TEST(block_is_one_way)
{
    struct links links;
    links_init(&links, 2, &plain);
    assert_true(links_block(&links, (const uint8_t[]){1, 0}, (const uint8_t[]){0, 1}, false));
    assert_true(links_blocked(&links, 0, 1));
    assert_false(links_blocked(&links, 1, 0));
    links_fini(&links);
}

TEST(datagrams_are_lost_and_duplicated_at_the_configured_rates)
{
    enum { DATAGRAMS = 100000 };
    struct link link = plain;
    struct random random = seeded(3);
    struct links links;
    uint32_t lost = 0, twice = 0;
    links_init(&links, 2, &plain);
    link.loss = 300000;
    link.duplicate = 50000;
    links_degrade(&links, &link, NULL);
    for (int i = 0; i < DATAGRAMS; i++) {
        uint64_t delays[2];
        uint32_t copies = links_send(&links, &random, 0, 1, delays);
        lost += copies == 0;
        twice += copies == 2;
        for (uint32_t k = 0; k < copies; k++)
            assert_in_range(delays[k], 1000, 2000);
    }
    assert_in_range(lost, 29000, 31000);
    assert_in_range(twice, 3200, 3800);
    links_fini(&links);
}

TEST(only_the_links_of_the_chosen_members_are_degraded)
{
    struct link dead = plain;
    struct random random = seeded(4);
    struct links links;
    uint64_t delays[2];
    dead.loss = CHANCE_CERTAIN;
    links_init(&links, 3, &plain);
    links_degrade(&links, &dead, (const uint8_t[]){0, 0, 1});
    assert_int_equal(links_send(&links, &random, 0, 1, delays), 1);
    assert_int_equal(links_send(&links, &random, 0, 2, delays), 0);
    assert_int_equal(links_send(&links, &random, 2, 0, delays), 0);
    links_fini(&links);
}

TEST(random_sets_contain_distinct_running_members)
{
    const uint32_t up[] = {1, 3, 5, 7};
    struct random random = seeded(5);
    struct member_set set = {.items = {{.kind = SET_RANDOM_COUNT, .from = 3}}, .count = 1};
    for (int i = 0; i < 100; i++) {
        uint8_t members[10];
        uint32_t count = 0;
        member_set_resolve(&set, 10, up, 4, &random, members);
        for (uint32_t k = 0; k < 10; k++) {
            count += members[k];
            assert_true(!members[k] || k % 2 == 1);
        }
        assert_int_equal(count, 3);
    }
}

TEST(bounds_are_the_sum_of_their_steps)
{
    struct serf_config config;
    serf_config_init(&config, swim_config_lan);
    struct bounds bounds = bounds_for(&config, 100, 0);
    /* Spread: log2(100) + 4 * log10(101) = 7 + 12 gossip intervals, plus 4 to drain 10 datagrams at
     * three per interval. Crash: 20 + 8 probe intervals, plus a suspicion of 6 * 4 s. */
    assert_true(bounds.spread == 23 * config.swim.gossip_interval);
    assert_true(bounds.repair == 3 * config.swim.push_pull_interval + config.swim.tcp_timeout);
    assert_true(bounds.crash == 52 * NANOSECONDS_PER_S + bounds.spread);
    assert_true(bounds.healing == 2 * bounds.spread + bounds.repair);
    assert_true(bounds.suspicion == 32 * NANOSECONDS_PER_S + bounds.spread);
    assert_true(bounds_for(&config, 1000, 0).crash > bounds.crash);
}
