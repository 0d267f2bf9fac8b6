/* Tests gap detection: a member that missed a user event notices it from the Lamport time of the
 * next one, and fetches it with an early push/pull. */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

enum { MEMBERS = 8 };

/* Returns a cluster in which periodic push/pull is effectively disabled. */
static struct network *cluster(void)
{
    struct network *network = network_new(5);
    struct serf_config config = network_config();
    config.swim.push_pull_interval = SECONDS(86400);
    config.user_coalesce_period = config.user_quiescent_period = 0;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        network_start(network, i, name, &config);
        if (i > 0)
            host_join(network, &network->hosts[i], "10.0.0.1");
    }
    assert_true(network_run_until(network, SECONDS(30), network_agrees));
    network_run(network, SECONDS(30));
    return network;
}

static void send_event(struct network *network, struct host *host, const char *name)
{
    struct buffer error;
    buffer_init(&error, 256);
    assert_true(
        serf_user_event(host->serf, network->now, span_text(name), SPAN_EMPTY, false, &error));
    host_drain(network, host);
    buffer_fini(&error);
}

static uint32_t early_push_pulls(struct host *host)
{
    return host_logged_times(host, "user events are missing, starting a push/pull early");
}

/* Sends an event while the last member receives no datagrams. */
static void send_while_last_member_is_isolated(struct network *network, const char *name)
{
    for (uint32_t i = 0; i + 1 < MEMBERS; i++)
        network_cut(network, &network->hosts[i], &network->hosts[MEMBERS - 1], true, false);
    send_event(network, &network->hosts[0], name);
    network_run(network, SECONDS(10));
    network_heal(network);
}

TEST(missed_event_is_fetched_by_push_pull)
{
    struct network *network = cluster();
    struct host *host = &network->hosts[MEMBERS - 1];
    send_while_last_member_is_isolated(network, "first");
    send_event(network, &network->hosts[0], "second");
    network_run(network, SECONDS(1) / 2);
    assert_null(strstr(buffer_text(&host->events), "user first"));
    assert_non_null(strstr(buffer_text(&host->events), "user second"));
    network_run(network, SECONDS(5));
    assert_non_null(strstr(buffer_text(&host->events), "user first"));
    assert_int_equal(early_push_pulls(host), 1);
    network_run(network, SECONDS(60));
    assert_int_equal(early_push_pulls(host), 1);
    network_free(network);
}

TEST(unfillable_gaps_trigger_a_bounded_number_of_push_pulls)
{
    struct network *network = cluster();
    struct host *host = &network->hosts[MEMBERS - 1];
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    /* One event per second; nine in ten Lamport times are never used. */
    for (uint64_t i = 1; i <= 60; i++) {
        struct user_event_message event = {.ltime = 10 * i, .name = span_text("lonely")};
        buffer_reset(&bytes);
        buffer_append_u8(&bytes, MESSAGE_USER);
        serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
        host_deliver(network, host, buffer_span(&bytes));
        network_run(network, SECONDS(1));
    }
    network_run(network, SECONDS(60));
    assert_in_range(early_push_pulls(host), 1, 8);
    uint32_t before = early_push_pulls(host);
    network_run(network, SECONDS(600));
    assert_int_equal(early_push_pulls(host), before);
    buffer_fini(&bytes);
    network_free(network);
}

/* Returns a single node, to which the test delivers events in any order. */
static struct serf_node *listener(void)
{
    struct serf_config config = serf_node_config();
    config.swim.push_pull_interval = SECONDS(86400);
    return serf_node_new(&config);
}

TEST(gap_triggers_two_push_pulls_ten_seconds_apart)
{
    /* The missing event may still arrive until then. */
    static const uint64_t gap_timeout = 800 * NANOSECONDS_PER_MS;
    struct serf_node *node = listener();
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, gap_timeout - 1);
    assert_int_equal(early_push_pulls(node->host), 0);
    serf_node_run(node, 1);
    assert_int_equal(early_push_pulls(node->host), 1);
    serf_node_run(node, SECONDS(10) - 1);
    assert_int_equal(early_push_pulls(node->host), 1);
    serf_node_run(node, 1);
    assert_int_equal(early_push_pulls(node->host), 2);
    serf_node_run(node, SECONDS(15));
    serf_node_receive_event(node, "e", "", 10); /* a second gap */
    serf_node_run(node, gap_timeout);
    assert_int_equal(early_push_pulls(node->host), 3);
    serf_node_run(node, SECONDS(600));
    assert_int_equal(early_push_pulls(node->host), 4);
    serf_node_free(node);
}

