/* A join leaves out the user events from before it. Where it meets its own cluster there is no
 * before: whatever is on its way is for this member, too. */
#include "unit_test.h"

#include "virtual_network.h"

#include <stdio.h>

static struct host *start_and_join(struct network *network, uint32_t number, uint32_t contact)
{
    char name[8], address[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    snprintf(address, sizeof address, "10.0.0.%u", contact + 1);
    struct host *host = network_start(network, number, name, NULL);
    if (contact != number)
        host_join(network, host, address);
    return host;
}

static struct network *cluster(uint64_t seed, uint32_t size)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < size; i++)
        start_and_join(network, i, 0);
    network_run(network, SECONDS(10));
    assert_true(network_agrees(network));
    return network;
}

static void fire(struct network *network, struct host *host, const char *name)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(
        serf_user_event(host->serf, network->now, span_text(name), span_text(""), false, &error));
    buffer_fini(&error);
    host_drain(network, host);
}

static bool has_heard(struct host *host, const char *name)
{
    char line[32];
    snprintf(line, sizeof line, "user %s ", name);
    return strstr(buffer_text(&host->events), line) != NULL;
}

typedef void again(struct network *network, struct host *host, uint32_t round);

static void by_command(struct network *network, struct host *host, uint32_t round)
{
    char address[16];
    snprintf(address, sizeof address, "10.0.0.%u", 1 + round % 5); /* itself now and then */
    host_join(network, host, address);
}

static void by_a_new_policy(struct network *network, struct host *host, uint32_t round)
{
    (void)round;
    host_retry_join(network, host, "headless", 0);
}

static void assert_no_event_is_missed(again *join, bool others_come)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct network *network = cluster(seed, 5);
        for (uint32_t round = 0; round < 60; round++) {
            char name[8];
            snprintf(name, sizeof name, "e%u", round);
            fire(network, &network->hosts[1 + round % 4], name);
            network_run(network, random_below(&network->random, 60 * NANOSECONDS_PER_MS));
            join(network, &network->hosts[0], round);
            if (others_come && round % 10 == 0)
                start_and_join(network, network->host_count, 1 + round % 4);
            network_run(network, random_below(&network->random, 400 * NANOSECONDS_PER_MS));
        }
        network_run(network, SECONDS(5));
        for (uint32_t round = 0; round < 60; round++) {
            char name[8];
            snprintf(name, sizeof name, "e%u", round);
            if (!has_heard(&network->hosts[0], name))
                fail_msg("seed %llu: %s is missed", (unsigned long long)seed, name);
        }
        network_free(network);
    }
}

TEST(a_member_that_joins_its_own_cluster_misses_no_event)
{
    assert_no_event_is_missed(by_command, false);
}

TEST(a_new_join_policy_misses_no_event)
{
    assert_no_event_is_missed(by_a_new_policy, false);
}

TEST(newcomers_make_no_difference_to_a_member_that_joins_again)
{
    assert_no_event_is_missed(by_command, true);
}

/* The other one still holds it alive, and its gossip is there before the answer to the join. */
TEST(a_restarted_member_gets_no_old_events_when_gossip_comes_first)
{
    uint32_t known_before = 0;
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct network *network = cluster(seed, 2);
        fire(network, &network->hosts[0], "old");
        network_run(network, SECONDS(5));
        network_kill(network, &network->hosts[1]);
        buffer_reset(&network->hosts[1].events);
        network->delay = 80 * NANOSECONDS_PER_MS;
        serf_set_tags(network->hosts[0].serf, network->now, NULL, 0); /* it has news to tell */
        host_drain(network, &network->hosts[0]);
        struct host *reborn = start_and_join(network, 1, 0);
        network_run(network, 250 * NANOSECONDS_PER_MS);
        known_before += host_sees(reborn, "n1") == STATUS_ALIVE;
        network_run(network, SECONDS(40));
        if (has_heard(reborn, "old"))
            fail_msg("seed %llu: it got an old event", (unsigned long long)seed);
        fire(network, &network->hosts[0], "new");
        network_run(network, SECONDS(5));
        assert_true(has_heard(reborn, "new"));
        network_free(network);
    }
    assert_true(known_before > 5);
}

