/* Tests gossip (memberlist specification, section 7): the retransmit limit, the fanout, the choice
 * of targets, piggybacking and checksums. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

/* --- gossip --- */

TEST(retransmit_limit_grows_with_the_cluster)
{
    static const struct {
        uint32_t last, times;
    } rows[] = {{8, 4}, {9, 4}, {10, 8}, {98, 8}, {99, 8}, {100, 12}};
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swim_node *node = swim_node_with_peers(rows[i].last, &config);
        swim_node_receive_dead(node, 2, 1, 3);
        swim_node_run(node, S(10));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 2), rows[i].times);
        swim_node_free(node);
    }
}

TEST(gossip_goes_to_three_members_per_interval)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_with_peers(10, &config);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_run(node, S(10));
    assert_int_equal(node->sent_count, 8);
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(node->sent[i].at - node->sent[0].at, i / 3 * MS(200));
        for (uint32_t k = i / 3 * 3; k < i; k++)
            assert_int_not_equal(node->sent[i].to, node->sent[k].to);
    }
    swim_node_free(node);
}

TEST(gossip_nodes_sets_the_fanout)
{
    static const uint32_t rows[][2] = {{0, 0}, {1, 1}, {5, 5}, {30, 16}}; /* configured, actual */
    for (size_t i = 0; i < 4; i++) {
        struct swim_config config;
        swim_config_lan(&config);
        config.probe_interval = config.push_pull_interval = 0;
        config.gossip_nodes = rows[i][0];
        config.retransmit_mult = 20;
        struct swim_node *node = swim_node_new(1, &config);
        for (uint32_t member = 2; member <= 40; member++)
            swim_node_receive_alive(node, member, 1);
        swim_node_run(node, MS(200));
        swim_node_clear(node);
        swim_node_run(node, MS(200));
        uint32_t gossiped = node->sent_count ? node->datagrams - node->sent[0].datagram + 1 : 0;
        assert_int_equal(gossiped, rows[i][1]);
        swim_node_free(node);
    }
}

/* Generates 100 updates, and returns how many messages of this type were sent to `member`. */
static uint32_t count_gossip_to(struct swim_node *node, uint32_t member, enum message_type type)
{
    uint32_t count = 0;
    swim_node_clear(node);
    for (uint32_t i = 0; i < 100; i++) {
        swim_node_receive_alive(node, 4, swim_node_record(node, 4)->incarnation + 1);
        swim_node_run(node, MS(10));
    }
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].type == type && node->sent[i].to == member;
    return count;
}

TEST(dead_members_get_their_dead_message_for_30_seconds_and_left_members_nothing)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_with_peers(5, &config);
    swim_node_receive_dead(node, 2, 1, 4);
    swim_node_receive_dead(node, 3, 1, 3);
    swim_node_receive_suspect(node, 5, 1, 4);
    assert_int_equal(count_gossip_to(node, 3, MESSAGE_ALIVE), 0);
    assert_true(count_gossip_to(node, 5, MESSAGE_ALIVE) > 0);
    swim_node_run(node, S(25));
    assert_true(count_gossip_to(node, 2, MESSAGE_DEAD) > 0);
    assert_int_equal(count_gossip_to(node, 2, MESSAGE_ALIVE), 0);
    swim_node_run(node, S(4));
    assert_int_equal(count_gossip_to(node, 2, MESSAGE_DEAD), 0);
    swim_node_free(node);
}

/* A restarted member begins at incarnation 1, whatever it had before. */
TEST(member_can_return_with_any_incarnation_30_seconds_after_it_departed)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_with_peers(5, &config);
    swim_node_receive_dead(node, 2, 7, 2);
    swim_node_receive_dead(node, 3, 7, 4);
    swim_node_run(node, S(29));
    for (uint32_t member = 2; member <= 3; member++) {
        swim_node_receive_alive(node, member, 1);
        assert_int_not_equal(swim_node_state_of(node, member), NODE_ALIVE);
    }
    swim_node_run(node, S(2));
    for (uint32_t member = 2; member <= 3; member++) {
        swim_node_receive_alive(node, member, 1);
        assert_int_equal(swim_node_state_of(node, member), NODE_ALIVE);
    }
    swim_node_free(node);
}

TEST(new_broadcast_invalidates_the_queued_one_about_the_same_member)
{
    struct swim_node *node = swim_node_with_peers(10, NULL);
    node->auto_ack = true;
    swim_node_receive_suspect(node, 2, 1, 3);
    swim_node_receive_alive(node, 2, 2);
    swim_node_receive_suspect(node, 4, 1, 3);
    swim_node_receive_dead(node, 4, 1, 5);
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_SUSPECT, 0), 0);
    assert_true(swim_node_count_sent(node, MESSAGE_ALIVE, 2) > 0);
    assert_string_equal(swim_node_last_sent(node, MESSAGE_DEAD, 4)->from, "m5");
    swim_node_free(node);
}

/* --- older protocol versions --- */

TEST(gossip_has_a_checksum_only_for_peers_that_support_it)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_with_peers(10, &config);
    for (uint32_t member = 2; member <= 10; member += 2)
        swim_node_receive_alive_with(node, member, 2, 4, "");
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_true(node->sent_count >= 20);
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_equal(node->sent[i].checked, node->sent[i].to % 2);
    swim_node_free(node);
}

TEST(checksum_mismatch_is_logged_as_a_warning)
{
    static const uint8_t damaged[] = {MESSAGE_HAS_CRC, 0, 0, 0, 0, MESSAGE_PING};
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.2", 7946);
    for (enum log_level level = LOG_LEVEL_INFO; level <= LOG_LEVEL_ERR; level++) {
        struct swim_node *node = swim_node_with_peers(3, NULL);
        node->core.log_level = level;
        buffer_reset(&node->log);
        swim_packet(node->swim, &from, span_make(damaged, sizeof damaged));
        swim_node_drain(node);
        assert_int_equal(node->log.size > 0, level <= LOG_LEVEL_WARN);
        swim_node_free(node);
    }
}

/* --- reaping --- */

/* Pings have no checksum, so that every protocol version can read them. */
TEST(broadcasts_are_piggybacked_on_pings)
{
    struct swim_node *node = swim_node_with_peers(5, NULL);
    node->swim->config.gossip_interval = 0;
    swim_node_receive_alive(node, 2, 2);
    const struct sent_message *ping = swim_node_next_sent(node, MESSAGE_PING);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 2)->datagram, ping->datagram);
    assert_false(ping->checked);
    const struct sent_message *request = swim_node_next_sent(node, MESSAGE_INDIRECT_PING);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 2)->datagram, request->datagram);
    assert_false(request->checked);
    swim_node_free(node);
}
