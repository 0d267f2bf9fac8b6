/* Tests queries for a few named members: they bypass the overlay, still arrive when the direct path
 * is broken, and do no harm to the queries of other members. */
#include "unit_test.h"

#include "direct_query.h"
#include "queries.h"
#include "serf_metrics.h"
#include "virtual_network.h"

#include <stdio.h>

static const uint64_t round_trip = SECONDS(1) / 100;

static struct serf_config settings(void)
{
    struct serf_config config = network_config();
    config.swim.compress = false;
    config.record = true;
    return config;
}

/* Members from index `first_serf_agent` on have the overlay disabled, like Serf agents. */
static struct network *cluster_with(uint32_t size, uint32_t first_serf_agent)
{
    struct network *network = network_new(size);
    struct serf_config config = settings();
    for (uint32_t i = 0; i < size; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        config.overlay = i < first_serf_agent;
        network_start(network, i, name, &config)->answer = "pong";
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(60), network_agrees));
    network_run(network, SECONDS(5));
    return network;
}

static struct network *cluster(uint32_t size)
{
    return cluster_with(size, size);
}

/* Sends a query without acks from host `from`. `names` is separated by spaces; if it is empty, all
 * members are asked. */
static uint32_t ask(struct network *network, uint32_t from, const char *names)
{
    struct span nodes[DIRECT_TARGETS_MAX + 1];
    struct serf_query_parameters parameters = {.name = span_text("uptime"), .nodes = nodes};
    for (const char *name = names; *name; name += strspn(name, " ")) {
        nodes[parameters.node_count++] = span_make(name, strcspn(name, " "));
        name += strcspn(name, " ");
    }
    uint32_t query =
        serf_query(network->hosts[from].serf, network->now, &parameters, IGNORED_ERROR);
    assert_true(query > 0);
    host_drain(network, &network->hosts[from]);
    return query;
}

static uint32_t occurrences(struct buffer *in, const char *text)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(in); (at = strstr(at, text)); at++)
        count++;
    return count;
}

static uint32_t runs(struct network *network, uint32_t host)
{
    return occurrences(&network->hosts[host].events, "query uptime");
}

static uint32_t answers(struct network *network, uint32_t host)
{
    return occurrences(&network->hosts[host].answers, " pong\n");
}

static void count_query(void *context, const struct host *from, const struct effect *effect)
{
    (void)from;
    *(uint32_t *)context +=
        memmem(effect->packet.datagram.data, effect->packet.datagram.size, "uptime", 6) != NULL;
}

/* Asks from n1, waits until the query has ended, and returns how many datagrams carried it. */
static uint32_t datagrams_for(struct network *network, const char *names)
{
    uint32_t count = 0;
    network->look = count_query;
    network->look_context = &count;
    ask(network, 0, names);
    network_run(network, SECONDS(10));
    network->look = NULL;
    return count;
}

TEST(query_costs_one_datagram_per_named_member_in_a_cluster_of_any_size)
{
    for (uint32_t size = 4; size <= 40; size += 36) {
        struct network *network = cluster(size);
        assert_int_equal(datagrams_for(network, "n3 n1 n4 n3"), 2);
        for (uint32_t i = 0; i < size; i++)
            assert_int_equal(runs(network, i), i == 0 || i == 2 || i == 3);
        assert_int_equal(answers(network, 0), 3);
        assert_int_equal(datagrams_for(network, "n1"), 0);
        /* The acks that confirm the copies were not asked for. */
        assert_int_equal(occurrences(&network->hosts[0].answers, "ack "), 0);
        assert_false(host_logged(&network->hosts[0], "Failed to deliver"));
        network_free(network);
    }
}

TEST(member_without_a_handler_causes_no_broadcast)
{
    struct network *network = cluster(4);
    network->hosts[1].answer = NULL;
    assert_int_equal(datagrams_for(network, "n2"), 1);
    network_free(network);
}

TEST(query_for_many_members_an_unknown_one_or_a_serf_agent_is_broadcast)
{
    static const char *const rows[] = {
        "n2 n3 n4 n5 n6 n7 n8 n9 n10 n11 n12 n13 n14 n15 n16 n17 n18", "n2 newcomer", "n2 n20"};
    struct network *network = cluster_with(20, 19);
    for (uint32_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ask(network, 0, rows[i]);
        network_run(network, SECONDS(1) / 10);
        assert_int_equal(serf_metrics(network->hosts[18].serf)->queries, i + 1);
        assert_int_equal(runs(network, 1), i + 1);
    }
    network_free(network);
}

