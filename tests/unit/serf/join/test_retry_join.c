/* Tests when a member contacts its seed nodes: while it retries the join, right after it has
 * joined, and in the long run. */
#include "unit_test.h"

#include "retry_join.h"
#include "virtual_network.h"

#include <stdio.h>
#include <stdlib.h>

enum { ATTEMPTS_MAX = 4096 };

struct attempts { /* The streams that the first member opened, all of which are joins. */
    struct network *network;
    uint64_t began; /* start of the retries */
    uint64_t at[ATTEMPTS_MAX];
    uint32_t count;
};

static void record_attempt(void *context, const struct host *from, const struct endpoint *to)
{
    struct attempts *attempts = context;
    (void)to;
    if (from->number == 0 && attempts->count < ATTEMPTS_MAX)
        attempts->at[attempts->count++] = attempts->network->now;
}

static const uint64_t startup_period = SECONDS(120); /* how long a member retries at a high rate */

static struct serf_config quiet_config(void)
{
    struct serf_config config = network_config();
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.reconnect_interval = 0;
    return config;
}

/* Starts members n1 to n`size` and records the attempts of n1. The others have joined each
 * other. */
static struct attempts *start_cluster(uint32_t size, const struct serf_config *config)
{
    struct attempts *attempts = calloc(1, sizeof *attempts);
    assert_non_null(attempts);
    attempts->network = network_new(size);
    attempts->network->look_at_open = record_attempt;
    attempts->network->open_context = attempts;
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(attempts->network, i, name, config);
        if (i > 1)
            host_join(attempts->network, &attempts->network->hosts[i], "10.0.0.2");
    }
    network_run(attempts->network, SECONDS(5));
    return attempts;
}

static void end(struct attempts *attempts)
{
    network_free(attempts->network);
    free(attempts);
}

static void start_retry_join(struct attempts *attempts, const char *address, uint64_t interval,
                             bool watch)
{
    struct host *host = &attempts->network->hosts[0];
    attempts->began = attempts->network->now;
    struct retry_join options = {.interval = interval, .watch = watch};
    struct span text = span_text(address);
    serf_retry_join(host->serf, attempts->network->now, &text, 1, &options);
    host_drain(attempts->network, host);
}

static void assert_jittered(uint64_t wait, uint64_t longest)
{
    assert_in_range(wait, longest / 2, longest);
}

/* --- before the join succeeds --- */

TEST(retries_back_off_up_to_the_interval)
{
    static const uint64_t intervals[] = {SECONDS(30), SECONDS(2), 1};
    for (int row = 0; row < 3; row++) {
        struct attempts *attempts = start_cluster(1, NULL);
        start_retry_join(attempts, "10.0.0.200", intervals[row], false);
        uint64_t interval = intervals[row] > SECONDS(1) ? intervals[row] : SECONDS(1);
        network_run(attempts->network, SECONDS(600));
        uint64_t wait = 2 * SECONDS(1) / 5;
        assert_int_equal(attempts->at[0], attempts->began);
        for (uint32_t i = 1; i < attempts->count; i++) {
            uint64_t limit = interval;
            if (attempts->at[i - 1] < attempts->began + startup_period && limit > SECONDS(5))
                limit = SECONDS(5);
            assert_jittered(attempts->at[i] - attempts->at[i - 1], wait < limit ? wait : limit);
            wait = wait < interval ? wait + wait / 4 : wait;
        }
        assert_true(attempts->count > 600 / (interval / SECONDS(1)));
        end(attempts);
    }
}

static uint32_t failures(struct attempts *attempts)
{
    return host_logged_times(&attempts->network->hosts[0], "memberlist: failed to join ");
}

TEST(connect_timeout_is_one_second_at_first_and_later_the_full_timeout)
{
    struct attempts *attempts = start_cluster(2, NULL);
    network_cut(attempts->network, &attempts->network->hosts[0], &attempts->network->hosts[1], true,
                true);
    start_retry_join(attempts, "10.0.0.2", SECONDS(30), false);
    network_run(attempts->network, SECONDS(1) - 1);
    assert_int_equal(failures(attempts), 0);
    network_run(attempts->network, 2);
    assert_int_equal(failures(attempts), 1);
    network_run(attempts->network, SECONDS(130));
    uint32_t before = attempts->count;
    while (attempts->count == before)
        network_run(attempts->network, SECONDS(1) / 10);
    uint32_t failed = failures(attempts);
    network_run(attempts->network, SECONDS(9));
    assert_int_equal(failures(attempts), failed);
    network_run(attempts->network, SECONDS(1));
    assert_int_equal(failures(attempts), failed + 1);
    end(attempts);
}

