/* Tests that all members end with the coalescible event that was sent last, whatever their Lamport
 * times and their wall clocks say. */
#include "event_cluster.h"
#include "serf_internal.h"

#define HOUR    UINT64_C(3600)
#define DECADE  (HOUR * 24 * 3650)
#define HOUR_US (HOUR * 1000000)

static const uint64_t skews[] = {0, HOUR, DECADE};
enum { SKEWS = sizeof skews / sizeof *skews };

static void assert_ends_with(struct host *host, const char *version)
{
    static const char prefix[] = "user deploy ";
    const char *last = NULL;
    for (const char *at = buffer_text(&host->events); (at = strstr(at, prefix)); at++)
        last = at + strlen(prefix);
    assert_non_null(last);
    assert_memory_equal(last, version, strlen(version));
}

static void assert_all_end_with(struct network *network, const char *version)
{
    for (uint32_t i = 0; i < network->host_count; i++) {
        assert_ends_with(&network->hosts[i], version);
        assert_int_equal(network->hosts[i].events_missed, 0);
    }
    network_free(network);
}

/* Returns a cluster that has just formed, in which the wall clock of one host is ahead. */
static struct network *skewed_cluster(uint32_t size, uint32_t fast, uint64_t skew)
{
    struct network *network = network_new(size);
    network->clock_ahead = DECADE;
    network->hosts[fast].clock_ahead = skew;
    for (uint32_t i = 0; i < size; i++) {
        struct host *host = start(network, i, NULL);
        if (i > 0)
            join(network, host, 0);
        network_run(network, SECONDS(1));
    }
    assert_true(network_agrees(network));
    return network;
}

/* The side of `first` sends more events, and the other side the later deploy. */
static void deploy_on_both_sides(struct network *network, uint32_t first)
{
    send_many(network, &network->hosts[first], "other", 3);
    deploy(network, &network->hosts[first], "v2");
    network_run(network, SECONDS(8));
    deploy(network, &network->hosts[3 - first], "v3");
    heal(network);
}

TEST(later_deploy_wins_after_a_partition_whichever_clock_is_ahead)
{
    for (uint32_t variant = 0; variant < SKEWS * 8; variant++) {
        struct network *network = skewed_cluster(4, variant % 4, skews[variant / 8]);
        partition(network, 2);
        deploy_on_both_sides(network, variant & 4 ? 3 : 0);
        assert_all_end_with(network, "v3");
    }
}

TEST(step_of_a_wall_clock_during_a_partition_changes_nothing)
{
    struct network *network = cluster(4, NULL);
    partition(network, 2);
    network->hosts[0].clock_ahead = HOUR;
    network_run(network, SECONDS(2));
    deploy_on_both_sides(network, 0);
    assert_all_end_with(network, "v3");
}

TEST(member_that_restarts_with_a_wrong_clock_during_a_partition_changes_nothing)
{
    struct network *network = cluster(4, NULL);
    deploy(network, &network->hosts[0], "v1");
    partition(network, 2);
    network->hosts[0].clock_ahead = HOUR;
    restart(network, &network->hosts[0], false);
    network_run(network, SECONDS(30));
    deploy_on_both_sides(network, 0);
    assert_all_end_with(network, "v3");
}

/* --- a shared clock that has gone wrong, while all wall clocks are right --- */

/* A suspend, or the pause of a virtual machine, leaves the shared clock behind the wall clock. */
static void fall_behind(struct host *host, uint64_t seconds)
{
    host->serf->send_times.offset -= seconds * 1000000;
}

TEST(later_deploy_wins_although_its_sender_was_suspended)
{
    static const uint64_t suspends[] = {12, 300, 48 * HOUR};
    for (uint32_t variant = 0; variant < 6; variant++) {
        struct network *network = skewed_cluster(4, 0, 0);
        partition(network, 3);
        fall_behind(&network->hosts[3], suspends[variant / 2]);
        deploy_on_both_sides(network, variant & 1 ? 3 : 0);
        assert_all_end_with(network, "v3");
    }
}

TEST(later_deploy_wins_after_a_site_has_restarted_whatever_the_clock_of_the_founder_once_was)
{
    for (uint32_t variant = 0; variant < 12; variant++) {
        struct network *network = skewed_cluster(4, 0, variant / 4 == 0 ? 20 : variant / 4 * 300);
        network->hosts[0].clock_ahead = 0;
        partition(network, 2);
        for (uint32_t i = 2; i < 4; i++) {
            network_kill(network, &network->hosts[i]);
            if (variant & 2)
                buffer_reset(&network->hosts[i].snapshot);
        }
        for (uint32_t i = 2; i < 4; i++)
            host_retry_join(network, start(network, i, NULL), i == 2 ? "10.0.0.4" : "10.0.0.3", 0);
        network_run(network, SECONDS(30));
        deploy_on_both_sides(network, variant & 1 ? 3 : 0);
        assert_all_end_with(network, "v3");
    }
}