TEST(gap_soon_after_a_push_pull_is_rate_limited)
{
    struct serf_node *node = listener();
    serf_node_receive_event(node, "e", "", 3);
    serf_node_run(node, SECONDS(1));
    serf_node_receive_event(node, "e", "", 1); /* as if the push/pull had fetched them */
    serf_node_receive_event(node, "e", "", 2);
    serf_node_run(node, SECONDS(9));
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, SECONDS(1) / 2);
    assert_int_equal(early_push_pulls(node->host), 1);
    serf_node_run(node, SECONDS(1));
    assert_int_equal(early_push_pulls(node->host), 2);
    serf_node_free(node);
}

TEST(old_unfilled_gap_does_not_count_toward_a_new_one)
{
    struct serf_node *node = listener();
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, SECONDS(60));
    uint32_t before = early_push_pulls(node->host);
    for (uint64_t ltime = 8; ltime > 5; ltime--)
        serf_node_receive_event(node, "e", "", ltime);
    serf_node_run(node, SECONDS(60));
    assert_int_equal(early_push_pulls(node->host), before);
    serf_node_free(node);
}

TEST(events_skipped_by_a_join_are_not_a_gap)
{
    for (uint64_t clock = 9; clock <= 10; clock++) {
        struct serf_node *node = listener();
        struct host *silent = network_start(node->network, 1, "m2", NULL);
        network_cut(node->network, node->host, silent, true, true);
        serf_node_receive_alive(node, 3, 1);
        serf_node_receive_event(node, "e", "", 10);
        host_join(node->network, node->host, "10.0.0.2"); /* This join stays in progress. */
        serf_node_receive_state(node, &(struct remote_state){.event_clock = clock, .join = true});
        serf_node_run(node, SECONDS(60));
        assert_int_equal(early_push_pulls(node->host) > 0, clock < 10);
        serf_node_free(node);
    }
}

/* Returns the events that are reported as missed after a state from the only peer. The SWIM layer
 * considers that peer dead until it refutes. */
static uint64_t missed_after_state(bool peer_is_dead, uint64_t event_clock)
{
    struct serf_node *node = serf_node_with_peers(2);
    serf_node_receive_state(node, &(struct remote_state){.event_clock = 1});
    serf_node_run(node, SECONDS(60));
    if (peer_is_dead)
        serf_node_receive_dead(node, 2, 1, 3);
    serf_node_receive_state(node, &(struct remote_state){.event_clock = event_clock});
    serf_node_run(node, SECONDS(10));
    uint64_t missed = node->host->events_missed;
    serf_node_free(node);
    return missed;
}

TEST(loss_is_reported_even_if_a_failed_member_reveals_it)
{
    uint64_t clock = 1 + serf_node_config().event_buffer + 7;
    assert_int_equal(missed_after_state(false, clock), 7);
    assert_int_equal(missed_after_state(true, 1), 0);
    assert_int_equal(missed_after_state(true, clock), 7);
}

/* Returns the events that are reported as missed if gossip overtakes the first state. */
static uint64_t missed_after_early_event(uint64_t ltime, uint64_t event_clock)
{
    BUFFER(summary, 256);
    BUFFER(state, 512);
    msgpack_write_structure(&summary, &event_summary_structure, MSGPACK_GOSSIP,
                            &(struct event_summary){.cluster = 2});
    serf_message_write(&state, SERF_PUSH_PULL, &serf_push_pull_structure,
                       &(struct serf_push_pull){.event_ltime = event_clock,
                                                .event_summary = buffer_span(&summary)});
    struct serf_node *node = serf_node_with_peers(2);
    serf_node_receive_event(node, "early", "", ltime);
    for (int i = 0; i < 6; i++) {
        serf_node_receive_encoded_state(node, buffer_span(&state), false);
        serf_node_run(node, SECONDS(30));
    }
    uint64_t missed = node->host->events_missed;
    serf_node_free(node);
    return missed;
}

TEST(gap_that_opens_before_the_first_state_is_reported)
{
    assert_int_equal(missed_after_early_event(10, 10), 0);
    assert_int_equal(missed_after_early_event(10, 7), 3);
}