TEST(at_most_eight_attempts_are_in_flight)
{
    struct serf_config config = quiet_config();
    config.swim.tcp_timeout = SECONDS(60);
    struct attempts *attempts = start_cluster(2, &config);
    network_cut(attempts->network, &attempts->network->hosts[0], &attempts->network->hosts[1], true,
                true);
    start_retry_join(attempts, "10.0.0.2", SECONDS(1), false);
    network_run(attempts->network, SECONDS(122));
    attempts->count = 0;
    network_run(attempts->network, SECONDS(50));
    assert_in_range(attempts->count, 4, 8); /* Some were already in flight. */
    network_run(attempts->network, SECONDS(300));
    for (uint32_t i = 8; i < attempts->count; i++)
        assert_true(attempts->at[i] - attempts->at[i - 8] >= SECONDS(60));
    end(attempts);
}

TEST(duplicate_address_is_tried_once)
{
    const struct span addresses[] = {span_text("10.0.0.200"), span_text("10.0.0.200"),
                                     span_text("10.0.0.201")};
    struct attempts *attempts = start_cluster(1, NULL);
    serf_retry_join(attempts->network->hosts[0].serf, attempts->network->now, addresses, 3,
                    &(struct retry_join){.interval = SECONDS(30)});
    host_drain(attempts->network, &attempts->network->hosts[0]);
    network_run(attempts->network, SECONDS(1) / 10); /* before the first retry */
    assert_int_equal(attempts->count, 2);
    end(attempts);
}

/* --- right after the join --- */

/* Returns when the first member has just joined through the service address. Only later attempts
 * are recorded. */
static struct attempts *joined(uint32_t size, const struct serf_config *config, uint64_t interval,
                               bool watch)
{
    struct attempts *attempts = start_cluster(size, config);
    start_retry_join(attempts, "10.3.0.48", interval, watch);
    while (host_count(&attempts->network->hosts[0], STATUS_ALIVE) < 2)
        network_run(attempts->network, NANOSECONDS_PER_MS);
    attempts->at[0] = attempts->network->now;
    attempts->count = 1;
    return attempts;
}

TEST(at_least_four_checks_follow_a_join_within_five_seconds)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = joined(2, &config, SECONDS(30), false);
    network_run(attempts->network, SECONDS(600));
    assert_in_range(attempts->count, 1 + 4, 1 + 24);
    /* The first check is early, because members that start together form separate clusters until
     * then. */
    assert_in_range(attempts->at[1] - attempts->at[0], SECONDS(19) / 100, SECONDS(41) / 100);
    for (uint32_t i = 2; i < attempts->count; i++)
        assert_in_range(attempts->at[i] - attempts->at[i - 1], SECONDS(59) / 100,
                        SECONDS(121) / 100);
    end(attempts);
}

TEST(checks_stop_soon_if_they_find_no_new_member)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = joined(12, &config, SECONDS(30), false);
    network_run(attempts->network, SECONDS(600));
    assert_int_equal(host_count(&attempts->network->hosts[0], STATUS_ALIVE), 12);
    /* The service sometimes routes the member to itself. */
    assert_in_range(attempts->count, 1 + 4, 1 + 7);
    end(attempts);
}

TEST(failing_checks_back_off_and_stop)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = joined(2, &config, SECONDS(30), false);
    attempts->network->service_down = true;
    network_run(attempts->network, SECONDS(6000));
    uint64_t wait = 976562500; /* The first five delays are covered above. */
    for (uint32_t i = 6; i < attempts->count; i++) {
        uint64_t limit =
            attempts->at[i - 1] < attempts->began + startup_period ? SECONDS(5) : SECONDS(30);
        assert_jittered(attempts->at[i] - attempts->at[i - 1], wait < limit ? wait : limit);
        wait = wait < SECONDS(30) ? wait + wait / 4 : wait;
    }
    assert_int_equal(attempts->count, 1 + CHECKS_MAX);
    end(attempts);
}

TEST(address_of_a_live_member_is_not_checked)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = start_cluster(2, &config);
    start_retry_join(attempts, "10.0.0.2", SECONDS(30), true);
    network_run(attempts->network, SECONDS(600));
    assert_int_equal(attempts->count, 1);
    end(attempts);
}

/* Starts a member without seed nodes, and returns whether the first member finds it in time. */
static bool finds_another(struct attempts *attempts, uint64_t within)
{
    struct serf_config config = quiet_config();
    uint32_t number = attempts->network->host_count;
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    network_start(attempts->network, number, name, &config);
    for (uint64_t end = attempts->network->now + within; attempts->network->now < end;) {
        network_run(attempts->network, NANOSECONDS_PER_MS);
        if (host_sees(&attempts->network->hosts[0], name) == STATUS_ALIVE)
            return true;
    }
    return false;
}