TEST(a_join_of_another_cluster_leaves_out_what_happened_there)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(seed, 3);
        for (uint32_t i = 3; i < 6; i++)
            start_and_join(network, i, 3);
        network_run(network, SECONDS(10));
        for (int i = 0; i < 5; i++)
            fire(network, &network->hosts[4], "old");
        network_run(network, SECONDS(5));
        host_join(network, &network->hosts[0], "10.0.0.4");
        network_run(network, SECONDS(1));
        assert_false(has_heard(&network->hosts[0], "old"));
        network_free(network);
    }
}

static void looks_for_others(struct network *network, struct host *host)
{
    host_retry_join(network, host, "10.0.0.1", 0);
    network_run(network, SECONDS(20));
    assert_true(network_agrees(network));
}

TEST(a_member_that_was_cut_off_gets_what_it_missed)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct network *network = cluster(seed, 1);
        fire(network, &network->hosts[0], "old");
        struct host *other = start_and_join(network, 1, 1);
        looks_for_others(network, other);
        network_cut(network, &network->hosts[0], other, true, true);
        network_run(network, SECONDS(30));
        assert_int_equal(host_sees(other, "n1"), STATUS_FAILED);
        fire(network, &network->hosts[0], "missed");
        network_run(network, SECONDS(60)); /* gossip tries the failed for a while */
        network_heal(network);
        network_run(network, SECONDS(60));
        assert_int_equal(host_sees(other, "n1"), STATUS_ALIVE);
        assert_true(has_heard(other, "missed"));
        assert_false(has_heard(other, "old"));
        network_free(network);
    }
}

/* Its snapshot holds itself. */
TEST(who_was_alone_in_its_life_before_has_missed_nothing)
{
    for (uint32_t had_others = 0; had_others < 2; had_others++) {
        struct serf_config config = network_config();
        config.record = true;
        struct network *network = cluster(2, 1);
        struct host *other = network_start(network, 1, "n2", &config);
        if (had_others)
            looks_for_others(network, other);
        network_run(network, SECONDS(2));
        network_kill(network, other);
        fire(network, &network->hosts[0], "event");
        network_run(network, SECONDS(5));
        other = network_start(network, 1, "n2", &config);
        looks_for_others(network, other);
        assert_int_equal(has_heard(other, "event"), had_others);
        network_free(network);
    }
}

/* Then the snapshot names nobody else either. */
static bool gets_what_it_missed(bool by_command)
{
    struct serf_config config = network_config();
    config.record = true;
    struct network *network = network_new(3);
    network->rejoin_after_leave = true;
    struct host *first = network_start(network, 0, "n1", &config);
    struct host *other = network_start(network, 1, "n2", &config);
    looks_for_others(network, other);
    fire(network, first, "seen");
    network_run(network, SECONDS(5));
    host_leave(network, first);
    network_run(network, SECONDS(10));
    assert_int_equal(host_sees(other, "n1"), STATUS_LEFT);
    network_kill(network, first);
    network_kill(network, other);
    first = network_start(network, 0, "n1", &config);
    fire(network, first, "missed");
    network_run(network, SECONDS(5));
    other = network_start(network, 1, "n2", &config);
    if (by_command)
        host_join(network, other, "10.0.0.1");
    else
        host_retry_join(network, other, "10.0.0.1", 0);
    network_run(network, SECONDS(20));
    assert_true(network_agrees(network));
    bool heard = has_heard(other, "missed");
    network_free(network);
    return heard;
}

TEST(who_crashed_after_all_others_left_gets_what_it_missed)
{
    assert_true(gets_what_it_missed(false));
    assert_true(gets_what_it_missed(true));
}

/* --- one rule, whichever way a member comes --- */

