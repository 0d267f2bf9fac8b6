/* Tests how confirmations from other members shorten a suspicion (Lifeguard; memberlist
 * specification, 7.6). */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Returns the nanoseconds from the first suspect message until the member is declared dead. */
static uint64_t suspicion_duration(uint32_t last, uint32_t reporters, bool same)
{
    struct swim_config config;
    swim_config_lan(&config);
    /* The node must not confirm the suspicion with a probe of its own. */
    config.probe_interval = 0;
    struct swim_node *node = swim_node_with_peers(last, &config);
    node->swim->config.probe_interval = S(1);
    uint64_t began = node->core.now;
    for (uint32_t i = 0; i < reporters; i++)
        swim_node_receive_suspect(node, 2, 1, same ? 3 : 3 + i);
    while (swim_node_state_of(node, 2) == NODE_SUSPECT)
        swim_node_run(node, MS(1));
    assert_int_equal(swim_node_state_of(node, 2), NODE_DEAD);
    const struct sent_message *dead = swim_node_last_sent(node, MESSAGE_DEAD, 2);
    assert_string_equal(dead->from, "m1");
    assert_int_equal(dead->incarnation, 1);
    uint64_t took = node->core.now - began;
    swim_node_free(node);
    return took;
}

TEST(suspicion_timeout_shrinks_with_confirmations)
{
    assert_int_equal(suspicion_duration(10, 1, false), S(24));
    assert_int_equal(suspicion_duration(10, 2, false), MS(11381));
    assert_int_equal(suspicion_duration(10, 3, false), S(4));
    assert_int_equal(suspicion_duration(10, 6, false), S(4));
    /* Repeats from one reporter do not count. */
    assert_int_equal(suspicion_duration(10, 6, true), S(24));
}

TEST(suspicion_timeout_is_independent_of_cluster_size)
{
    assert_int_equal(suspicion_duration(100, 3, false), S(4));
    assert_int_equal(suspicion_duration(100, 1, false), S(24));
    assert_int_equal(suspicion_duration(3, 1, false), S(4)); /* too few members to confirm */
}

TEST(suspect_message_is_rebroadcast_once_per_counted_confirmation)
{
    struct swim_node *node = swim_node_with_peers(10, NULL);
    static const char *const reporters[] = {"m3", "m4", "m5", "m5", "m5"};
    node->auto_ack = true;
    for (uint32_t i = 0; i < 5; i++) {
        /* The fourth and fifth reporters do not count. */
        swim_node_receive_suspect(node, 2, 1, 3 + i);
        swim_node_receive_suspect(node, 2, 1, 3);
        swim_node_clear(node);
        swim_node_run(node, MS(400));
        if (i < 3)
            assert_string_equal(swim_node_last_sent(node, MESSAGE_SUSPECT, 2)->from, reporters[i]);
        /* Skipping the node's direct messages to the suspect. */
        for (uint32_t k = 0; k < node->sent_count; k++)
            if (node->sent[k].type == MESSAGE_SUSPECT && node->sent[k].to != 2)
                assert_string_equal(node->sent[k].from, reporters[i]);
    }
    swim_node_free(node);
}
