/* Tests which user events a member receives around a join. A join skips events that were sent
 * before it, but a member that joins its own cluster again must not lose events that are in
 * flight. */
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

static void send_event(struct network *network, struct host *host, const char *name)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(
        serf_user_event(host->serf, network->now, span_text(name), span_text(""), false, &error));
    buffer_fini(&error);
    host_drain(network, host);
}

static bool has_received(struct host *host, const char *name)
{
    char line[32];
    snprintf(line, sizeof line, "user %s ", name);
    return strstr(buffer_text(&host->events), line) != NULL;
}

typedef void join_function(struct network *network, struct host *host, uint32_t round);

static void by_command(struct network *network, struct host *host, uint32_t round)
{
    char address[16];
    snprintf(address, sizeof address, "10.0.0.%u", 1 + round % 5); /* sometimes its own address */
    host_join(network, host, address);
}

static void by_retry_join(struct network *network, struct host *host, uint32_t round)
{
    (void)round;
    host_retry_join(network, host, "headless", 0);
}

static void assert_no_event_is_missed(join_function *join, bool with_newcomers)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct network *network = cluster(seed, 5);
        for (uint32_t round = 0; round < 60; round++) {
            char name[8];
            snprintf(name, sizeof name, "e%u", round);
            send_event(network, &network->hosts[1 + round % 4], name);
            network_run(network, random_below(&network->random, 60 * NANOSECONDS_PER_MS));
            join(network, &network->hosts[0], round);
            if (with_newcomers && round % 10 == 0)
                start_and_join(network, network->host_count, 1 + round % 4);
            network_run(network, random_below(&network->random, 400 * NANOSECONDS_PER_MS));
        }
        network_run(network, SECONDS(5));
        for (uint32_t round = 0; round < 60; round++) {
            char name[8];
            snprintf(name, sizeof name, "e%u", round);
            if (!has_received(&network->hosts[0], name))
                fail_msg("seed %llu: %s is missed", (unsigned long long)seed, name);
        }
        network_free(network);
    }
}

TEST(joining_the_own_cluster_again_loses_no_event)
{
    assert_no_event_is_missed(by_command, false);
}

TEST(restarting_retry_join_loses_no_event)
{
    assert_no_event_is_missed(by_retry_join, false);
}

TEST(joining_again_loses_no_event_while_newcomers_arrive)
{
    assert_no_event_is_missed(by_command, true);
}

/* The peer still lists the member as alive, so its gossip arrives before the join response. */
TEST(restarted_member_skips_old_events_even_if_gossip_arrives_first)
{
    uint32_t known_before = 0;
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct network *network = cluster(seed, 2);
        send_event(network, &network->hosts[0], "old");
        network_run(network, SECONDS(5));
        network_kill(network, &network->hosts[1]);
        buffer_reset(&network->hosts[1].events);
        network->delay = 80 * NANOSECONDS_PER_MS;
        /* Gives the peer something to gossip. */
        serf_set_tags(network->hosts[0].serf, network->now, NULL, 0);
        host_drain(network, &network->hosts[0]);
        struct host *restarted = start_and_join(network, 1, 0);
        network_run(network, 250 * NANOSECONDS_PER_MS);
        known_before += host_sees(restarted, "n1") == STATUS_ALIVE;
        network_run(network, SECONDS(40));
        if (has_received(restarted, "old"))
            fail_msg("seed %llu: it got an old event", (unsigned long long)seed);
        send_event(network, &network->hosts[0], "new");
        network_run(network, SECONDS(5));
        assert_true(has_received(restarted, "new"));
        network_free(network);
    }
    assert_true(known_before > 5);
}

TEST(joining_another_cluster_skips_its_old_events)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct network *network = cluster(seed, 3);
        for (uint32_t i = 3; i < 6; i++)
            start_and_join(network, i, 3);
        network_run(network, SECONDS(10));
        for (int i = 0; i < 5; i++)
            send_event(network, &network->hosts[4], "old");
        network_run(network, SECONDS(5));
        host_join(network, &network->hosts[0], "10.0.0.4");
        network_run(network, SECONDS(1));
        assert_false(has_received(&network->hosts[0], "old"));
        network_free(network);
    }
}

static void retry_join_and_wait(struct network *network, struct host *host)
{
    host_retry_join(network, host, "10.0.0.1", 0);
    network_run(network, SECONDS(20));
    assert_true(network_agrees(network));
}

TEST(partitioned_member_receives_the_events_it_missed)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct network *network = cluster(seed, 1);
        send_event(network, &network->hosts[0], "old");
        struct host *other = start_and_join(network, 1, 1);
        retry_join_and_wait(network, other);
        network_cut(network, &network->hosts[0], other, true, true);
        network_run(network, SECONDS(30));
        assert_int_equal(host_sees(other, "n1"), STATUS_FAILED);
        send_event(network, &network->hosts[0], "missed");
        network_run(network, SECONDS(60)); /* outlasts gossip to the dead */
        network_heal(network);
        network_run(network, SECONDS(60));
        assert_int_equal(host_sees(other, "n1"), STATUS_ALIVE);
        assert_true(has_received(other, "missed"));
        assert_false(has_received(other, "old"));
        network_free(network);
    }
}

