/* Tests the limits of the Serf layer's broadcast queues (Serf specification, section 10), and the
 * default settings of the core. */
#include "unit_test.h"

#include "serf_node.h"

#include <stdio.h>

/* Returns a node that has one peer but does not gossip, with `count` messages stuck in each queue. */
static struct serf_node *with_messages(const struct serf_config *config, uint32_t count)
{
    static const uint8_t address[4] = {10, 0, 0, 9};
    struct serf_config silent = config ? *config : serf_node_config();
    silent.swim.gossip_interval = 0;
    struct serf_node *node = serf_node_new(&silent);
    serf_node_receive_alive(node, 2, 1);
    for (uint32_t i = 1; i <= count; i++) {
        char name[16];
        snprintf(name, sizeof name, "s%u", i);
        struct query_message query = {.ltime = i,
                                      .id = i,
                                      .address = span_make(address, 4),
                                      .port = 7946,
                                      .name = span_text("q")};
        serf_node_receive_join(node, name, i);
        serf_node_receive_event(node, name, "", i);
        serf_node_receive(node, SERF_QUERY, &query_structure, &query);
    }
    return node;
}

static void assert_queued(const struct serf_node *node, uint32_t count)
{
    struct serf_stats stats;
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.intent_queue, count);
    assert_int_equal(stats.event_queue, count);
    assert_int_equal(stats.query_queue, count);
}

TEST(deep_queue_is_logged_every_30_seconds)
{
    struct serf_config config = serf_node_config();
    config.queue_depth_warning = 5;
    for (uint32_t count = 4; count <= 5; count++) {
        struct serf_node *node = with_messages(&config, count);
        serf_node_run(node, SECONDS(29));
        assert_false(host_logged(node->host, "queue depth"));
        serf_node_run(node, SECONDS(2));
        assert_int_equal(host_logged(node->host, "serf: Intent queue depth: 5"), count == 5);
        assert_int_equal(host_logged(node->host, "serf: Event queue depth: 5"), count == 5);
        assert_int_equal(host_logged(node->host, "serf: Query queue depth: 5"), count == 5);
        assert_queued(node, count);
        serf_node_free(node);
    }
}

TEST(queues_are_pruned_to_the_limit_every_30_seconds)
{
    struct serf_config config = serf_node_config();
    config.max_queue_depth = 3;
    struct serf_node *node = with_messages(&config, 5);
    assert_queued(node, 5);
    serf_node_run(node, SECONDS(31));
    assert_queued(node, 3);
    serf_node_free(node);
}

/* See the Serf specification, 10.2. Encryption is off here. */
TEST(gossip_accepts_messages_of_up_to_1366_bytes)
{
    static const uint8_t text[1400];
    for (size_t size = 1366; size <= 1367; size++) {
        struct serf_node *node = with_messages(NULL, 0);
        struct user_event_message event = {.ltime = 1, .name = span_text("deploy")};
        struct buffer bytes;
        buffer_init(&bytes, 2000);
        event.payload = span_make(text, 1300);
        serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
        event.payload.size += size - bytes.size;
        buffer_reset(&bytes);
        serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
        assert_int_equal(bytes.size, size);
        serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
        assert_int_equal(node->serf->queues.events.count, size == 1366);
        buffer_fini(&bytes);
        serf_node_free(node);
    }
}

TEST(queue_depths_are_sampled_every_30_seconds)
{
    struct serf_node *node = with_messages(NULL, 4);
    const struct serf_metrics *metrics = serf_metrics(node->serf);
    const struct measurements *const queues[] = {&metrics->intent_queue, &metrics->event_queue,
                                                 &metrics->query_queue};
    serf_node_run(node, SECONDS(61));
    for (int i = 0; i < 3; i++) {
        assert_int_equal(queues[i]->count, 2);
        assert_int_equal(queues[i]->sum, 8);
    }
    serf_node_free(node);
}

TEST(events_stay_queued_until_the_last_peer_is_gone)
{
    struct serf_node *node = with_messages(NULL, 4);
    serf_node_receive_alive(node, 3, 1);
    serf_node_receive_dead(node, 2, 1, 2);
    assert_queued(node, 4);
    serf_node_receive_dead(node, 3, 1, 3);
    assert_int_equal(node->serf->queues.events.count, 0);
    serf_node_free(node);
}

TEST(an_event_that_reached_a_lone_member_is_not_gossiped_to_its_next_peer)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_receive_event(node, "old", "", 1);
    serf_node_run(node, SECONDS(10));
    serf_node_receive_alive(node, 2, 1);
    serf_node_receive_event(node, "new", "", 2);
    serf_node_run(node, SECONDS(2));
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "old"), 0);
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "new") > 0);
    serf_node_free(node);
}

TEST(min_queue_depth_makes_the_limit_grow_with_the_cluster)
{
    struct serf_config config = serf_node_config();
    config.min_queue_depth = 6;
    for (uint32_t members = 1; members <= 5; members++) {
        struct serf_node *node = serf_node_new(&config);
        serf_node_add_peers(node, members);
        assert_int_equal(queue_depth_limit(node->serf), members <= 3 ? 6 : 2 * members);
        serf_node_free(node);
    }
}

/* --- defaults --- */

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

