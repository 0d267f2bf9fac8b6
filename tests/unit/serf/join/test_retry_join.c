/* When a member asks its join addresses: while it searches, just after it has found others, and from
 * then on (retry_join.h). */
#include "unit_test.h"

#include "retry_join.h"
#include "virtual_network.h"

#include <stdio.h>
#include <stdlib.h>

enum { CALLS_MAX = 4096 };

struct calls { /* streams that the first member opened; it opens none but to join */
    struct network *network;
    uint64_t began; /* the search */
    uint64_t at[CALLS_MAX];
    uint32_t count;
};

static void note_call(void *context, const struct host *from, const struct endpoint *to)
{
    struct calls *calls = context;
    (void)to;
    if (from->number == 0 && calls->count < CALLS_MAX)
        calls->at[calls->count++] = calls->network->now;
}

static const uint64_t young = SECONDS(120); /* so long a member searches often */

static struct serf_config quiet_config(void)
{
    struct serf_config config = network_config();
    config.swim.probe_interval = config.swim.push_pull_interval = 0;
    config.reconnect_interval = 0;
    return config;
}

/* Members n1 to n`size`, of which the first is watched. The others have joined each other. */
static struct calls *watched(uint32_t size, const struct serf_config *config)
{
    struct calls *calls = calloc(1, sizeof *calls);
    assert_non_null(calls);
    calls->network = network_new(size);
    calls->network->look_at_open = note_call;
    calls->network->open_context = calls;
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(calls->network, i, name, config);
        if (i > 1)
            host_join(calls->network, &calls->network->hosts[i], "10.0.0.2");
    }
    network_run(calls->network, SECONDS(5));
    return calls;
}

static void end(struct calls *calls)
{
    network_free(calls->network);
    free(calls);
}

static void searches(struct calls *calls, const char *address, uint64_t interval, bool watch)
{
    struct host *host = &calls->network->hosts[0];
    calls->began = calls->network->now;
    struct retry_join options = {.interval = interval, .watch = watch};
    struct span text = span_text(address);
    serf_retry_join(host->serf, calls->network->now, &text, 1, &options);
    host_drain(calls->network, host);
}

static void assert_half_drawn(uint64_t wait, uint64_t longest)
{
    assert_in_range(wait, longest / 2, longest);
}

/* --- until it has found others --- */

TEST(tries_come_ever_later_up_to_the_interval)
{
    static const uint64_t intervals[] = {SECONDS(30), SECONDS(2), 1};
    for (int row = 0; row < 3; row++) {
        struct calls *calls = watched(1, NULL);
        searches(calls, "10.0.0.200", intervals[row], false);
        uint64_t interval = intervals[row] > SECONDS(1) ? intervals[row] : SECONDS(1);
        network_run(calls->network, SECONDS(600));
        uint64_t wait = 2 * SECONDS(1) / 5;
        assert_int_equal(calls->at[0], calls->began);
        for (uint32_t i = 1; i < calls->count; i++) {
            uint64_t limit = interval;
            if (calls->at[i - 1] < calls->began + young && limit > SECONDS(5))
                limit = SECONDS(5);
            assert_half_drawn(calls->at[i] - calls->at[i - 1], wait < limit ? wait : limit);
            wait = wait < interval ? wait + wait / 4 : wait;
        }
        assert_true(calls->count > 600 / (interval / SECONDS(1)));
        end(calls);
    }
}

static uint32_t failures(struct calls *calls)
{
    return host_logged_times(&calls->network->hosts[0], "memberlist: failed to join ");
}

TEST(an_address_that_is_silent_gets_a_second_and_later_the_whole_timeout)
{
    struct calls *calls = watched(2, NULL);
    network_cut(calls->network, &calls->network->hosts[0], &calls->network->hosts[1], true, true);
    searches(calls, "10.0.0.2", SECONDS(30), false);
    network_run(calls->network, SECONDS(1) - 1);
    assert_int_equal(failures(calls), 0);
    network_run(calls->network, 2);
    assert_int_equal(failures(calls), 1);
    network_run(calls->network, SECONDS(130));
    uint32_t before = calls->count;
    while (calls->count == before)
        network_run(calls->network, SECONDS(1) / 10);
    uint32_t failed = failures(calls);
    network_run(calls->network, SECONDS(9));
    assert_int_equal(failures(calls), failed);
    network_run(calls->network, SECONDS(1));
    assert_int_equal(failures(calls), failed + 1);
    end(calls);
}

