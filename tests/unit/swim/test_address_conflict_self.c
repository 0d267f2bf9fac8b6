/* What a member says when others hold it at an earlier address of its own, step by step
 * (src/swim/move.c). */
#include "unit_test.h"

#include "swim_node.h"

#include <string.h>

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

/* Somebody holds the member at 10.0.0.`last_byte`. */
static void is_named_at(struct swim_node *node, const char *name, uint8_t last_byte,
                        uint32_t incarnation)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
}

static void is_held_at(struct swim_node *node, uint8_t last_byte, uint32_t incarnation)
{
    is_named_at(node, "m1", last_byte, incarnation);
}

static struct swim_node *among_four(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_add_peers(node, 5);
    return node;
}

static bool asks(const struct swim_node *node)
{
    return timer_armed(&node->swim->move.inquiry.timer);
}

static uint32_t says_it_is_at(const struct swim_node *node, uint8_t place, uint64_t from,
                              uint64_t to)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].type == MESSAGE_ALIVE && node->sent[i].target == place &&
                 node->sent[i].at >= from && node->sent[i].at < to;
    return count;
}

/* Members of Serf let no name go that has not left. m2 to m5 are of ours until we say otherwise. */
static void makes_serf_of_all(struct swim_node *node, bool ours)
{
    for (uint32_t member = 2; member <= 5; member++) {
        const struct member_record *record = swim_node_record(node, member);
        const struct identity *known = identity_of(record->identity);
        uint8_t versions[VERSIONS_SIZE];
        memcpy(versions, known->versions, sizeof versions);
        versions[1] = ours ? (uint8_t)(versions[1] | VSN_FLAG_OVERLAY)
                           : (uint8_t)(versions[1] & ~VSN_FLAG_OVERLAY);
        member_table_set_identity(
            &node->core.table, member_table_find(&node->core.table, identity_name(known)),
            identity_intern(node->core.pool, identity_name(known), identity_address(known),
                            known->port, identity_meta(known), versions));
    }
}

TEST(only_members_of_serf_hear_a_farewell)
{
    for (int ours = 0; ours < 2; ours++) {
        struct swim_node *node = among_four();
        node->swim->config.gossip_interval = 0;
        makes_serf_of_all(node, ours);
        is_held_at(node, 101, 5);
        is_held_at(node, 101, 7);
        is_held_at(node, 101, 6);
        swim_node_run(node, MS(4900));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 1), 0);
        swim_node_run(node, MS(15000));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 1), ours ? 0 : 8 * 4);
        assert_int_equal(says_it_is_at(node, 101, 0, node->core.now), ours ? 0 : 8 * 4);
        if (!ours)
            assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 1)->incarnation, 8);
        assert_true(swim_incarnation(node->swim) > 8);
        assert_false(asks(node));
        swim_node_free(node);
    }
}

TEST(the_own_address_is_no_other_one)
{
    struct swim_node *node = among_four();
    is_held_at(node, 1, 5);
    assert_false(asks(node));
    swim_node_free(node);
}

TEST(who_leaves_does_not_move)
{
    struct swim_node *node = among_four();
    is_held_at(node, 101, 5);
    swim_prepare_leave(node->swim);
    assert_false(asks(node));
    is_held_at(node, 102, 5);
    assert_false(asks(node));
    swim_node_free(node);
}

static void hears_question(struct swim_node *node, uint8_t from)
{
    uint8_t source[4] = {10, 0, 0, from};
    struct ping_message ping = {.sequence = swim_node_last_sent(node, MESSAGE_PING, 1)->sequence,
                                .node = span_text("m1"),
                                .source_address = span_make(source, 4),
                                .source_port = 7946,
                                .source_node = span_text("m1")};
    swim_node_receive(node, 101, MESSAGE_PING, &ping_structure, &ping);
}

/* Its machine still has the old address, and it listens on all of them. All others get answers from
 * there. */
TEST(a_question_that_comes_back_to_the_member_is_no_answer)
{
    struct swim_node *node = among_four();
    makes_serf_of_all(node, true);
    is_held_at(node, 101, 5);
    swim_node_run(node, MS(10));
    hears_question(node, 101); /* a namesake that asks with the same number */
    assert_false(node->swim->move.old_is_ours);
    hears_question(node, 1);
    swim_node_receive_ack(node, 2,
                          swim_node_last_sent(node, MESSAGE_PING, 1)->sequence); /* a helper's */
    swim_node_run(node, MS(1500));
    assert_int_equal(node->reports[EFFECT_SWIM_DUPLICATE_NAME].count, 0);
    assert_true(swim_node_count_sent(node, MESSAGE_DEAD, 1) >= 4);
    swim_node_free(node);
}