/* Returns the wall time that the first member has received with a deploy of the second. */
static uint64_t received_wall_time(uint64_t seconds_behind)
{
    struct network *network = skewed_cluster(2, 0, 0);
    struct serf *receiver = network->hosts[0].serf;
    fall_behind(&network->hosts[1], seconds_behind);
    deploy(network, &network->hosts[1], "v1");
    const struct event_id id = {
        event_window_newest(&receiver->window, event_topic(span_text("deploy"))),
        event_mark(span_text("deploy"), span_text("v1"))};
    uint64_t wall_time = event_window_find(&receiver->window, id)->wall_time;
    network_free(network);
    return wall_time;
}

TEST(deploy_carries_a_wall_time_only_if_that_differs_from_its_send_time)
{
    assert_int_equal(received_wall_time(0), 0);
    assert_true(received_wall_time(1) > 0);
}

TEST(snapshot_remembers_the_wall_time_of_a_deploy)
{
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = skewed_cluster(3, 0, 0);
        partition(network, 2);
        fall_behind(&network->hosts[2], 60);
        deploy(network, &network->hosts[0], "v2");
        deploy(network, &network->hosts[2], "v3");
        restart(network, &network->hosts[2], compacted);
        heal(network);
        assert_int_equal(runs(&network->hosts[2], "deploy v2"), 0);
        network_free(network);
    }
}

/* The ages of such events differ in both directions among the members. */
TEST(members_agree_on_simultaneous_deploys_although_a_wall_clock_is_wrong)
{
    for (uint32_t variant = 0; variant < 16; variant++) {
        struct network *network = skewed_cluster(8, 0, 1 + variant % 4);
        network_run(network, SECONDS(10));
        network->delay = SECONDS(1) / 20;
        send_as(network, &network->hosts[0], "deploy", "v1", true);
        network_run(network, (5 + variant) * NANOSECONDS_PER_MS);
        deploy(network, &network->hosts[1], "v2");
        network_run(network, SECONDS(5));
        assert_all_end_with(network, "v2");
    }
}

/* --- restarts and joins --- */

TEST(snapshot_remembers_which_deploy_was_later)
{
    for (int compacted = 0; compacted < 2; compacted++) {
        struct network *network = cluster(3, NULL);
        partition(network, 2);
        send_many(network, &network->hosts[0], "other", 3);
        deploy(network, &network->hosts[0], "v2");
        deploy(network, &network->hosts[2], "v3");
        restart(network, &network->hosts[2], compacted);
        heal(network);
        assert_int_equal(runs(&network->hosts[2], "deploy v2"), 0);
        network_free(network);
    }
}

TEST(deploy_from_before_a_join_gets_its_send_time_from_the_clock_of_the_cluster)
{
    for (uint32_t variant = 0; variant < SKEWS * 4; variant++) {
        bool is_last = variant & 1;
        struct network *network = skewed_cluster(2, variant & 2, skews[variant / 4]);
        struct host *newcomer = start(network, 2, NULL);
        partition(network, 2);
        host_retry_join(network, newcomer, "10.0.0.1", 0);
        network_run(network, SECONDS(2));
        deploy(network, is_last ? &network->hosts[0] : newcomer, "v1");
        deploy(network, is_last ? newcomer : &network->hosts[0], "v2");
        heal(network);
        assert_all_end_with(network, "v2");
    }
}

/* Returns a cluster whose first host has restarted without a snapshot or seed nodes, and is alone. */
static struct network *restarted_seed(uint32_t earlier_events, uint64_t former_skew)
{
    struct network *network = skewed_cluster(3, 0, former_skew);
    struct host *seed = &network->hosts[0];
    send_many(network, seed, "other", earlier_events);
    deploy(network, seed, "v3");
    network_kill(network, seed);
    network_run(network, SECONDS(30));
    buffer_reset(&seed->snapshot);
    seed->clock_ahead = 0;
    partition(network, 1);
    start(network, 0, NULL);
    return network;
}

TEST(deploy_of_a_restarted_seed_runs_on_the_peers_that_reconnect)
{
    for (uint32_t variant = 0; variant < SKEWS * 2; variant++) {
        struct network *network = restarted_seed(variant & 1 ? 5000 : 3, skews[variant / 2]);
        deploy(network, &network->hosts[0], "v4");
        heal(network);
        assert_all_end_with(network, "v4");
    }
}

TEST(restarted_seed_runs_a_later_deploy_of_its_peers)
{
    struct network *network = restarted_seed(3, 0);
    deploy(network, &network->hosts[0], "v4");
    deploy(network, &network->hosts[1], "v5");
    heal(network);
    assert_all_end_with(network, "v5");
}