TEST(no_more_than_eight_tries_wait_for_an_answer)
{
    struct serf_config config = quiet_config();
    config.swim.tcp_timeout = SECONDS(60);
    struct calls *calls = watched(2, &config);
    network_cut(calls->network, &calls->network->hosts[0], &calls->network->hosts[1], true, true);
    searches(calls, "10.0.0.2", SECONDS(1), false);
    network_run(calls->network, SECONDS(122));
    calls->count = 0;
    network_run(calls->network, SECONDS(50));
    assert_in_range(calls->count, 4, 8); /* some were there before */
    network_run(calls->network, SECONDS(300));
    for (uint32_t i = 8; i < calls->count; i++)
        assert_true(calls->at[i] - calls->at[i - 8] >= SECONDS(60));
    end(calls);
}

TEST(an_address_that_is_listed_twice_is_asked_once)
{
    const struct span addresses[] = {span_text("10.0.0.200"), span_text("10.0.0.200"),
                                     span_text("10.0.0.201")};
    struct calls *calls = watched(1, NULL);
    serf_retry_join(calls->network->hosts[0].serf, calls->network->now, addresses, 3,
                    &(struct retry_join){.interval = SECONDS(30)});
    host_drain(calls->network, &calls->network->hosts[0]);
    network_run(calls->network, SECONDS(1) / 10); /* before the second try */
    assert_int_equal(calls->count, 2);
    end(calls);
}

/* --- just after --- */

/* The first member has just found the others behind the service address: from here on its calls
 * count. */
static struct calls *joined(uint32_t size, const struct serf_config *config, uint64_t interval,
                            bool watch)
{
    struct calls *calls = watched(size, config);
    searches(calls, "10.3.0.48", interval, watch);
    while (host_count(&calls->network->hosts[0], STATUS_ALIVE) < 2)
        network_run(calls->network, NANOSECONDS_PER_MS);
    calls->at[0] = calls->network->now;
    calls->count = 1;
    return calls;
}

TEST(at_least_four_checks_follow_within_five_seconds)
{
    struct serf_config config = quiet_config();
    struct calls *calls = joined(2, &config, SECONDS(30), false);
    network_run(calls->network, SECONDS(600));
    assert_in_range(calls->count, 1 + 4, 1 + 24);
    /* The first one is early: members that start together are several clusters until then. */
    assert_in_range(calls->at[1] - calls->at[0], SECONDS(19) / 100, SECONDS(41) / 100);
    for (uint32_t i = 2; i < calls->count; i++)
        assert_in_range(calls->at[i] - calls->at[i - 1], SECONDS(59) / 100, SECONDS(121) / 100);
    end(calls);
}

TEST(checks_that_bring_nothing_new_end_soon)
{
    struct serf_config config = quiet_config();
    struct calls *calls = joined(12, &config, SECONDS(30), false);
    network_run(calls->network, SECONDS(600));
    assert_int_equal(host_count(&calls->network->hosts[0], STATUS_ALIVE), 12);
    assert_in_range(calls->count, 1 + 4, 1 + 7); /* it may be led to itself now and then */
    end(calls);
}

TEST(checks_that_reach_nobody_become_rare_and_end)
{
    struct serf_config config = quiet_config();
    struct calls *calls = joined(2, &config, SECONDS(30), false);
    calls->network->service_down = true;
    network_run(calls->network, SECONDS(6000));
    uint64_t wait = 976562500; /* the first five are as above */
    for (uint32_t i = 6; i < calls->count; i++) {
        uint64_t limit = calls->at[i - 1] < calls->began + young ? SECONDS(5) : SECONDS(30);
        assert_half_drawn(calls->at[i] - calls->at[i - 1], wait < limit ? wait : limit);
        wait = wait < SECONDS(30) ? wait + wait / 4 : wait;
    }
    assert_int_equal(calls->count, 1 + CHECKS_MAX);
    end(calls);
}

TEST(the_address_of_a_live_member_is_not_checked)
{
    struct serf_config config = quiet_config();
    struct calls *calls = watched(2, &config);
    searches(calls, "10.0.0.2", SECONDS(30), true);
    network_run(calls->network, SECONDS(600));
    assert_int_equal(calls->count, 1);
    end(calls);
}