TEST(profile_defaults_match_memberlist)
{
    static const struct {
        void (*profile)(struct swim_config *config);
        uint64_t tcp_timeout, push_pull_interval, probe_timeout, probe_interval, gossip_interval,
            gossip_to_the_dead_time; /* ms */
        uint32_t suspicion_s, suspicion_confirmations;
        uint32_t indirect_checks, retransmit_mult, gossip_nodes;
    } rows[] = {
        {swim_config_lan, 10000, 30000, 500, 1000, 200, 30000, 4, 2, 3, 4, 3},
        {swim_config_wan, 30000, 60000, 3000, 5000, 500, 60000, 30, 4, 3, 4, 4},
        {swim_config_local, 1000, 15000, 200, 1000, 100, 15000, 3, 1, 1, 2, 3},
    };
    for (int i = 0; i < 3; i++) {
        struct swim_config config;
        rows[i].profile(&config);
        assert_true(config.tcp_timeout == MS(rows[i].tcp_timeout));
        assert_true(config.push_pull_interval == MS(rows[i].push_pull_interval));
        assert_true(config.probe_timeout == MS(rows[i].probe_timeout));
        assert_true(config.probe_interval == MS(rows[i].probe_interval));
        assert_true(config.gossip_interval == MS(rows[i].gossip_interval));
        assert_true(config.gossip_to_the_dead_time == MS(rows[i].gossip_to_the_dead_time));
        assert_int_equal(config.indirect_checks, rows[i].indirect_checks);
        assert_int_equal(config.retransmit_mult, rows[i].retransmit_mult);
        assert_true(config.suspicion_time == MS(1000) * rows[i].suspicion_s);
        assert_int_equal(config.suspicion_confirmations, rows[i].suspicion_confirmations);
        assert_int_equal(config.gossip_nodes, rows[i].gossip_nodes);
        assert_int_equal(config.suspicion_max_timeout_mult, 6);
        assert_int_equal(config.awareness_max_multiplier, 8);
        assert_int_equal(config.udp_buffer_size, 1400);
        assert_int_equal(config.bind_port, 7946);
        assert_true(config.tcp_pings && config.verify_incoming && config.verify_outgoing &&
                    config.compress);
    }
}

TEST(serf_layer_defaults_match_serf)
{
    struct serf_config config;
    serf_config_init(&config, swim_config_lan);
    assert_true(config.broadcast_timeout == SECONDS(5));
    assert_true(config.leave_timeout == SECONDS(15));
    /* Differs from Serf, which waits 1 s. */
    assert_true(config.leave_propagate_delay == SECONDS(1) / 5);
    assert_true(config.coalesce_period == SECONDS(3));
    assert_true(config.quiescent_period == SECONDS(1));
    assert_true(config.user_coalesce_period == SECONDS(3));
    assert_true(config.user_quiescent_period == SECONDS(1));
    assert_true(config.reap_interval == SECONDS(15));
    assert_true(config.recent_intent_timeout == SECONDS(300));
    assert_true(config.reconnect_interval == SECONDS(30));
    assert_true(config.reconnect_timeout == SECONDS(86400));
    assert_true(config.tombstone_timeout == SECONDS(86400));
    assert_true(config.queue_check_interval == SECONDS(30));
    assert_int_equal(config.queue_depth_warning, 128);
    assert_int_equal(config.max_queue_depth, 4096);
    assert_int_equal(config.min_queue_depth, 0);
    assert_int_equal(config.user_event_size_limit, 512);
    assert_int_equal(config.query_size_limit, 1024);
    assert_int_equal(config.query_response_size_limit, 1024);
    assert_int_equal(config.protocol_version, 5);
    assert_true(config.coordinates && config.resolve_name_conflicts && config.overlay);
}

TEST(stats_count_queued_events_and_queries_separately)
{
    struct serf_node *node = serf_node_new(NULL);
    struct serf_query_parameters parameters = {.name = span_text("q")};
    struct serf_stats stats;
    struct buffer error;
    buffer_init(&error, 256);
    node->peers_in_overlay = true;
    serf_node_add_peers(node, 10);
    for (int i = 0; i < 3; i++)
        assert_true(serf_query(node->serf, node->network->now, &parameters, &error) > 0);
    assert_true(
        serf_user_event(node->serf, node->network->now, span_text("e"), SPAN_EMPTY, false, &error));
    serf_stats(node->serf, &stats);
    assert_int_equal(stats.event_queue, 1);
    assert_int_equal(stats.query_queue, 3);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(leave_intents_and_events_are_urgent_until_they_are_sent_but_join_intents_are_not)
{
    struct serf_node *node = serf_node_new(NULL);
    serf_node_receive_alive(node, 2, 1);
    serf_node_receive_join(node, "joiner", 1);
    assert_int_not_equal(node->serf->queues.intents.count, 0);
    assert_false(queues_have_urgent_broadcasts(node->serf));
    serf_node_receive_leave(node, "leaver", 2, false);
    assert_true(queues_have_urgent_broadcasts(node->serf));
    serf_node_run(node, SECONDS(2));
    assert_false(queues_have_urgent_broadcasts(node->serf));
    serf_node_receive_event(node, "deploy", "", 1);
    assert_true(queues_have_urgent_broadcasts(node->serf));
    serf_node_free(node);
}