/* The snapshot of such a member lists only the member itself. */
TEST(restart_replays_missed_events_only_if_the_member_had_peers)
{
    for (uint32_t had_others = 0; had_others < 2; had_others++) {
        struct serf_config config = network_config();
        config.record = true;
        struct network *network = cluster(2, 1);
        struct host *other = network_start(network, 1, "n2", &config);
        if (had_others)
            retry_join_and_wait(network, other);
        network_run(network, SECONDS(2));
        network_kill(network, other);
        send_event(network, &network->hosts[0], "event");
        network_run(network, SECONDS(5));
        other = network_start(network, 1, "n2", &config);
        retry_join_and_wait(network, other);
        assert_int_equal(has_received(other, "event"), had_others);
        network_free(network);
    }
}

/* After all other members have left, the snapshot lists no peers either. */
static bool receives_missed_event(bool by_command)
{
    struct serf_config config = network_config();
    config.record = true;
    struct network *network = network_new(3);
    network->rejoin_after_leave = true;
    struct host *first = network_start(network, 0, "n1", &config);
    struct host *other = network_start(network, 1, "n2", &config);
    retry_join_and_wait(network, other);
    send_event(network, first, "seen");
    network_run(network, SECONDS(5));
    host_leave(network, first);
    network_run(network, SECONDS(10));
    assert_int_equal(host_sees(other, "n1"), STATUS_LEFT);
    network_kill(network, first);
    network_kill(network, other);
    first = network_start(network, 0, "n1", &config);
    send_event(network, first, "missed");
    network_run(network, SECONDS(5));
    other = network_start(network, 1, "n2", &config);
    if (by_command)
        host_join(network, other, "10.0.0.1");
    else
        host_retry_join(network, other, "10.0.0.1", 0);
    network_run(network, SECONDS(20));
    assert_true(network_agrees(network));
    bool received = has_received(other, "missed");
    network_free(network);
    return received;
}

TEST(member_that_crashed_after_all_peers_left_receives_missed_events)
{
    assert_true(receives_missed_event(false));
    assert_true(receives_missed_event(true));
}

/* --- the same rule for every way of joining --- */

static bool replay_delivers_old_event(bool retrying)
{
    struct network *network = cluster(4, 1);
    send_event(network, &network->hosts[0], "old");
    struct host *joiner = network_start(network, 1, "joiner", NULL);
    struct host *silent = network_start(network, 2, "silent", NULL);
    network_cut(network, joiner, silent, true, true);
    if (retrying)
        host_retry_join(network, joiner, "10.0.0.3", 0);
    network_run(network, SECONDS(1));
    struct span address = span_text("10.0.0.1");
    serf_join(joiner->serf, network->now, &address, 1, true);
    host_drain(network, joiner);
    network_run(network, SECONDS(20));
    assert_int_equal(host_sees(joiner, "n1"), STATUS_ALIVE);
    bool received = has_received(joiner, "old");
    network_free(network);
    return received;
}

TEST(join_with_replay_delivers_old_events_even_during_retry_join)
{
    assert_true(replay_delivers_old_event(false));
    assert_true(replay_delivers_old_event(true));
}

/* Starts seven members next to a cluster of three, and returns how many of them receive a
 * ten-minute-old event. */
static uint32_t count_newcomers_with_old_event(uint64_t seed, uint64_t delay, uint64_t apart)
{
    enum { OLD = 3, ALL = 10 };
    uint32_t received = 0;
    struct network *network = cluster(seed, OLD);
    network->delay = delay;
    send_event(network, &network->hosts[0], "old");
    network_run(network, SECONDS(600));
    for (uint32_t i = OLD; i < ALL; i++) {
        host_retry_join(network, start_and_join(network, i, i), "headless", 0);
        network_run(network, random_below(&network->random, apart + 1));
    }
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    for (uint32_t i = OLD; i < ALL; i++)
        received += has_received(&network->hosts[i], "old");
    network_free(network);
    return received;
}

TEST(newcomers_that_start_together_skip_old_events)
{
    static const uint64_t ms = NANOSECONDS_PER_MS;
    for (uint64_t seed = 0; seed < 20; seed++) {
        assert_int_equal(count_newcomers_with_old_event(seed, ms / 2, 10 * ms), 0);
        assert_int_equal(count_newcomers_with_old_event(seed, 40 * ms, 10 * ms), 0);
        assert_int_equal(count_newcomers_with_old_event(seed, 40 * ms, 300 * ms), 0);
    }
}

/* The newcomer has no seed node: a member of the cluster joins it. */
TEST(newcomer_joined_by_a_member_skips_old_events)
{
    struct network *network = cluster(5, 3);
    send_event(network, &network->hosts[0], "old");
    network_run(network, SECONDS(20));
    struct host *found = start_and_join(network, 3, 3);
    host_join(network, &network->hosts[1], "10.0.0.4");
    network_run(network, SECONDS(60));
    assert_true(network_agrees(network));
    assert_false(has_received(found, "old"));
    send_event(network, &network->hosts[0], "new");
    network_run(network, SECONDS(5));
    assert_true(has_received(found, "new"));
    network_free(network);
}

static bool has_joined(const struct host *host)
{
    return host->done_ok;
}

/* An event sent just after a join must reach the newcomer, however many others join at that
 * time. */
TEST(newcomers_receive_events_sent_right_after_their_join)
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
        send_event(network, &network->hosts[1], "deploy");
        network_run(network, SECONDS(10));
        for (uint32_t i = 0; i < 45; i++)
            if (joined[i] && !has_received(&network->hosts[i], "deploy"))
                fail_msg("seed %llu: %s missed the event", (unsigned long long)seed,
                         network->hosts[i].name);
        network_free(network);
    }
}
