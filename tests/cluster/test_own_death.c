/* A member learns that its peers had declared it dead, however long the outage has lasted. The HTTP
 * API turns that into the reset "dropped". */
#include "unit_test.h"

#include "swim_metrics.h"
#include "virtual_network.h"

#include <stdio.h>

enum { REAP_S = 300, SEEDS = 5 };

static struct network *network;

static struct host *start_alone(uint32_t number)
{
    struct serf_config config = network_config();
    char name[16];
    config.reconnect_timeout = SECONDS(REAP_S);
    snprintf(name, sizeof name, "m%u", number);
    return network_start(network, number, name, &config);
}

static void start(uint32_t number)
{
    host_retry_join(network, start_alone(number), "10.0.0.1", 0);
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

static void assert_only_told(uint32_t first, uint32_t end)
{
    for (uint32_t host = 0; host < network->host_count; host++)
        if (network->hosts[host].serf && (deaths(host) > 0) != (host >= first && host < end))
            fail_msg("m%u has counted %d deaths", host, (int)deaths(host));
}

/* Returns as soon as all survivors have noticed. */
static void crash_from(uint32_t first)
{
    for (uint32_t host = first; host < network->host_count; host++)
        if (network->hosts[host].serf)
            network_kill(network, &network->hosts[host]);
    assert_true(network_run_until(network, SECONDS(120), network_agrees));
}

static void assert_majority_is_spared(uint32_t size, uint32_t minority, uint32_t crashed)
{
    static const uint32_t outages[] = {20, 35, 50, 75, 200, 3 * REAP_S};
    for (size_t i = 0; i < sizeof outages / sizeof *outages; i++)
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            form(seed, size + crashed);
            crash_from(size);
            cut_off(size - minority);
            heal_after(outages[i]);
            assert_only_told(size - minority, size);
            network_free(network);
        }
}

TEST(the_return_of_a_minority_is_no_death_of_the_majority)
{
    assert_majority_is_spared(3, 1, 0);
    assert_majority_is_spared(5, 1, 0);
    assert_majority_is_spared(7, 3, 0);
}

TEST(old_failures_do_not_count_against_the_majority)
{
    assert_majority_is_spared(4, 1, 3);
    assert_majority_is_spared(5, 2, 6);
}

TEST(crashed_members_that_restart_around_the_end_of_an_outage_do_not_count_against_the_majority)
{
    for (int heals_first = 0; heals_first < 2; heals_first++) {
        form(1, 7);
        crash_from(4);
        for (uint32_t host = 0; host < 7; host++)
            network_cut(network, &network->hosts[host], &network->hosts[3], true, true);
        network_run(network, SECONDS(90));
        if (heals_first)
            heal_after(0);
        for (uint32_t host = 4; host < 7; host++)
            start(host);
        heal_after(10);
        assert_only_told(3, 4);
        network_free(network);
    }
}

TEST(old_failures_do_not_spare_either_half)
{
    form(1, 7);
    crash_from(4);
    cut_off(2);
    heal_after(120);
    assert_only_told(0, 4);
    network_free(network);
}

TEST(a_side_that_is_still_away_counts_against_the_larger_of_two_that_meet)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        form(seed, 5);
        cut_off(2);
        cut_off(3);
        network_run(network, SECONDS(120));
        network_heal(network);
        cut_off(3);
        network_run(network, SECONDS(60));
        assert_only_told(0, 3);
        network_free(network);
    }
}

/* With some of these seeds, no member is suspect for a moment before the last failure. */
TEST(a_pause_in_failure_detection_does_not_make_a_side_the_majority)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        form(seed, 10);
        cut_off(4);
        cut_off(7);
        network_run(network, SECONDS(90));
        network_heal(network);
        cut_off(7);
        network_run(network, SECONDS(90));
        assert_only_told(0, 7);
        network_free(network);
    }
}

TEST(a_side_that_lost_its_majority_in_two_steps_learns_of_its_death)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        form(seed, 5);
        cut_off(3);
        network_run(network, SECONDS(60));
        cut_off(2);
        heal_after(120);
        assert_only_told(0, 5);
        network_free(network);
    }
}

static void hear_dead(uint32_t host, const char *subject, const char *reporter)
{
    BUFFER(datagram, 128);
    const struct suspect_message dead = {
        .incarnation = 10, .node = span_text(subject), .from = span_text(reporter)};
    message_write(&datagram, MESSAGE_DEAD, &suspect_structure, &dead);
    host_deliver(network, &network->hosts[host], buffer_span(&datagram));
}

TEST(an_ignored_death_counts_once_as_many_members_have_returned_as_had_stayed)
{
    form(1, 4);
    crash_from(3);
    crash_from(2);
    hear_dead(0, "m0", "m2");
    for (uint32_t host = 2; host < 4; host++) {
        assert_int_equal(deaths(0), 0);
        start(host);
        network_run(network, SECONDS(1));
    }
    assert_int_equal(deaths(0), 1);
    network_free(network);
}