TEST(checks_continue_until_three_in_a_row_find_no_new_member)
{
    struct serf_config config = quiet_config();
    for (uint32_t i = 0; i < 20; i++) {
        struct attempts *attempts = start_cluster(2 + i / 2, &config);
        start_retry_join(attempts, "headless", SECONDS(30), false);
        network_run(attempts->network, SECONDS(1) / 10);
        /* The delay does not grow while checks succeed. */
        for (int others = 0; others < 8; others++)
            assert_true(finds_another(attempts, SECONDS(5) / 4));
        bool late = i % 2;
        network_run(attempts->network, (late ? 3650 : 1750) * NANOSECONDS_PER_MS);
        assert_int_equal(finds_another(attempts, SECONDS(60)), !late);
        assert_int_equal(host_logged_times(&attempts->network->hosts[0], "again and found 1 more"),
                         late ? 8 : 9);
        assert_false(host_logged(&attempts->network->hosts[0], "found 0 more"));
        end(attempts);
    }
}

/* --- watching the seed nodes --- */

TEST(watch_interval_grows_with_the_cluster)
{
    for (uint32_t size = 3; size <= 12; size += 9) {
        struct serf_config config = quiet_config();
        struct attempts *attempts = joined(size, &config, SECONDS(1), true);
        uint64_t wait = size > 6 ? size * SECONDS(10) : SECONDS(60);
        network_run(attempts->network, SECONDS(60));
        assert_int_equal(host_count(&attempts->network->hosts[0], STATUS_ALIVE), size);
        attempts->count = 0;
        network_run(attempts->network, SECONDS(20000));
        uint64_t shortest = UINT64_MAX, longest = 0;
        for (uint32_t i = 1; i < attempts->count; i++) {
            uint64_t gap = attempts->at[i] - attempts->at[i - 1];
            shortest = gap < shortest ? gap : shortest;
            longest = gap > longest ? gap : longest;
        }
        assert_in_range(shortest, wait / 2, wait / 2 + wait / 10);
        assert_in_range(longest, wait * 3 / 2 - wait / 10, wait * 3 / 2);
        end(attempts);
    }
}

TEST(finding_members_while_watching_restarts_the_frequent_checks)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = joined(2, &config, SECONDS(30), true);
    struct host *host = &attempts->network->hosts[0];
    network_run(attempts->network, SECONDS(60));
    network_start(attempts->network, 2, "late", &config);
    while (host_sees(host, "late") != STATUS_ALIVE)
        network_run(attempts->network, NANOSECONDS_PER_MS);
    assert_true(host_logged(host, "looked at the join addresses again and found 1 more members"));
    attempts->count = 0;
    network_run(attempts->network, SECONDS(5));
    assert_in_range(attempts->count, 4, 8);
    end(attempts);
}

/* Does what an agent does with -join and -retry-watch. */
static void join_and_watch(struct attempts *attempts, const char *address)
{
    struct span span = span_text(address);
    struct host *host = &attempts->network->hosts[0];
    host_join(attempts->network, host, address);
    serf_retry_join(host->serf, attempts->network->now, &span, 1,
                    &(struct retry_join){.joined = true, .watch = true});
    host_drain(attempts->network, host);
}

TEST(checks_of_a_vacant_address_stop_when_a_member_appears_there)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = start_cluster(3, &config);
    struct host *host = &attempts->network->hosts[0], *seed = &attempts->network->hosts[1];
    join_and_watch(attempts, "10.0.0.2");
    network_run(attempts->network, SECONDS(60));
    host_leave(attempts->network, seed);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(attempts->network, NANOSECONDS_PER_MS);
    network_kill(attempts->network, seed);
    attempts->count = 0;
    network_run(attempts->network, SECONDS(100));
    assert_true(attempts->count > 5);
    network_start(attempts->network, 1, "new", &config);
    network_run(attempts->network, SECONDS(60));
    assert_int_equal(host_sees(host, "new"), STATUS_ALIVE);
    attempts->count = 0;
    network_run(attempts->network, SECONDS(6000));
    assert_int_equal(attempts->count, 0);
    end(attempts);
}

TEST(responsive_address_is_checked_once_after_a_departure)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = start_cluster(6, &config);
    join_and_watch(attempts, "10.3.0.48");
    network_run(attempts->network, SECONDS(60));
    attempts->count = 0;
    host_leave(attempts->network, &attempts->network->hosts[5]);
    network_run(attempts->network, SECONDS(6000));
    assert_int_equal(attempts->count, 1);
    end(attempts);
}

