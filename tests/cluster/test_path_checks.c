/* Tests the path checks and the listing check: each fault is named at the right end and for as long
 * as it lasts, ordinary operation is not mistaken for one, and the checks cost little. */
#include "unit_test.h"

#include "swim_metrics.h"
#include "virtual_network.h"

#include <stdio.h>

enum { SEEDS = 5, NO_FAULT = -1 };

static struct host *start(struct network *network, uint32_t number, bool path_checks)
{
    struct serf_config config = network_config();
    char name[16];
    config.swim.path_checks = path_checks;
    snprintf(name, sizeof name, "n%u", number);
    struct host *host = network_start(network, number, name, &config);
    if (number > 0)
        host_join(network, host, "10.0.0.1");
    network_run(network, SECONDS(1) / 4);
    return host;
}

/* Forms the cluster n0, n1, ... In every test, n1 is the member with the fault. */
static struct network *form_with(uint64_t seed, uint32_t size, bool path_checks)
{
    struct network *network = network_new(seed);
    for (uint32_t i = 0; i < size; i++)
        start(network, i, path_checks);
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    network_run(network, SECONDS(10));
    return network;
}

static struct network *form(uint64_t seed, uint32_t size)
{
    return form_with(seed, size, true);
}

static void set_links(struct network *network, struct link_rule in, struct link_rule out)
{
    for (uint32_t i = 0; i < network->host_count; i++) {
        network->links[i][1] = in;
        network->links[1][i] = out;
    }
}

static const struct link_rule clear;

static const struct path_problems *problems_of(const struct network *network, uint32_t host)
{
    return &serf_swim_metrics(network->hosts[host].serf)->paths;
}

/* Runs for a while, and fails if a host ever reports anything but this fault of n1. */
static void run_allowing(struct network *network, uint32_t seconds, int fault)
{
    for (uint32_t second = 0; second < seconds; second++) {
        network_run(network, SECONDS(1));
        for (uint32_t host = 0; host < network->host_count; host++) {
            if (!network->hosts[host].serf)
                continue;
            const struct path_problems *problems = problems_of(network, host);
            assert_int_equal(problems->unlisted_since, 0);
            for (uint32_t i = 0; i < problems->count; i++) {
                const struct path_problem *problem = &problems->items[i];
                assert_int_equal(problem->fault, fault);
                assert_int_equal(problem->is_local, host == 1);
                assert_true(host == 1 || span_equal_text(problem->name, "n1"));
            }
        }
    }
}

static uint32_t count_reporters(const struct network *network)
{
    uint32_t count = 0;
    for (uint32_t host = 0; host < network->host_count; host++)
        count += network->hosts[host].serf && problems_of(network, host)->count > 0;
    return count;
}

static void assert_ends_with_the_fault(struct network *network, uint32_t seconds, int fault)
{
    network_heal(network);
    run_allowing(network, seconds, fault);
    run_allowing(network, 60, NO_FAULT);
    network_free(network);
}

/* --- faults --- */

TEST(blocked_udp_is_named_by_both_ends)
{
    const struct link_rule no_udp = {.packets_lost = true};
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 4);
        set_links(network, seed % 2 ? no_udp : clear, seed % 2 && seed > 1 ? clear : no_udp);
        run_allowing(network, 30, PATH_ONLY_TCP);
        assert_int_equal(count_reporters(network), 4);
        assert_ends_with_the_fault(network, 8, PATH_ONLY_TCP);
    }
}

TEST(blocked_tcp_is_named_in_either_direction)
{
    const struct link_rule no_tcp = {.connects_lost = true};
    for (uint64_t seed = 0; seed < SEEDS; seed++)
        for (int outbound = 0; outbound < 2; outbound++) {
            struct network *network = form(seed, 4);
            set_links(network, outbound ? clear : no_tcp, outbound ? no_tcp : clear);
            run_allowing(network, outbound ? 65 : 300, PATH_NO_TCP);
            assert_int_equal(problems_of(network, 1)->count > 0, outbound);
            assert_true(count_reporters(network) > 0);
            assert_ends_with_the_fault(network, 10, PATH_NO_TCP);
        }
}

