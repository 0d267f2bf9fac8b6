/* Tests how a member refutes false statements about itself (memberlist specification, 7.7). */
#include "unit_test.h"

#include "swim_node.h"
#include "validate.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

TEST(suspect_or_dead_message_about_self_is_refuted_with_a_higher_incarnation)
{
    static void (*const receive[])(struct swim_node *, uint32_t, uint32_t,
                                   uint32_t) = {swim_node_receive_suspect, swim_node_receive_dead};
    for (int i = 0; i < 2; i++) {
        struct swim_node *node = swim_node_with_peers(10, NULL);
        receive[i](node, 1, 7, 3);
        assert_int_equal(node->swim->local_member.health, 1);
        swim_node_run(node, MS(400));
        assert_int_equal(swim_node_last_sent(node, MESSAGE_ALIVE, 1)->incarnation, 8);
        assert_int_equal(swim_node_state_of(node, 1), NODE_ALIVE);
        swim_node_clear(node);
        receive[i](node, 1, 7, 5); /* already refuted */
        assert_int_equal(local_incarnation(node->swim), 8);
        assert_int_equal(node->swim->local_member.health, 1);
        swim_node_free(node);
    }
}

/* Covers alive messages about this node whose tags, versions or incarnation are wrong. */
TEST(wrong_alive_message_about_self_is_refuted_unless_stale)
{
    struct swim_node *node = swim_node_with_peers(10, NULL);
    swim_node_receive_suspect(node, 1, 4, 3);
    assert_int_equal(local_incarnation(node->swim), 5);
    swim_node_receive_alive_with(node, 1, 4, 5, "other");
    swim_node_receive_alive_with(node, 1, 5, 5, "");
    assert_int_equal(local_incarnation(node->swim), 5);
    swim_node_receive_alive_with(node, 1, 5, 5, "other");
    assert_int_equal(local_incarnation(node->swim), 6);
    swim_node_receive_alive_with(node, 1, 6, 4, "");
    assert_int_equal(local_incarnation(node->swim), 7);
    swim_node_receive_alive_with(node, 1, 8, 5, "");
    assert_int_equal(local_incarnation(node->swim), 9);
    swim_node_free(node);
}

TEST(own_incarnation_never_wraps)
{
    struct swim_node *node = swim_node_with_peers(3, NULL);
    for (int i = 0; i < 2; i++)
        local_raise_incarnation(node->swim, UINT32_MAX - 1);
    assert_int_equal(local_incarnation(node->swim), UINT32_MAX);
    swim_node_free(node);
}

TEST(leaving_member_does_not_refute)
{
    struct swim_node *node = swim_node_with_peers(10, NULL);
    node->auto_ack = true;
    swim_leave(node->swim, S(5));
    swim_node_drain(node);
    uint32_t incarnation = local_incarnation(node->swim);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 1)->incarnation, incarnation);
    assert_string_equal(swim_node_last_sent(node, MESSAGE_DEAD, 1)->from, "m1");
    swim_node_receive_suspect(node, 1, incarnation, 3);
    swim_node_receive_dead(node, 1, incarnation, 3);
    swim_node_receive_alive(node, 1, incarnation + 1);
    swim_node_run(node, S(5));
    assert_int_equal(local_incarnation(node->swim), incarnation);
    assert_int_equal(swim_node_state_of(node, 1), NODE_LEFT);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ALIVE, 1), 0);
    swim_node_free(node);
}

TEST(refutation_skips_the_sequence_numbers_of_a_short_lived_instance_without_larger_pings)
{
    struct swim_node *node = swim_node_with_peers(10, NULL);
    assert_in_range(local_next_sequence(node->swim), 1, 255);
    swim_node_receive_dead(node, 1, 7, 1);
    uint32_t sequence = local_next_sequence(node->swim);
    assert_in_range(sequence, 256, UINT16_MAX);
    swim_node_receive_suspect(node, 1, 8, 3);
    assert_int_equal(local_next_sequence(node->swim), sequence + 1);
    swim_node_free(node);
}
