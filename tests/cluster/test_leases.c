/* Majority leases: at most one holder at a time, whatever the network does. */
#include "virtual_network.h"

#include "unit_test.h"

#include <stdio.h>

enum { SIZE = 5, QUORUM = 3, JOB = 42 };

#define DURATION  SECONDS(12)
#define STOP_TIME SECONDS(3)

static struct network *network;

static void start_member(uint32_t number)
{
    char name[16];
    snprintf(name, sizeof name, "m%u", number);
    host_retry_join(network, network_start(network, number, name, NULL),
                    number == 0 ? "10.0.0.2" : "10.0.0.1", 0);
}

static void start_cluster(uint64_t seed, uint32_t size, uint64_t uptime)
{
    network = network_new(seed);
    for (uint32_t i = 0; i < size; i++)
        start_member(i);
    assert_true(network_run_until(network, SECONDS(5), network_agrees));
    network_run(network, uptime);
}

static int end(void **state)
{
    (void)state;
    network_free(network);
    return 0;
}

static uint32_t send_request(uint32_t number, enum lease_action action, uint64_t token)
{
    const struct lease_request request = {
        action, JOB, token, QUORUM, action == LEASE_RELEASE ? 0 : DURATION, STOP_TIME};
    uint32_t command = serf_lease(network->hosts[number].serf, network->now, &request);
    host_drain(network, &network->hosts[number]);
    return command;
}

static enum lease_result result_of(uint32_t number, uint32_t command)
{
    const struct host *host = &network->hosts[number];
    assert_int_equal(host->done_command, command);
    assert_true(host->done_ok);
    return (enum lease_result)host->done_count;
}

/* Takes a second. As `serf watch` does, it releases the votes of a failed attempt. */
static enum lease_result ask(uint32_t number, enum lease_action action)
{
    uint32_t command = send_request(number, action, number);
    network_run(network, LEASE_ROUND_NS);
    enum lease_result result = result_of(number, command);
    if (action == LEASE_ACQUIRE && result != LEASE_GRANTED)
        send_request(number, LEASE_RELEASE, number);
    network_run(network, SECONDS(1) - LEASE_ROUND_NS);
    return result;
}

static void isolate(uint32_t number)
{
    for (uint32_t i = 0; i < SIZE; i++)
        if (i != number)
            network_cut(network, &network->hosts[number], &network->hosts[i], true, true);
}

static void restart(uint32_t number)
{
    network_kill(network, &network->hosts[number]);
    start_member(number);
}

TEST_F(a_release_frees_the_lease_at_once, NULL, end)
{
    start_cluster(1, SIZE, DURATION);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_DENIED);
    assert_int_equal(ask(1, LEASE_ROLL_CALL), LEASE_GRANTED);
    assert_int_equal(ask(2, LEASE_ACQUIRE), LEASE_DENIED);
    assert_int_equal(ask(0, LEASE_RELEASE), LEASE_GRANTED);
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_GRANTED);
}

TEST_F(the_lease_of_an_isolated_holder_is_free_only_after_its_duration, NULL, end)
{
    start_cluster(2, SIZE, DURATION);
    uint64_t expires = network->now + DURATION;
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
    isolate(0);
    assert_int_equal(ask(0, LEASE_RENEW), LEASE_NO_QUORUM);
    while (network->now < expires - SECONDS(1))
        assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_DENIED);
    network_run(network, SECONDS(2));
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_GRANTED);
}

TEST_F(a_leave_shortens_the_lease_to_its_stop_time, NULL, end)
{
    start_cluster(3, SIZE, DURATION);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
    host_leave(network, &network->hosts[0]);
    network_run(network, STOP_TIME - SECONDS(1));
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_DENIED);
    network_run(network, SECONDS(1));
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_GRANTED);
}

TEST_F(a_complete_cluster_need_not_wait_for_a_whole_lease_after_its_start, NULL, end)
{
    start_cluster(4, SIZE, LEASE_RECLAIM_NS);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
}

/* Its own holder could no longer reclaim a lease. The last member's leave reaches no other, so they
 * still ask for its vote. */
TEST_F(a_leaving_member_gives_no_tentative_vote, NULL, end)
{
    start_cluster(4, SIZE, LEASE_RECLAIM_NS);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
    assert_int_equal(ask(0, LEASE_RELEASE), LEASE_GRANTED);
    isolate(SIZE - 1);
    host_leave(network, &network->hosts[SIZE - 1]);
    network_heal(network);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_DENIED);
}

/* What a watch sends to its restarted agent while the job is still stopping. */
static void reclaim(uint32_t number, uint64_t token, uint64_t duration)
{
    const struct lease_request request = {LEASE_RENEW, JOB, token, 1, duration, duration};
    uint32_t command = serf_lease(network->hosts[number].serf, network->now, &request);
    host_drain(network, &network->hosts[number]);
    assert_int_equal(result_of(number, command), LEASE_GRANTED);
}

