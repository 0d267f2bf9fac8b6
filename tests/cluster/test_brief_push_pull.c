/* Tests that members that agree do not exchange their lists, and that a periodic push/pull still
 * repairs and reveals what it always has. The digests in acks collide in every test, so that they
 * cannot do that work instead. */
#include "unit_test.h"

#include "serf_message.h"
#include "serf_metrics.h"
#include "swim_metrics.h"
#include "virtual_network.h"

#include <stdio.h>

enum {
    MEMBERS = 8,
    TAG_SIZE = 4000,
    PERIOD_S = 30,
    BRIEF_SIZE_MAX = 2200, /* of a request and its reply together */
};

static struct network *network;

static void write_tags(struct buffer *meta, char letter)
{
    char value[TAG_SIZE];
    memset(value, letter, sizeof value);
    const struct tag tag = {span_text("k"), span_make(value, sizeof value)};
    assert_true(serf_encode_tags(meta, SERF_VERSION_MAX, &tag, 1));
}

static struct host *start_alone(uint32_t number)
{
    struct serf_config config = network_config();
    char name[16];
    snprintf(name, sizeof name, "n%u", number);
    BUFFER(meta, LARGE_META_SIZE_MAX);
    write_tags(&meta, 'a');
    config.swim.meta = buffer_span(&meta);
    config.swim.compress = false;
    config.swim.path_checks = config.reports_restarts = config.swim.digests_collide = true;
    config.time_of_day = 1700000000;
    return network_start(network, number, name, &config);
}

static void start(uint32_t number)
{
    host_join(network, start_alone(number), number == 1 ? "10.0.0.3" : "10.0.0.2");
    network_run(network, SECONDS(1));
}

static void form_cluster(uint32_t size)
{
    network = network_new(1);
    start_alone(0);
    for (uint32_t i = 1; i < size; i++)
        host_join(network, start_alone(i), "10.0.0.1");
    assert_true(network_run_until(network, SECONDS(10), network_agrees));
    network_run(network, SECONDS(5 * PERIOD_S));
}

static uint64_t stream_bytes_during(uint64_t duration)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < network->host_count; i++)
        sum -= network->hosts[i].stream_bytes_sent;
    network_run(network, duration);
    for (uint32_t i = 0; i < network->host_count; i++)
        sum += network->hosts[i].stream_bytes_sent;
    return sum;
}

static void assert_no_lists_are_exchanged(uint32_t running)
{
    assert_in_range(stream_bytes_during(SECONDS(4 * PERIOD_S)) / 4 / running, 1, BRIEF_SIZE_MAX);
}

/* Runs the action while n1 gets no datagrams, which is too short for it to be suspected. */
static void hide_from_n1(void (*action)(void))
{
    for (uint32_t i = 0; i < network->host_count; i++)
        network->links[i][1].packets_lost = true;
    action();
    network_run(network, SECONDS(3));
    network_heal(network);
}

static void change_tags_of_n2(void)
{
    BUFFER(meta, LARGE_META_SIZE_MAX);
    write_tags(&meta, 'b');
    serf_set_meta(network->hosts[2].serf, network->now, buffer_span(&meta));
    host_drain(network, &network->hosts[2]);
}

static bool n1_sees_the_change(struct network *cluster)
{
    struct member_view member;
    assert_true(serf_find_member(cluster->hosts[1].serf, span_text("n2"), &member));
    return tag_find(member.meta, span_text("k")).data[0] == 'b';
}

TEST(cost_of_a_periodic_push_pull_does_not_grow_with_the_members)
{
    for (uint32_t size = 4; size <= 32; size += 28) {
        form_cluster(size);
        assert_no_lists_are_exchanged(size);
        network_free(network);
    }
}

