/* Tests that join retries spare a seed node that is slow, and still get past members that hang. */
#include "unit_test.h"

#include "retry_join.h"
#include "virtual_network.h"

#include <stdio.h>
#include <string.h>

static struct network *network;
static struct host *joiner;

/* Starts the seed nodes, of which the first `hung` accept connections but do not answer. */
static void start(uint64_t seed, uint32_t seeds, uint32_t hung)
{
    network = network_new(seed);
    for (uint32_t i = 0; i < seeds; i++) {
        char name[16];
        snprintf(name, sizeof name, "seed%u", i);
        network_start(network, i, name, NULL);
        network->links[seeds][i].write_size_max = i < hung ? 1 : 0;
    }
    joiner = network_start(network, seeds, "joiner", NULL);
}

static void retry_join(const char *address, struct retry_join options)
{
    struct span text = span_text(address);
    serf_retry_join(joiner->serf, network->now, &text, 1, &options);
    host_drain(network, joiner);
}

static const struct retry_join on_machine = {.interval = SECONDS(30)};
static const struct retry_join in_pod = {.interval = SECONDS(30), .may_be_balanced = true};

static uint32_t requests_to(const char *address)
{
    char line[64];
    snprintf(line, sizeof line, "Initiating push/pull sync with:  %s:", address);
    return host_logged_times(joiner, line);
}

static bool has_joined(struct network *unused)
{
    (void)unused;
    return host_logged(joiner, "Join completed");
}

TEST(slow_seed_gets_three_requests_and_is_not_reported_before_one_times_out)
{
    start(1, 1, 1);
    retry_join("10.0.0.1", on_machine);
    network_run(network, SECONDS(9));
    assert_int_equal(requests_to("10.0.0.1"), 3);
    assert_false(host_logged(joiner, "Join failed"));
    network_run(network, SECONDS(2));
    assert_true(host_logged(joiner, "Join failed"));
    network_free(network);
}

static bool failure_says(const char *text)
{
    uint64_t since;
    const char *failure = serf_join_failure(joiner->serf, &since);
    return failure && strstr(failure, text);
}

TEST(skipping_a_silent_seed_keeps_the_reason_of_the_last_real_failure)
{
    start(1, 1, 1);
    network->links[0][1].write_size_max = 1; /* so that it does not close the connection either */
    retry_join("10.0.0.1", on_machine);
    network_run(network, SECONDS(11));
    for (int second = 0; second < 100; second++) {
        assert_true(failure_says("members answer on the port of bind"));
        network_run(network, SECONDS(1));
    }
    assert_true(host_logged(joiner, "it has not answered the earlier attempts yet, retrying"));
    network_kill(network, &network->hosts[0]);
    network_run(network, SECONDS(100));
    assert_true(failure_says("connection refused"));
    network_free(network);
}

TEST(each_slow_member_behind_a_name_gets_three_requests_even_in_a_pod)
{
    start(1, 2, 2);
    retry_join("headless", in_pod);
    network_run(network, SECONDS(9));
    assert_int_equal(requests_to("10.0.0.1"), 3);
    assert_int_equal(requests_to("10.0.0.2"), 3);
    network_free(network);
}

TEST(seed_that_needs_longer_than_the_tcp_timeout_for_every_reply_is_joined)
{
    start(1, 1, 0);
    network->hosts[0].bandwidth = 30;
    network_cut(network, joiner, &network->hosts[0], true, false);
    retry_join("10.0.0.1", on_machine);
    assert_false(network_run_until(network, SECONDS(12), has_joined));
    assert_true(network_run_until(network, SECONDS(48), has_joined));
    network_free(network);
}

TEST(limit_of_attempts_stops_the_member_only_when_a_request_has_timed_out)
{
    start(1, 1, 1);
    retry_join("10.0.0.1", (struct retry_join){.interval = SECONDS(1), .max_attempts = 3});
    network_run(network, SECONDS(9));
    assert_false(joiner->stopped);
    network_run(network, SECONDS(2));
    assert_true(joiner->stopped);
    network_free(network);
}

TEST(two_hung_members_behind_a_service_hold_back_no_attempt)
{
    uint32_t most = 0;
    for (uint64_t seed = 0; seed < 20; seed++) {
        start(seed, 3, 2);
        retry_join("10.3.0.48", in_pod);
        network_run_until(network, SECONDS(4), has_joined);
        uint32_t requests = requests_to("10.3.0.48");
        assert_int_equal(requests, host_logged_times(joiner, "Joining cluster"));
        most = requests > most ? requests : most;
        network_free(network);
    }
    assert_true(most > 5);
}

TEST(hung_seeds_do_not_keep_the_member_from_one_that_starts_later)
{
    start(1, 2, 2);
    retry_join("headless", on_machine);
    network_run(network, SECONDS(5));
    network_start(network, 3, "late", NULL);
    network_run(network, SECONDS(3));
    assert_int_equal(host_sees(joiner, "late"), STATUS_ALIVE);
    network_free(network);
}