/* Starts a member that knows no others, and lets time pass. Whether the first one has found it. */
static bool finds_another(struct calls *calls, uint64_t within)
{
    struct serf_config config = quiet_config();
    uint32_t number = calls->network->host_count;
    char name[16];
    snprintf(name, sizeof name, "n%u", number + 1);
    network_start(calls->network, number, name, &config);
    for (uint64_t end = calls->network->now + within; calls->network->now < end;) {
        network_run(calls->network, NANOSECONDS_PER_MS);
        if (host_sees(&calls->network->hosts[0], name) == STATUS_ALIVE)
            return true;
    }
    return false;
}

TEST(who_finds_others_checks_until_three_checks_have_found_none)
{
    struct serf_config config = quiet_config();
    for (uint32_t i = 0; i < 20; i++) {
        struct calls *calls = watched(2 + i / 2, &config);
        searches(calls, "headless", SECONDS(30), false);
        network_run(calls->network, SECONDS(1) / 10);
        for (int others = 0; others < 8; others++) /* without a longer wait after each */
            assert_true(finds_another(calls, SECONDS(5) / 4));
        bool late = i % 2;
        network_run(calls->network, (late ? 3650 : 1750) * NANOSECONDS_PER_MS);
        assert_int_equal(finds_another(calls, SECONDS(60)), !late);
        assert_int_equal(host_logged_times(&calls->network->hosts[0], "again and found 1 more"),
                         late ? 8 : 9);
        assert_false(host_logged(&calls->network->hosts[0], "found 0 more"));
        end(calls);
    }
}

/* --- from then on --- */

TEST(who_watches_checks_the_more_rarely_the_more_members_there_are)
{
    for (uint32_t size = 3; size <= 12; size += 9) {
        struct serf_config config = quiet_config();
        struct calls *calls = joined(size, &config, SECONDS(1), true);
        uint64_t wait = size > 6 ? size * SECONDS(10) : SECONDS(60);
        network_run(calls->network, SECONDS(60));
        assert_int_equal(host_count(&calls->network->hosts[0], STATUS_ALIVE), size);
        calls->count = 0;
        network_run(calls->network, SECONDS(20000));
        uint64_t shortest = UINT64_MAX, longest = 0;
        for (uint32_t i = 1; i < calls->count; i++) {
            uint64_t gap = calls->at[i] - calls->at[i - 1];
            shortest = gap < shortest ? gap : shortest;
            longest = gap > longest ? gap : longest;
        }
        assert_in_range(shortest, wait / 2, wait / 2 + wait / 10);
        assert_in_range(longest, wait * 3 / 2 - wait / 10, wait * 3 / 2);
        end(calls);
    }
}

TEST(who_finds_more_members_while_it_watches_goes_on_checking)
{
    struct serf_config config = quiet_config();
    struct calls *calls = joined(2, &config, SECONDS(30), true);
    struct host *host = &calls->network->hosts[0];
    network_run(calls->network, SECONDS(60));
    network_start(calls->network, 2, "late", &config);
    while (host_sees(host, "late") != STATUS_ALIVE)
        network_run(calls->network, NANOSECONDS_PER_MS);
    assert_true(host_logged(host, "looked at the join addresses again and found 1 more members"));
    calls->count = 0;
    network_run(calls->network, SECONDS(5));
    assert_in_range(calls->count, 4, 8);
    end(calls);
}

/* As after -join, with -retry-watch. */
static void has_joined(struct calls *calls, const char *address)
{
    struct span span = span_text(address);
    struct host *host = &calls->network->hosts[0];
    host_join(calls->network, host, address);
    serf_retry_join(host->serf, calls->network->now, &span, 1,
                    &(struct retry_join){.joined = true, .watch = true});
    host_drain(calls->network, host);
}

TEST(checks_of_an_address_without_a_member_end_when_it_has_one)
{
    struct serf_config config = quiet_config();
    struct calls *calls = watched(3, &config);
    struct host *host = &calls->network->hosts[0], *seed = &calls->network->hosts[1];
    has_joined(calls, "10.0.0.2");
    network_run(calls->network, SECONDS(60));
    host_leave(calls->network, seed);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(calls->network, NANOSECONDS_PER_MS);
    network_kill(calls->network, seed);
    calls->count = 0;
    network_run(calls->network, SECONDS(100));
    assert_true(calls->count > 5);
    network_start(calls->network, 1, "new", &config);
    network_run(calls->network, SECONDS(60));
    assert_int_equal(host_sees(host, "new"), STATUS_ALIVE);
    calls->count = 0;
    network_run(calls->network, SECONDS(6000));
    assert_int_equal(calls->count, 0);
    end(calls);
}