static void send_large_event(struct network *network, struct host *host)
{
    uint8_t payload[400];
    BUFFER(error, 256);
    for (int i = 0; i < 8; i++) {
        random_bytes(&network->random, payload, sizeof payload);
        assert_true(serf_user_event(host->serf, network->now, span_text("large"),
                                    span_make(payload, sizeof payload), false, &error));
    }
    host_drain(network, host);
}

TEST(an_mtu_black_hole_is_named_once_large_datagrams_are_sent)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 4);
        const struct link_rule hole = {.packet_size_max = 1370};
        set_links(network, hole, hole);
        send_large_event(network, &network->hosts[0]);
        run_allowing(network, 15, PATH_NO_LARGE_UDP);
        assert_true(count_reporters(network) > 0);
        assert_ends_with_the_fault(network, 8, PATH_NO_LARGE_UDP);
    }
}

/* Without encryption, gossip does not use the 29 bytes that it reserves for that. */
TEST(a_path_that_carries_the_largest_datagram_is_no_black_hole)
{
    struct network *network = form(1, 4);
    const struct link_rule just_enough = {.packet_size_max = 1371};
    set_links(network, just_enough, just_enough);
    send_large_event(network, &network->hosts[0]);
    run_allowing(network, 30, NO_FAULT);
    network_free(network);
}

TEST(a_push_pull_that_hangs_reveals_that_full_segments_are_lost)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 4);
        const struct link_rule hole = {.write_size_max = 200};
        set_links(network, hole, hole);
        run_allowing(network, 70, PATH_NO_LARGE_TCP);
        assert_true(problems_of(network, 1)->count > 0);
        assert_ends_with_the_fault(network, 16, PATH_NO_LARGE_TCP);
    }
}

TEST(a_one_way_partition_leaves_a_member_reachable_only_through_others)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 5);
        network->links[0][1] = (struct link_rule){.packets_lost = true, .streams_lost = true};
        network_run(network, SECONDS(35));
        assert_int_equal(count_reporters(network), 2);
        for (uint32_t host = 0; host < 2; host++) {
            const struct path_problem *problem = problems_of(network, host)->items;
            assert_int_equal(problem->fault, PATH_ONLY_INDIRECT);
            assert_int_equal(problem->is_heard, host == 0);
            assert_false(problem->tcp_works || problem->is_local);
        }
        network_heal(network);
        network_run(network, SECONDS(8));
        run_allowing(network, 60, NO_FAULT);
        network_free(network);
    }
}

/* One report rests on a few dozen pings, and is now and then far off by chance. So the tests judge
 * the mean of the reports from all seeds. */
struct loss_reports {
    uint32_t count, percent_sum;
};

static void add_loss_reports(struct loss_reports *reports, const struct network *network)
{
    for (uint32_t host = 0; host < network->host_count; host++)
        if (problems_of(network, host)->count > 0) {
            reports->count++;
            reports->percent_sum += problems_of(network, host)->items[0].loss_percent;
        }
}

TEST(packet_loss_is_measured_and_not_mistaken_for_a_firewall)
{
    for (uint32_t percent = 20; percent <= 50; percent += 15) {
        struct loss_reports reports = {};
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            struct network *network = form(seed, 5);
            set_links(network, (struct link_rule){.packet_loss = percent / 100.0}, clear);
            run_allowing(network, 150, PATH_LOSSY);
            for (int i = 0; i < 100; i++) {
                assert_true(problems_of(network, 1)->count > 0);
                run_allowing(network, 1, PATH_LOSSY);
            }
            assert_true(count_reporters(network) >= 3);
            add_loss_reports(&reports, network);
            assert_ends_with_the_fault(network, 55, PATH_LOSSY);
        }
        assert_in_range(reports.percent_sum / reports.count, percent - 5, percent + 5);
    }
}

/* Like run_allowing with PATH_LOSSY, but n1 may name the other end of one of its paths. */
static void run_allowing_loss_at_either_end(struct network *network, uint32_t seconds)
{
    for (uint32_t second = 0; second < seconds; second++) {
        network_run(network, SECONDS(1));
        for (uint32_t host = 0; host < network->host_count; host++) {
            const struct path_problems *problems = problems_of(network, host);
            assert_int_equal(problems->unlisted_since, 0);
            for (uint32_t i = 0; i < problems->count; i++) {
                const struct path_problem *problem = &problems->items[i];
                assert_int_equal(problem->fault, PATH_LOSSY);
                assert_true(host == 1 ||
                            (!problem->is_local && span_equal_text(problem->name, "n1")));
            }
        }
    }
}