TEST_F(a_holder_has_time_to_reclaim_its_lease_after_all_members_have_restarted, NULL, end)
{
    start_cluster(8, SIZE, DURATION);
    assert_int_equal(ask(4, LEASE_ACQUIRE), LEASE_GRANTED);
    for (uint32_t i = 0; i < 4; i++)
        restart(i);
    network_run(network, LEASE_RECLAIM_NS);
    restart(4);
    network_run(network, LEASE_RECLAIM_NS - SECONDS(2));
    assert_true(network_agrees(network));
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_DENIED);
    reclaim(4, 4, DURATION);
    network_run(network, SECONDS(2));
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_DENIED);
    assert_int_equal(ask(4, LEASE_RELEASE), LEASE_GRANTED);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
}

TEST_F(no_quorum_grants_a_lease_without_the_local_vote, NULL, end)
{
    start_cluster(9, SIZE, DURATION);
    reclaim(0, 99, DURATION);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_DENIED);
    assert_int_equal(ask(1, LEASE_ACQUIRE), LEASE_GRANTED);
}

/* The first vote takes longer than one try, so the voter is asked again and answers twice. */
TEST_F(a_repeated_ack_counts_as_one_vote, NULL, end)
{
    start_cluster(10, SIZE, DURATION);
    for (uint32_t i = 2; i < SIZE; i++)
        network_cut(network, &network->hosts[0], &network->hosts[i], true, true);
    network->delay = LEASE_ROUND_NS / 7;
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_NO_QUORUM);
}

TEST_F(members_that_have_restarted_renew_a_lease_but_grant_no_new_one, NULL, end)
{
    start_cluster(5, SIZE, DURATION);
    assert_int_equal(ask(4, LEASE_ACQUIRE), LEASE_GRANTED);
    for (uint32_t i = 0; i < 4; i++)
        restart(i);
    isolate(4);
    network_run(network, SECONDS(3));
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_DENIED);
    network_heal(network);
    assert_int_equal(ask(4, LEASE_RENEW), LEASE_GRANTED);
}

TEST_F(an_invalid_request_is_refused, NULL, end)
{
    static const struct lease_request invalid[] = {
        {.quorum = 0},
        {.quorum = 1, .action = LEASE_RELEASE + 1},
        {.quorum = 1, .duration = LEASE_DURATION_MAX_NS + 1},
    };
    start_cluster(7, SIZE, 0);
    struct host *host = &network->hosts[0];
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        uint32_t command = serf_lease(host->serf, network->now, &invalid[i]);
        host_drain(network, host);
        assert_true(host->done_command == command && !host->done_ok);
    }
}

TEST_F(a_small_quorum_is_found_among_many_unreachable_members, NULL, end)
{
    start_cluster(6, 20, DURATION);
    for (uint32_t i = 1; i < 18; i++)
        network_cut(network, &network->hosts[0], &network->hosts[i], true, true);
    assert_int_equal(ask(0, LEASE_ACQUIRE), LEASE_GRANTED);
}

/* --- every member competes, under random faults --- */

struct contender {
    uint64_t token;
    uint64_t renew_until, held_until; /* the latter is when it must have stopped */
    uint32_t command;
};

static void change_faults(void)
{
    network_heal(network);
    for (uint32_t from = 0; from < SIZE; from++)
        for (uint32_t to = 0; to < SIZE; to++)
            network->links[from][to].packets_lost =
                from != to && random_below(&network->random, 5) < 2;
}

/* Returns whether the member has newly acquired the lease. */
static bool take_result(struct contender *contenders, uint32_t number, uint64_t began)
{
    struct contender *own = &contenders[number];
    bool was_holder = began < own->renew_until;
    if (result_of(number, own->command) != LEASE_GRANTED) {
        if (!was_holder)
            send_request(number, LEASE_RELEASE, own->token);
        return false;
    }
    for (uint32_t i = 0; i < SIZE; i++)
        assert_true(i == number || contenders[i].held_until <= network->now);
    own->renew_until = began + DURATION / 2;
    own->held_until = began + DURATION;
    return !was_holder;
}

/* Returns how many members have acquired the lease. */
static uint32_t compete_once(struct contender *contenders)
{
    uint64_t began = network->now;
    uint32_t acquired = 0;
    for (uint32_t i = 0; i < SIZE; i++) {
        struct contender *own = &contenders[i];
        own->command = 0;
        if (began < own->renew_until) {
            own->command = send_request(i, LEASE_RENEW, own->token);
        } else if (began >= own->held_until && random_below(&network->random, 2) == 0) {
            own->token = random_below(&network->random, UINT64_MAX);
            own->command = send_request(i, LEASE_ACQUIRE, own->token);
        }
    }
    network_run(network, LEASE_ROUND_NS);
    for (uint32_t i = 0; i < SIZE; i++)
        acquired += contenders[i].command != 0 && take_result(contenders, i, began);
    network_run(network, LEASE_ROUND_NS);
    return acquired;
}

TEST(no_two_members_hold_the_lease_under_one_way_faults_and_restarts)
{
    uint32_t acquisitions = 0;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct contender contenders[SIZE] = {};
        start_cluster(seed, SIZE, 0);
        for (uint32_t step = 0; step < 400; step++) {
            uint32_t victim = (uint32_t)random_below(&network->random, 8 * SIZE);
            if (victim < SIZE && contenders[victim].held_until <= network->now)
                restart(victim);
            if (random_below(&network->random, 8) == 0)
                change_faults();
            acquisitions += compete_once(contenders);
        }
        network_free(network);
    }
    assert_true(acquisitions > 25);
}