TEST(an_address_that_answers_after_a_departure_is_checked_once)
{
    struct serf_config config = quiet_config();
    struct calls *calls = watched(6, &config);
    has_joined(calls, "10.3.0.48");
    network_run(calls->network, SECONDS(60));
    calls->count = 0;
    host_leave(calls->network, &calls->network->hosts[5]);
    network_run(calls->network, SECONDS(6000));
    assert_int_equal(calls->count, 1);
    end(calls);
}

/* A check ends with the first address that answers: the others have their turn in later ones. */
TEST(an_address_that_answers_ends_no_check_of_another_without_a_member)
{
    static const struct span addresses[] = {{(const uint8_t *)"10.3.0.48", 9},
                                            {(const uint8_t *)"10.0.0.200", 10}};
    struct serf_config config = quiet_config();
    uint32_t count = 0;
    for (uint32_t size = 3; size < 13; size++) {
        struct calls *calls = watched(size, &config);
        struct host *host = &calls->network->hosts[0];
        serf_retry_join(host->serf, calls->network->now, addresses, 2,
                        &(struct retry_join){.interval = SECONDS(30), .watch = true});
        host_drain(calls->network, host);
        network_run(calls->network, SECONDS(6000));
        count += calls->count;
        end(calls);
    }
    assert_in_range(count, 2500, 5000); /* 1000 if the first answer ended them */
}

TEST(who_is_alone_again_searches_as_often_as_at_first)
{
    struct serf_config config = quiet_config();
    struct calls *calls = watched(2, &config);
    struct host *host = &calls->network->hosts[0], *other = &calls->network->hosts[1];
    searches(calls, "10.0.0.2", SECONDS(30), false);
    network_run(calls->network, SECONDS(300));
    host_leave(calls->network, other);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(calls->network, NANOSECONDS_PER_MS);
    network_kill(calls->network, other);
    calls->count = 0;
    network_run(calls->network, SECONDS(60));
    assert_true(calls->count > 10);
    assert_half_drawn(calls->at[1] - calls->at[0], SECONDS(4) / 10);
    assert_half_drawn(calls->at[2] - calls->at[1], SECONDS(6) / 10);
    end(calls);
}

/* Its addresses were joined by a command: they are not its own to search. */
TEST(who_is_alone_without_addresses_to_retry_does_not_search)
{
    struct serf_config config = quiet_config();
    struct calls *calls = watched(2, &config);
    struct host *host = &calls->network->hosts[0];
    has_joined(calls, "10.0.0.2");
    serf_retry_join(host->serf, calls->network->now, NULL, 0, &(struct retry_join){.watch = true});
    host_drain(calls->network, host);
    network_run(calls->network, SECONDS(600));
    assert_int_equal(calls->count, 1);
    host_leave(calls->network, &calls->network->hosts[1]);
    while (host_sees(host, "n2") != STATUS_LEFT)
        network_run(calls->network, NANOSECONDS_PER_MS);
    network_kill(calls->network, &calls->network->hosts[1]);
    network_run(calls->network, SECONDS(600));
    assert_int_equal(host_count(host, STATUS_ALIVE), 1);
    assert_false(host_logged(host, "agent: Joining cluster"));
    assert_true(calls->count > 20); /* another member may get the address */
    end(calls);
}

TEST(all_together_check_every_four_seconds_after_a_member_has_gone)
{
    enum { SIZE = 6 };
    struct serf_config config = quiet_config();
    struct calls *calls = joined(SIZE, &config, SECONDS(30), true);
    network_run(calls->network, SECONDS(60));
    calls->network->service_down = true; /* the address has no member */
    host_leave(calls->network, &calls->network->hosts[SIZE - 1]);
    network_run(calls->network, SECONDS(10));
    calls->count = 0;
    network_run(calls->network, SECONDS(6000));
    uint64_t longest = 0;
    for (uint32_t i = 1; i < calls->count; i++) {
        uint64_t gap = calls->at[i] - calls->at[i - 1];
        assert_in_range(gap, SECONDS(1), SECONDS(1) + 2 * (SIZE - 1) * SECONDS(4));
        longest = gap > longest ? gap : longest;
    }
    assert_in_range(calls->count, 6000 / 25, 6000 / 18);
    assert_true(longest > SECONDS(38));
    end(calls);
}