TEST(the_majority_still_believes_the_dead_messages_of_its_own_side)
{
    form(1, 4);
    crash_from(3);
    hear_dead(0, "m0", "m1");
    hear_dead(0, "m2", "m1");
    assert_int_equal(deaths(0), 1);
    assert_int_equal(host_sees(&network->hosts[0], "m2"), STATUS_FAILED);
    network_free(network);
}

static void hear_revival(uint32_t host, const char *sender)
{
    BUFFER(datagram, 128);
    const struct ping_message ping = {.source_node = span_text(sender), .revived = true};
    message_write(&datagram, MESSAGE_PING, &ping_structure, &ping);
    host_deliver(network, &network->hosts[host], buffer_span(&datagram));
    network_run(network, SECONDS(2));
}

TEST(the_majority_believes_a_revival_only_from_a_peer_that_it_never_missed)
{
    form(1, 4);
    crash_from(3);
    network_run(network, SECONDS(1));
    start(3);
    network_run(network, SECONDS(1));
    hear_revival(0, "m3");
    assert_int_equal(deaths(0), 0);
    hear_revival(0, "m1"); /* which joined less than 30 seconds ago */
    assert_int_equal(deaths(0), 1);
    network_free(network);
}

TEST(a_crash_shortly_before_a_partition_does_not_split_its_failures_into_two_outages)
{
    form(1, 7);
    crash_from(6);
    network_run(network, SECONDS(12));
    cut_off(3);
    hear_dead(0, "m3", "m1");
    hear_dead(0, "m4", "m1");
    hear_dead(0, "m5", "m1");
    hear_revival(0, "m3");
    assert_int_equal(deaths(0), 1);
    network_free(network);
}

/* Heals a partition of five members such that the last one sees no state, and gets no datagram from
 * the member of its side that does. */
static void heal_without_telling_the_last(uint32_t outage)
{
    struct host *last = &network->hosts[4];
    cut_off(3);
    network_run(network, SECONDS(outage));
    network_heal(network);
    for (uint32_t host = 0; host < 4; host++)
        network_cut(network, &network->hosts[host], last, host == 3, true);
    host_join(network, &network->hosts[3], "10.0.0.1");
}

TEST(a_member_learns_of_its_death_from_the_peers_that_revive_it)
{
    form(1, 5);
    heal_without_telling_the_last(120);
    network_run(network, SECONDS(3));
    assert_only_told(3, 5);
    network_free(network);
}

TEST(a_reaped_member_learns_of_its_death_even_if_the_first_notice_is_lost)
{
    form(1, 5);
    heal_without_telling_the_last(2 * REAP_S);
    network_run(network, SECONDS(1));
    heal_after(0);
    assert_only_told(3, 5);
    network_free(network);
}

TEST(all_sides_without_a_majority_learn_of_their_deaths_after_they_were_reaped)
{
    form(1, 4);
    cut_off(2);
    cut_off(3);
    heal_after(2 * REAP_S);
    assert_only_told(0, 4);
    network_free(network);
}

/* m4 has reaped all of its peers, while m5 keeps them for the default time. */
TEST(a_member_that_has_returned_does_not_drop_the_majority_when_it_meets_a_third_side)
{
    form(1, 5);
    host_join(network, network_start(network, 5, "m5", NULL), "10.0.0.1");
    settle();
    cut_off(4);
    cut_off(5);
    network_run(network, SECONDS(2 * REAP_S));
    network_heal(network);
    cut_off(5);
    network_run(network, SECONDS(60));
    network_heal(network);
    host_join(network, &network->hosts[5], "10.0.0.5");
    settle();
    assert_only_told(4, 6);
    network_free(network);
}

TEST(a_member_that_joined_during_the_partition_does_not_drop_the_majority)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        form(seed, 7);
        cut_off(4);
        network_run(network, SECONDS(20));
        start(7);
        for (uint32_t host = 4; host < 7; host++)
            network_cut(network, &network->hosts[host], &network->hosts[7], true, true);
        network_run(network, SECONDS(1));
        hear_dead(7, "m1", "m4");
        assert_int_equal(host_sees(&network->hosts[7], "m1"), STATUS_ALIVE);
        heal_after(5);
        assert_only_told(4, 7);
        network_free(network);
    }
}

TEST(newcomers_that_met_each_other_first_are_no_death_of_a_cluster_that_saw_crashes)
{
    for (uint32_t crashed = 0; crashed <= 4; crashed++) {
        form(crashed, 3 + crashed);
        crash_from(3);
        struct host *first = &network->hosts[network->host_count];
        for (int i = 0; i < 3; i++) {
            struct host *host = start_alone(network->host_count);
            host_join(network, host, ENDPOINT_TEXT(&first->endpoint));
        }
        network_run(network, SECONDS(5));
        host_join(network, first, "10.0.0.1");
        settle();
        assert_only_told(0, 0);
        network_free(network);
    }
}