TEST(lists_agree_again_after_leaves_crashes_restarts_and_joins)
{
    form_cluster(MEMBERS);
    host_leave(network, &network->hosts[7]);
    host_leave(network, &network->hosts[6]);
    network_kill(network, &network->hosts[5]);
    network_run(network, SECONDS(100));
    for (uint32_t restarted = 0; restarted < 2; restarted++) {
        network_kill(network, &network->hosts[restarted]);
        start(restarted);
    }
    network_kill(network, &network->hosts[6]);
    network_kill(network, &network->hosts[7]);
    start(6);
    start(8); /* which never lists n7 */
    network_run(network, SECONDS(3 * PERIOD_S));
    assert_no_lists_are_exchanged(7);
    network_free(network);
}

/* Each push/pull raises the time of a member that has left, so the peers' times drift apart. */
TEST(lists_agree_again_after_a_member_returns_from_a_long_absence)
{
    enum { SIZE = 32 };
    form_cluster(SIZE);
    for (uint32_t away = 10; away < 22; away++) {
        host_leave(network, &network->hosts[away]);
        network_run(network, SECONDS(10 * PERIOD_S));
        network_kill(network, &network->hosts[away]);
        start(away);
    }
    network_run(network, SECONDS(5 * PERIOD_S));
    assert_no_lists_are_exchanged(SIZE);
    network_free(network);
}

TEST(missed_change_heals_within_one_period)
{
    form_cluster(MEMBERS);
    hide_from_n1(change_tags_of_n2);
    assert_false(n1_sees_the_change(network));
    assert_true(network_run_until(network, SECONDS(PERIOD_S), n1_sees_the_change));
    network_free(network);
}

static void force_n7_to_leave(void)
{
    host_force_leave(network, &network->hosts[2], "n7", false);
}

TEST(missed_force_leave_heals_within_one_period)
{
    form_cluster(MEMBERS);
    network_kill(network, &network->hosts[7]);
    network_run(network, SECONDS(5 * PERIOD_S));
    hide_from_n1(force_n7_to_leave);
    assert_int_equal(host_sees(&network->hosts[1], "n7"), STATUS_FAILED);
    network_run(network, SECONDS(PERIOD_S));
    assert_int_equal(host_sees(&network->hosts[1], "n7"), STATUS_LEFT);
    network_free(network);
}

static void send_event(void)
{
    host_hears_event(network, &network->hosts[2], 1, "deploy", span_text("v2"));
}

TEST(missed_event_arrives_within_one_period)
{
    form_cluster(MEMBERS);
    hide_from_n1(send_event);
    assert_null(strstr(buffer_text(&network->hosts[1].events), "deploy"));
    network_run(network, SECONDS(PERIOD_S));
    assert_non_null(strstr(buffer_text(&network->hosts[1].events), "deploy"));
    network_free(network);
}

TEST(each_period_samples_the_clock_of_a_peer)
{
    form_cluster(MEMBERS);
    uint64_t began = network->now;
    network_run(network, SECONDS(PERIOD_S));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        const struct peer_clock *clocks = serf_metrics(network->hosts[i].serf)->peer_clocks;
        bool has_sample = false;
        for (int k = 0; k < PEER_CLOCKS; k++)
            has_sample |= clocks[k].at > began && clocks[k].verified;
        assert_true(has_sample);
    }
    network_free(network);
}

static void assert_n1_finds(struct link_rule rule, enum path_fault fault)
{
    form_cluster(MEMBERS);
    for (uint32_t i = 0; i < MEMBERS; i++)
        network->links[1][i] = rule;
    network_run(network, SECONDS(PERIOD_S + 30));
    const struct path_problems *problems = &serf_swim_metrics(network->hosts[1].serf)->paths;
    assert_true(problems->count > 0);
    assert_int_equal(problems->items[0].fault, fault);
    network_free(network);
}

TEST(blocked_tcp_is_found_in_an_idle_cluster)
{
    assert_n1_finds((struct link_rule){.connects_lost = true}, PATH_NO_TCP);
}

TEST(black_hole_for_full_segments_is_found_in_an_idle_cluster)
{
    assert_n1_finds((struct link_rule){.write_size_max = 1440}, PATH_NO_LARGE_TCP);
}
