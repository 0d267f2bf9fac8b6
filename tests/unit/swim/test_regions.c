/* Tests how probes reveal which members are near, and whether the cluster spans regions. */
#include "unit_test.h"

#include "swim_node.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

/* Acks the next `count` probes, each after `round_trip`. */
static void answer_probes(struct swim_node *node, int count, uint64_t round_trip)
{
    for (int i = 0; i < count; i++) {
        swim_node_clear(node);
        struct sent_message ping = *swim_node_next_sent(node, MESSAGE_PING);
        swim_node_run(node, ping.at + round_trip - node->core.now);
        swim_node_receive_ack(node, ping.to, ping.sequence);
    }
}

static bool is_near(const struct swim_node *node, uint32_t member)
{
    return swim_node_record(node, member)->near > 0;
}

TEST(member_is_near_while_one_of_its_last_three_round_trips_is_at_most_10_ms)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    answer_probes(node, 2, MS(11));
    assert_true(is_near(node, 2));
    answer_probes(node, 1, MS(11));
    assert_false(is_near(node, 2));
    answer_probes(node, 1, MS(10));
    assert_true(is_near(node, 2));
    swim_node_free(node);
}

TEST(cluster_spans_regions_while_four_of_the_last_32_probes_were_distant)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    answer_probes(node, 2, MS(50)); /* still near */
    uint64_t revision = node->core.table.revision;
    answer_probes(node, 3, MS(50));
    assert_false(swim_spans_regions(node->swim));
    assert_int_equal(node->core.table.revision, revision);
    answer_probes(node, 1, MS(50));
    assert_true(swim_spans_regions(node->swim));
    assert_int_equal(node->core.table.revision, revision + 1);
    answer_probes(node, 28, MS(1));
    assert_true(swim_spans_regions(node->swim));
    assert_int_equal(node->core.table.revision, revision + 2); /* m2 is near again */
    answer_probes(node, 1, MS(1));
    assert_false(swim_spans_regions(node->swim));
    swim_node_free(node);
}

TEST(occasional_slow_acks_do_not_make_a_second_region)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    for (int i = 0; i < 20; i++) {
        answer_probes(node, 2, MS(300));
        assert_false(swim_spans_regions(node->swim));
        answer_probes(node, 1, MS(1));
    }
    swim_node_free(node);
}

TEST(member_that_returns_stays_near_only_at_the_same_address)
{
    struct swim_node *node = swim_node_with_peers(2, NULL);
    swim_node_receive_dead(node, 2, 1, 2);
    swim_node_receive_alive(node, 2, 2);
    assert_true(is_near(node, 2));
    swim_node_receive_dead(node, 2, 2, 2);
    struct alive_message alive =
        identity_alive(identity_of(swim_node_record(node, 2)->identity), 3);
    alive.port++;
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_false(is_near(node, 2));
    swim_node_free(node);
}