TEST(members_that_left_and_return_as_a_group_are_no_death_of_a_cluster_that_saw_crashes)
{
    struct serf_config config = network_config();
    static const char *const names[] = {"a", "b", "c"};
    config.record = true; /* the snapshot keeps the cluster id */
    form(1, 6);
    crash_from(3);
    struct host *group = &network->hosts[6];
    for (uint32_t i = 0; i < 3; i++)
        host_join(network, network_start(network, 6 + i, names[i], &config), "10.0.0.1");
    settle();
    for (uint32_t i = 0; i < 3; i++)
        host_leave(network, &group[i]);
    network_run(network, SECONDS(60));
    crash_from(6);
    for (uint32_t i = 0; i < 3; i++)
        host_join(network, network_start(network, 6 + i, names[i], &config), "10.0.0.7");
    network_run(network, SECONDS(5));
    host_join(network, group, "10.0.0.1");
    settle();
    assert_int_equal(deaths(0) + deaths(1) + deaths(2), 0);
    network_free(network);
}

TEST(a_reaped_member_that_restarts_is_no_death_of_a_cluster_that_has_scaled_down)
{
    struct serf_config config = network_config();
    config.record = true;
    form(1, 5);
    host_join(network, network_start(network, 5, "m5", &config), "10.0.0.1");
    settle();
    crash_from(5);
    for (uint32_t host = 2; host < 5; host++)
        host_leave(network, &network->hosts[host]);
    network_run(network, SECONDS(10));
    crash_from(2);
    network_run(network, SECONDS(2 * REAP_S));
    host_join(network, network_start(network, 5, "m5", &config), "10.0.0.1");
    settle();
    assert_only_told(0, 0);
    network_free(network);
}

TEST(a_long_pause_is_a_death_only_of_the_paused_member)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        form(seed, 3);
        network->hosts[2].paused = true;
        network_run(network, SECONDS(45));
        network->hosts[2].paused = false;
        settle();
        assert_only_told(2, 3);
        network_free(network);
    }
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

TEST(a_side_that_lost_its_majority_in_two_steps_learns_of_its_death_after_it_was_reaped)
{
    form(1, 5);
    cut_off(3);
    network_run(network, SECONDS(90));
    cut_off(2);
    heal_after(2 * REAP_S);
    assert_true(deaths(0) > 0 && deaths(1) > 0);
    network_free(network);
}

TEST(a_reaped_member_that_restarts_is_no_death_of_a_cluster_that_has_replaced_its_crashed_half)
{
    struct serf_config config = network_config();
    config.record = true;
    form(1, 3);
    host_join(network, network_start(network, 3, "m3", &config), "10.0.0.1");
    settle();
    crash_from(2);
    start(4);
    start(5);
    network_run(network, SECONDS(2 * REAP_S));
    host_join(network, network_start(network, 3, "m3", &config), "10.0.0.1");
    settle();
    assert_only_told(0, 0);
    network_free(network);
}

TEST(an_isolated_member_learns_of_its_death_if_the_others_have_restarted_without_snapshots)
{
    form(1, 3);
    cut_off(1);
    network_run(network, SECONDS(60));
    crash_from(1);
    host_join(network, start_alone(1), "10.0.0.2");
    host_join(network, start_alone(2), "10.0.0.2");
    heal_after(10);
    assert_only_told(0, 1);
    network_free(network);
}

/* The first hosts form one cluster, and the rest form a younger one, in which some crash. */
static void assert_older_cluster_drops_no_member(uint32_t older, uint32_t live, uint32_t crashed)
{
    form(1, older);
    struct host *first = &network->hosts[older];
    for (uint32_t host = older; host < older + live + crashed; host++) {
        struct host *started = start_alone(host);
        host_join(network, started, ENDPOINT_TEXT(&first->endpoint));
    }
    network_run(network, SECONDS(10));
    for (uint32_t i = 0; i < crashed; i++)
        network_kill(network, &first[live + i]);
    network_run(network, SECONDS(90));
    host_join(network, first, "10.0.0.1");
    settle();
    assert_only_told(0, 0);
    network_free(network);
}

TEST(joining_an_older_cluster_is_no_death_of_a_cluster_that_saw_a_crash)
{
    assert_older_cluster_drops_no_member(3, 3, 1);
}

TEST(joining_a_smaller_cluster_is_no_death_of_a_cluster_that_lost_half_to_crashes)
{
    assert_older_cluster_drops_no_member(2, 3, 3);
}