static bool gets_the_old_event_by_replay(bool searches)
{
    struct network *network = cluster(4, 1);
    fire(network, &network->hosts[0], "old");
    struct host *joiner = network_start(network, 1, "joiner", NULL);
    struct host *silent = network_start(network, 2, "silent", NULL);
    network_cut(network, joiner, silent, true, true);
    if (searches)
        host_retry_join(network, joiner, "10.0.0.3", 0);
    network_run(network, SECONDS(1));
    struct span address = span_text("10.0.0.1");
    serf_join(joiner->serf, network->now, &address, 1, true);
    host_drain(network, joiner);
    network_run(network, SECONDS(20));
    assert_int_equal(host_sees(joiner, "n1"), STATUS_ALIVE);
    bool heard = has_heard(joiner, "old");
    network_free(network);
    return heard;
}

TEST(a_join_with_replay_brings_old_events_even_if_a_search_goes_on)
{
    assert_true(gets_the_old_event_by_replay(false));
    assert_true(gets_the_old_event_by_replay(true));
}

/* How many of seven members that start beside three others hear what was said ten minutes before. */
static uint32_t newcomers_that_hear_an_old_event(uint64_t seed, uint64_t delay, uint64_t apart)
{
    enum { OLD = 3, ALL = 10 };
    uint32_t heard = 0;
    struct network *network = cluster(seed, OLD);
    network->delay = delay;
    fire(network, &network->hosts[0], "old");
    network_run(network, SECONDS(600));
    for (uint32_t i = OLD; i < ALL; i++) {
        host_retry_join(network, start_and_join(network, i, i), "headless", 0);
        network_run(network, random_below(&network->random, apart + 1));
    }
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    for (uint32_t i = OLD; i < ALL; i++)
        heard += has_heard(&network->hosts[i], "old");
    network_free(network);
    return heard;
}

TEST(members_that_start_together_beside_a_cluster_get_no_old_events)
{
    static const uint64_t ms = NANOSECONDS_PER_MS;
    for (uint64_t seed = 0; seed < 20; seed++) {
        assert_int_equal(newcomers_that_hear_an_old_event(seed, ms / 2, 10 * ms), 0);
        assert_int_equal(newcomers_that_hear_an_old_event(seed, 40 * ms, 10 * ms), 0);
        assert_int_equal(newcomers_that_hear_an_old_event(seed, 40 * ms, 300 * ms), 0);
    }
}

/* It asks for nobody: a member of the cluster joins it. */
TEST(a_newcomer_that_is_found_by_others_gets_no_old_events)
{
    struct network *network = cluster(5, 3);
    fire(network, &network->hosts[0], "old");
    network_run(network, SECONDS(20));
    struct host *found = start_and_join(network, 3, 3);
    host_join(network, &network->hosts[1], "10.0.0.4");
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    assert_false(has_heard(found, "old"));
    fire(network, &network->hosts[0], "new");
    network_run(network, SECONDS(5));
    assert_true(has_heard(found, "new"));
    network_free(network);
}

static bool has_joined(const struct host *host)
{
    return host->done_ok;
}

/* An event that is sent right after a join is for the newcomer, too, however many others come. */
TEST(newcomers_miss_no_event_that_follows_their_join)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct network *network = cluster(seed, 5);
        uint32_t last = 5 + (uint32_t)seed;
        for (uint32_t i = 5; i < 45; i++) {
            start_and_join(network, i, i % 5);
            network_run(network, random_below(&network->random, 5 * NANOSECONDS_PER_MS));
        }
        while (!has_joined(&network->hosts[last]))
            network_run(network, NANOSECONDS_PER_MS);
        bool joined[45];
        for (uint32_t i = 0; i < 45; i++)
            joined[i] = i < 5 || has_joined(&network->hosts[i]);
        fire(network, &network->hosts[1], "deploy");
        network_run(network, SECONDS(10));
        for (uint32_t i = 0; i < 45; i++)
            if (joined[i] && !has_heard(&network->hosts[i], "deploy"))
                fail_msg("seed %llu: %s missed the event", (unsigned long long)seed,
                         network->hosts[i].name);
        network_free(network);
    }
}