/* This rate is close to the threshold, so a lossy path can pass a check by chance. In one run of
 * ten, the report of n1 is then late, lapses or names a peer, whatever the order of the probes. */
TEST(a_loss_of_ten_percent_is_reported_as_loss_and_only_on_the_lossy_paths)
{
    struct loss_reports reports = {};
    uint32_t own_reports = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 5);
        set_links(network, (struct link_rule){.packet_loss = 0.1}, clear);
        run_allowing_loss_at_either_end(network, 250);
        assert_true(count_reporters(network) > 0);
        add_loss_reports(&reports, network);
        own_reports += problems_of(network, 1)->count > 0;
        network_heal(network);
        run_allowing_loss_at_either_end(network, 55);
        run_allowing(network, 60, NO_FAULT);
        network_free(network);
    }
    assert_true(reports.count >= 3 * SEEDS);
    assert_true(own_reports > SEEDS / 2);
    assert_in_range(reports.percent_sum / reports.count, 5, 15);
}

TEST(heavy_loss_in_both_directions_is_still_loss)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 5);
        const struct link_rule lossy = {.packet_loss = 0.5};
        set_links(network, lossy, lossy);
        run_allowing(network, 180, PATH_LOSSY);
        assert_true(problems_of(network, 1)->count > 0);
        assert_ends_with_the_fault(network, 55, PATH_LOSSY);
    }
}

TEST(a_lossy_member_of_a_large_cluster_names_itself)
{
    struct network *network = form(1, 64);
    const struct link_rule lossy = {.packet_loss = 0.15};
    set_links(network, lossy, lossy);
    run_allowing(network, 60, PATH_LOSSY);
    for (int i = 0; i < 20; i++) {
        assert_true(problems_of(network, 1)->count > 0);
        run_allowing(network, 10, PATH_LOSSY);
    }
    assert_ends_with_the_fault(network, 55, PATH_LOSSY);
}

static void put_behind_nat(struct network *network)
{
    endpoint_from_text(&network->hosts[1].source, "192.168.0.9", 40000);
}

TEST(an_unreachable_advertised_address_is_named_with_the_real_source)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct network *network = form(seed, 4);
        put_behind_nat(network);
        set_links(network, (struct link_rule){.packets_lost = true, .connects_lost = true}, clear);
        run_allowing(network, 35, PATH_UNREACHABLE);
        for (int i = 0; i < 100; i++) {
            assert_int_equal(count_reporters(network), 4);
            run_allowing(network, 1, PATH_UNREACHABLE);
        }
        assert_true(
            endpoint_equal(&problems_of(network, 0)->items[0].source, &network->hosts[1].source));
        network_kill(network, &network->hosts[1]);
        run_allowing(network, 25, PATH_UNREACHABLE);
        run_allowing(network, 30, NO_FAULT);
        network_free(network);
    }
}

/* n0 receives the acks for n1's pings, and must not take them for answers to its own. */
TEST(a_member_that_advertises_the_address_of_another_is_unreachable)
{
    for (uint64_t seed = 0; seed < 4 * SEEDS; seed++) {
        struct network *network = network_new(seed);
        struct serf_config config = network_config();
        config.swim.path_checks = true;
        start(network, 0, true);
        network_kill(network, network_start(network, 1, "n1", &config));
        start(network, 2, true);
        network_move(network, &network->hosts[1], "10.0.0.1");
        put_behind_nat(network);
        host_join(network, network_start(network, 1, "n1", &config), "10.0.0.3");
        run_allowing(network, 45, PATH_UNREACHABLE);
        assert_int_equal(count_reporters(network), 3);
        network_free(network);
    }
}

TEST(a_problem_ends_when_its_member_leaves)
{
    struct network *network = form(1, 4);
    network_cut(network, &network->hosts[0], &network->hosts[1], true, true);
    network_run(network, SECONDS(30));
    assert_int_equal(count_reporters(network), 2);
    host_leave(network, &network->hosts[1]);
    network_run(network, SECONDS(10));
    run_allowing(network, 30, NO_FAULT);
    network_free(network);
}