/* A check stops at the first address that answers, so later checks must try the others. */
TEST(responsive_address_does_not_stop_the_checks_of_a_vacant_one)
{
    static const struct span addresses[] = {{(const uint8_t *)"10.3.0.48", 9},
                                            {(const uint8_t *)"10.0.0.200", 10}};
    struct serf_config config = quiet_config();
    uint32_t count = 0;
    for (uint32_t size = 3; size < 13; size++) {
        struct attempts *attempts = start_cluster(size, &config);
        struct host *host = &attempts->network->hosts[0];
        serf_retry_join(host->serf, attempts->network->now, addresses, 2,
                        &(struct retry_join){.interval = SECONDS(30), .watch = true});
        host_drain(attempts->network, host);
        network_run(attempts->network, SECONDS(6000));
        count += attempts->count;
        end(attempts);
    }
    assert_in_range(count, 2500, 5000); /* would be 1000 if the first answer stopped the checks */
}

TEST(member_left_alone_restarts_its_backoff)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = start_cluster(2, &config);
    struct host *host = &attempts->network->hosts[0], *other = &attempts->network->hosts[1];
    start_retry_join(attempts, "10.0.0.2", SECONDS(30), false);
    network_run(attempts->network, SECONDS(300));
    host_leave(attempts->network, other);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(attempts->network, NANOSECONDS_PER_MS);
    network_kill(attempts->network, other);
    attempts->count = 0;
    network_run(attempts->network, SECONDS(60));
    assert_true(attempts->count > 10);
    /* The first attempt came with the leave, so these are the second and the third delay. */
    assert_jittered(attempts->at[1] - attempts->at[0], SECONDS(1) / 2);
    assert_jittered(attempts->at[2] - attempts->at[1], SECONDS(5) / 8);
    end(attempts);
}

/* It may be checking or watching, or still joining because the others came to it. */
TEST(member_asks_its_seed_nodes_as_soon_as_it_is_alone)
{
    static const struct {
        const char *seed;
        uint64_t seconds;
    } rows[] = {{"10.0.0.2", 1}, {"10.0.0.2", 300}, {"10.0.0.200", 300}};
    for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
        struct serf_config config = quiet_config();
        struct attempts *attempts = start_cluster(3, &config);
        struct network *network = attempts->network;
        struct host *host = &network->hosts[0];
        host_join(network, &network->hosts[1], "10.0.0.1");
        start_retry_join(attempts, rows[row].seed, SECONDS(30), true);
        network_run(network, SECONDS(rows[row].seconds));
        for (uint32_t i = 1; i < 3; i++)
            host_leave(network, &network->hosts[i]);
        while (host_count(host, STATUS_LEFT) < 2) {
            attempts->count = 0;
            network_run(network, NANOSECONDS_PER_MS);
        }
        network_run(network, NANOSECONDS_PER_MS);
        assert_int_equal(host_logged_times(host, "alone in the cluster"), 1);
        assert_int_equal(attempts->count, 1);
        end(attempts);
    }
}

/* The addresses came from a join command, so they are watched but not retried. */
TEST(member_left_alone_without_retry_addresses_does_not_retry)
{
    struct serf_config config = quiet_config();
    struct attempts *attempts = start_cluster(2, &config);
    struct host *host = &attempts->network->hosts[0];
    join_and_watch(attempts, "10.0.0.2");
    serf_retry_join(host->serf, attempts->network->now, NULL, 0,
                    &(struct retry_join){.watch = true});
    host_drain(attempts->network, host);
    network_run(attempts->network, SECONDS(600));
    assert_int_equal(attempts->count, 1);
    host_leave(attempts->network, &attempts->network->hosts[1]);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(attempts->network, NANOSECONDS_PER_MS);
    network_kill(attempts->network, &attempts->network->hosts[1]);
    network_run(attempts->network, SECONDS(600));
    assert_int_equal(host_count(host, STATUS_ALIVE), 1);
    assert_false(host_logged(host, "agent: Joining cluster"));
    assert_true(attempts->count > 20); /* Another member may take over the address. */
    end(attempts);
}

TEST(cluster_checks_a_vacant_address_every_four_seconds_in_total)
{
    enum { SIZE = 6 };
    struct serf_config config = quiet_config();
    struct attempts *attempts = joined(SIZE, &config, SECONDS(30), true);
    network_run(attempts->network, SECONDS(60));
    attempts->network->service_down = true; /* The address is vacant. */
    host_leave(attempts->network, &attempts->network->hosts[SIZE - 1]);
    network_run(attempts->network, SECONDS(10));
    attempts->count = 0;
    network_run(attempts->network, SECONDS(6000));
    uint64_t longest = 0;
    for (uint32_t i = 1; i < attempts->count; i++) {
        uint64_t gap = attempts->at[i] - attempts->at[i - 1];
        assert_in_range(gap, SECONDS(1), SECONDS(1) + 2 * (SIZE - 1) * SECONDS(4));
        longest = gap > longest ? gap : longest;
    }
    assert_in_range(attempts->count, 6000 / 25, 6000 / 18);
    assert_true(longest > SECONDS(38));
    end(attempts);
}