static void hears_deploy(struct network *network, uint64_t ltime, const char *version,
                         uint64_t send_time)
{
    host_hears(network, &network->hosts[0],
               &(struct user_event_message){.ltime = ltime,
                                            .name = span_text("deploy"),
                                            .payload = span_text(version),
                                            .coalesce = true,
                                            .send_time = send_time});
}

/* An event from a member whose clock is a minute ahead reaches a newcomer before any state does. */
TEST(newcomer_that_adopts_an_earlier_clock_stays_ahead_of_the_events_that_it_knows)
{
    struct network *network = cluster(2, NULL);
    struct host *newcomer = start(network, 2, NULL);
    host_hears(
        network, newcomer,
        &(struct user_event_message){.ltime = 1,
                                     .name = span_text("deploy"),
                                     .payload = span_text("v1"),
                                     .coalesce = true,
                                     .send_time = wall_clock_us(newcomer->serf) + HOUR_US / 60});
    join(network, newcomer, 0);
    for (int step = 0; step < 1000 && newcomer->serf->send_times.source != SEND_TIMES_SHARED;
         step++)
        network_run(network, NANOSECONDS_PER_MS / 10);
    deploy(network, newcomer, "v2"); /* before another copy of the event could advance the clock */
    assert_all_end_with(network, "v2");
}

TEST(absurd_send_time_does_not_win_against_later_deploys)
{
    static const uint64_t send_times[] = {SEND_TIME_MAX / 2, SEND_TIME_MAX, SEND_TIME_MAX + 1,
                                          INT64_MAX, UINT64_MAX};
    for (size_t i = 0; i < sizeof send_times / sizeof *send_times; i++) {
        struct network *network = cluster(2, NULL);
        hears_deploy(network, 1, "v1", send_times[i]);
        network_run(network, SECONDS(2));
        deploy(network, &network->hosts[1], "v2");
        restart(network, &network->hosts[0], false);
        deploy(network, &network->hosts[0], "v3");
        assert_int_equal(runs(&network->hosts[0], "deploy v2"), 1);
        assert_all_end_with(network, "v3");
    }
}

/* The senders have not shared their clocks, as when HashiCorp Serf agents stand between them. */
TEST(send_time_that_is_far_ahead_loses_to_a_deploy_that_is_later_by_time_and_age)
{
    struct network *network = cluster(1, NULL);
    hears_deploy(network, 1, "v1", 2 * HOUR_US);
    network_run(network, SECONDS(2));
    hears_deploy(network, 2, "v2", HOUR_US);
    network_run(network, SECONDS(2));
    assert_all_end_with(network, "v2");
}

TEST(cluster_whose_founder_had_an_absurd_clock_runs_the_deploy_of_newcomers_that_were_cut_off)
{
    struct network *network = skewed_cluster(2, 0, DECADE);
    send_many(network, &network->hosts[0], "other", 3);
    deploy(network, &network->hosts[0], "v1");
    struct host *newcomer = start(network, 2, NULL);
    join(network, start(network, 3, NULL), 2);
    network_run(network, SECONDS(5));
    deploy(network, newcomer, "v2");
    host_retry_join(network, newcomer, "10.0.0.1", 0);
    heal(network);
    assert_all_end_with(network, "v2");
}

TEST(deploy_keeps_its_send_time_if_it_leaves_the_window_while_it_is_being_coalesced)
{
    struct network *network = cluster(1, NULL);
    hears_deploy(network, 1, "v2", HOUR_US + 1);
    hears_deploy(network, 5000, "v1", HOUR_US);
    network_run(network, SECONDS(2));
    assert_int_equal(runs(&network->hosts[0], "deploy v2"), 1);
    network_free(network);
}

TEST(lamport_time_decides_if_either_deploy_has_no_send_time)
{
    for (uint64_t dated = 0; dated < 3; dated++) {
        struct network *network = cluster(1, NULL);
        hears_deploy(network, 2, "v2", dated == 2 ? HOUR_US : 0);
        network_run(network, SECONDS(2));
        hears_deploy(network, 1, "v1", dated == 1 ? HOUR_US : 0);
        network_run(network, SECONDS(2));
        assert_all_end_with(network, "v2");
    }
}

TEST(deploys_with_and_without_send_times_do_not_all_supersede_each_other)
{
    struct network *network = cluster(1, NULL);
    hears_deploy(network, 1, "v3", HOUR_US + 1);
    hears_deploy(network, 2, "v1", 0);
    hears_deploy(network, 3, "v2", HOUR_US);
    network_run(network, SECONDS(2));
    assert_int_equal(runs(&network->hosts[0], "deploy"), 1);
    assert_all_end_with(network, "v3");
}