/* --- refusal --- */

/* A member whose table holds only itself answers pings and push/pulls, but lists no other. */
static void start_refusing_server(struct network *network, uint32_t number)
{
    struct serf_config config = network_config();
    config.swim.members_max = 1;
    network_start(network, number, "server", &config);
}

TEST(a_member_that_its_only_peer_refuses_says_so_until_it_is_accepted)
{
    struct network *network = network_new(1);
    start_refusing_server(network, 0);
    start(network, 1, true);
    network_run(network, SECONDS(13));
    assert_true(problems_of(network, 1)->unlisted_since > 0);
    assert_true(problems_of(network, 1)->unlisted_by_all);
    network_kill(network, &network->hosts[0]);
    start(network, 0, true);
    network_run(network, SECONDS(60));
    run_allowing(network, 60, NO_FAULT);
    network_free(network);
}

TEST(a_refusal_by_one_of_several_peers_is_reported_until_that_peer_is_gone)
{
    struct network *network = form(1, 2);
    start_refusing_server(network, 2);
    host_join(network, &network->hosts[1], "10.0.0.3");
    network_run(network, SECONDS(300));
    for (int i = 0; i < 100; i++) {
        const struct path_problems *problems = problems_of(network, (uint32_t)i % 2);
        assert_true(problems->unlisted_since > 0 && !problems->unlisted_by_all);
        assert_true(endpoint_equal(&problems->unlisted_by, &network->hosts[2].endpoint));
        network_run(network, SECONDS(1));
    }
    network_kill(network, &network->hosts[2]);
    network_run(network, SECONDS(15));
    run_allowing(network, 60, NO_FAULT);
    network_free(network);
}

/* --- ordinary operation --- */

TEST(outages_stalls_and_restarts_are_no_path_problems_even_behind_nat)
{
    const struct link_rule down = {.packets_lost = true, .streams_lost = true};
    for (uint64_t seed = 0; seed < 2 * SEEDS; seed++) {
        struct network *network = form(seed, 2 + (uint32_t)seed / 2);
        if (seed % 2)
            put_behind_nat(network);
        for (uint32_t seconds = 1; seconds < 40; seconds += 1 + seconds / 2) {
            set_links(network, down, down);
            run_allowing(network, seconds, NO_FAULT);
            network_heal(network);
            run_allowing(network, 45, NO_FAULT);
            network->hosts[1].paused = true;
            run_allowing(network, seconds, NO_FAULT);
            network->hosts[1].paused = false;
            run_allowing(network, 5, NO_FAULT);
            network_kill(network, &network->hosts[1]);
            run_allowing(network, seconds, NO_FAULT);
            start(network, 1, true);
            run_allowing(network, 20, NO_FAULT);
        }
        network_free(network);
    }
}

TEST(a_member_that_keeps_stalling_loses_no_packets)
{
    struct network *network = form(1, 4);
    for (int i = 0; i < 100; i++) {
        network->hosts[1].paused = i % 2 == 0;
        run_allowing(network, 2, NO_FAULT);
    }
    network_free(network);
}

TEST(slight_loss_everywhere_is_no_path_problem)
{
    struct network *network = form(1, 10);
    network->packet_loss = 0.005;
    run_allowing(network, 1800, NO_FAULT);
    network_free(network);
}

/* --- cost --- */

static uint64_t count_traffic(const struct network *network)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < network->host_count; i++) {
        const struct swim_metrics *metrics = serf_swim_metrics(network->hosts[i].serf);
        count += metrics->packets_sent + metrics->streams_accepted;
    }
    return count;
}

/* Returns the datagrams and connections of ten idle minutes. */
static uint64_t idle_traffic(bool path_checks)
{
    struct network *network = form_with(1, 20, path_checks);
    network_run(network, SECONDS(60));
    uint64_t before = count_traffic(network);
    network_run(network, SECONDS(600));
    uint64_t traffic = count_traffic(network) - before;
    network_free(network);
    return traffic;
}

TEST(a_healthy_idle_cluster_sends_nothing_extra)
{
    assert_int_equal(idle_traffic(true), idle_traffic(false));
}