/* The only indirect path leads through n2, which already has a copy of its own. */
TEST(query_takes_an_indirect_path_when_the_direct_one_is_broken)
{
    struct network *network = cluster(3);
    network->links[0][2].packets_lost = true;
    ask(network, 0, "n2 n3");
    network_run(network, settings().swim.gossip_interval + 2 * round_trip);
    assert_int_equal(answers(network, 0), 2);
    network_run(network, SECONDS(10));
    assert_int_equal(runs(network, 1), 1);
    assert_int_equal(runs(network, 2), 1);
    assert_int_equal(serf_metrics(network->hosts[0].serf)->queries, 1);
    network_free(network);
}

TEST(lost_reply_is_sent_again_without_running_the_handler_twice)
{
    struct network *network = cluster(5);
    network->links[1][0].packets_lost = true;
    ask(network, 0, "n2");
    network_run(network, round_trip);
    network_heal(network);
    assert_int_equal(answers(network, 0), 0);
    network_run(network, SECONDS(1));
    assert_int_equal(answers(network, 0), 1);
    assert_int_equal(runs(network, 1), 1);
    network_free(network);
}

TEST(canceled_query_still_arrives_and_reports_nothing)
{
    struct network *network = cluster(5);
    network->links[0][1].packets_lost = true;
    serf_query_cancel(network->hosts[0].serf, ask(network, 0, "n2 n3"));
    network_run(network, SECONDS(10));
    assert_int_equal(runs(network, 1), 1);
    assert_string_equal(buffer_text(&network->hosts[0].answers), "");
    assert_false(host_logged(&network->hosts[0], "non-running query"));
    network_free(network);
}

/* These are more than a member keeps open, and more than the Lamport times that it accepts. */
TEST(fast_series_is_answered_and_keeps_no_other_member_from_asking)
{
    enum { QUERIES = OPEN_QUERIES_MAX + 200 };
    struct network *network = cluster(5);
    uint32_t datagrams = 0;
    network->look = count_query;
    network->look_context = &datagrams;
    uint32_t open[8] = {}; /* a client that has a few queries in flight */
    for (uint32_t i = 0; i < QUERIES; i++) {
        serf_query_cancel(network->hosts[0].serf, open[i % 8]);
        open[i % 8] = ask(network, 0, "n2");
        network_run(network, SECONDS(1) / 1000);
    }
    ask(network, 2, "");
    network_run(network, 2 * round_trip);
    assert_int_equal(answers(network, 0), QUERIES);
    assert_int_equal(answers(network, 2), 5);
    assert_in_range(datagrams, QUERIES, QUERIES + QUERIES / 5);
    network_free(network);
}

TEST(restarted_target_and_sender_answer_a_member_that_saw_no_direct_query)
{
    struct network *network = cluster(5);
    struct serf_config config = settings();
    for (int i = 0; i < 20; i++)
        ask(network, 0, "n2");
    network_run(network, round_trip);
    for (uint32_t i = 0; i < 2; i++) {
        network_kill(network, &network->hosts[i]);
        network_start(network, i, i ? "n2" : "n1", &config)->answer = "pong";
    }
    ask(network, 4, "n1 n2");
    network_run(network, SECONDS(2));
    assert_int_equal(answers(network, 4), 2);
    network_free(network);
}

/* An earlier release writes the time of a direct query to its snapshot. */
TEST(restarted_target_that_has_recorded_direct_queries_answers_other_members)
{
    for (uint64_t downtime = 0; downtime <= 20; downtime += 20) {
        struct network *network = cluster(12);
        struct serf_config config = settings();
        config.swim.push_pull_interval = 0;
        config.reports_restarts = true;
        for (int i = 0; i < 50; i++)
            ask(network, 0, "n2");
        network_run(network, round_trip);
        network_kill(network, &network->hosts[1]);
        buffer_append_text(&network->hosts[1].snapshot, "query-clock: 50\n");
        network_run(network, SECONDS(downtime));
        network_start(network, 1, "n2", &config)->answer = "pong";
        network_run(network, SECONDS(2));
        for (uint32_t i = 2; i < 12; i++) {
            ask(network, i, "n2");
            network_run(network, round_trip);
            assert_int_equal(answers(network, i), 1);
        }
        network_free(network);
    }
}
