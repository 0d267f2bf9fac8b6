/* Tests address conflicts, in which an alive message gives a known name a different address. The
 * current owner keeps the name if it answers an identity probe, and becomes suspect if it does
 * not. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)
#define S(n)  ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Last address bytes: where m2 is, and where alive messages put it. */
enum { CURRENT = 2, CLAIMED = 102, THIRD = 103 };

/* Returns a node that knows m2 to m5, which never answer. Probes and periodic push/pull are
 * disabled. */
static struct swim_node *node_with_four_peers(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_add_peers(node, 5);
    node->swim->config.probe_interval = S(1); /* Suspicion timeouts derive from this. */
    return node;
}

static void receive_alive_from(struct swim_node *node, uint8_t from, const char *name,
                               uint8_t last_byte, uint32_t incarnation)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 4, 2, 2, 5, 5};
    uint8_t address[4] = {10, 0, 0, last_byte};
    struct alive_message alive = {.incarnation = incarnation,
                                  .node = span_text(name),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    swim_node_receive(node, from, MESSAGE_ALIVE, &alive_structure, &alive);
    swim_node_run(node, MS(1)); /* The first pings are sent. */
}

static void receive_alive_at(struct swim_node *node, const char *name, uint8_t last_byte,
                             uint32_t incarnation)
{
    receive_alive_from(node, last_byte, name, last_byte, incarnation);
}

static void receive_m2_at(struct swim_node *node, uint8_t last_byte)
{
    receive_alive_at(node, "m2", last_byte, 9);
}

static uint8_t address_of_m2(const struct swim_node *node)
{
    return identity_of(swim_node_record(node, 2)->identity)->address[3];
}

static uint32_t pings_to(const struct swim_node *node, uint8_t last_byte)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].type == MESSAGE_PING && node->sent[i].to == last_byte;
    return count;
}

/* Acks the most recent ping to this address. */
static void ack_ping_to(struct swim_node *node, uint8_t last_byte)
{
    uint32_t sequence = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].type == MESSAGE_PING && node->sent[i].to == last_byte)
            sequence = node->sent[i].sequence;
    assert_int_not_equal(sequence, 0);
    swim_node_receive_ack(node, last_byte, sequence);
}

TEST(unresponsive_owner_becomes_suspect_after_one_second)
{
    for (int answers = 0; answers < 2; answers++) {
        struct swim_node *node = node_with_four_peers();
        receive_m2_at(node, CLAIMED);
        swim_node_run(node, MS(990));
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        if (answers)
            ack_ping_to(node, CURRENT);
        swim_node_run(node, MS(20));
        assert_int_equal(swim_node_state_of(node, 2), answers ? NODE_ALIVE : NODE_SUSPECT);
        assert_int_equal(address_of_m2(node), CURRENT);
        swim_node_free(node);
    }
}

/* The owner is unresponsive for five seconds, and then refutes. */
TEST(owner_that_refutes_in_time_keeps_its_name)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    swim_node_run(node, MS(1010));
    for (uint32_t reporter = 3; reporter <= 5; reporter++)
        swim_node_receive_suspect(node, 2, 1, reporter);
    swim_node_run(node, MS(3900));
    receive_m2_at(node, CLAIMED);
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    receive_alive_at(node, "m2", CURRENT, 2);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(address_of_m2(node), CURRENT);
    swim_node_free(node);
}

TEST(failed_member_changes_address_with_a_higher_incarnation)
{
    for (uint32_t incarnation = 4; incarnation <= 6; incarnation++) {
        struct swim_node *node = node_with_four_peers();
        swim_node_receive_dead(node, 2, 5, 3);
        receive_alive_at(node, "m2", CLAIMED, incarnation);
        assert_int_equal(address_of_m2(node), incarnation > 5 ? CLAIMED : CURRENT);
        assert_int_equal(swim_node_state_of(node, 2), incarnation > 5 ? NODE_ALIVE : NODE_DEAD);
        assert_int_equal(pings_to(node, CURRENT), 0);
        swim_node_free(node);
    }
}

TEST(stale_alive_message_causes_no_conflict)
{
    struct swim_node *node = node_with_four_peers();
    receive_alive_at(node, "m2", CURRENT, 3);
    receive_alive_from(node, 4, "m2", CLAIMED, 3);
    assert_int_equal(pings_to(node, CURRENT), 0);
    assert_int_equal(address_of_m2(node), CURRENT);
    swim_node_free(node);
}

TEST(owner_is_probed_at_most_once_in_two_seconds)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    ack_ping_to(node, CURRENT);
    swim_node_clear(node);
    swim_node_run(node, MS(1900));
    receive_m2_at(node, THIRD);
    assert_int_equal(pings_to(node, CURRENT), 0);
    swim_node_run(node, MS(100));
    receive_m2_at(node, CLAIMED);
    assert_int_equal(pings_to(node, CURRENT), 1);
    swim_node_free(node);
}

/* The owner leaves and returns at a third address while the identity probe is running. */
TEST(obsolete_identity_probe_raises_no_suspicion)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    swim_node_receive_dead(node, 2, 1, 2);
    receive_m2_at(node, THIRD);
    assert_int_equal(address_of_m2(node), THIRD);
    swim_node_run(node, MS(1100));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

TEST(owner_reachable_only_over_tcp_keeps_its_name)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    swim_node_run(node, MS(100));
    assert_int_equal(node->opened_count, 0); /* The first UDP ping may still be answered. */
    swim_node_run(node, MS(400));
    assert_int_equal(node->opened_count, 1);
    uint32_t stream = node->opened[0].stream;
    struct ack_message ack = {.sequence = node->swim->identity_probe.first->sequence};
    BUFFER(reply, 64);
    message_write(&reply, MESSAGE_ACK, &ack_structure, &ack);
    swim_stream_opened(node->swim, stream);
    swim_stream_data(node->swim, stream, buffer_span(&reply));
    swim_node_run(node, MS(1100));
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* A third member only gossips the new address after it has seen the previous instance fail. */
TEST(address_gossiped_by_a_third_member_replaces_an_unresponsive_owner)
{
    for (int first = 0; first < 3; first++) {
        struct swim_node *node = node_with_four_peers();
        if (first == 0)
            receive_m2_at(node, CLAIMED);
        swim_node_run(node, first == 1 ? MS(1500) : 0);
        receive_alive_from(node, 3, "m2", CLAIMED, 9);
        swim_node_run(node, MS(1010));
        assert_int_equal(address_of_m2(node), CLAIMED);
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        assert_int_equal(node->reports[EFFECT_SWIM_LEAVE].count, 1);
        swim_node_free(node);
    }
}

/* Otherwise a cloned machine behind NAT could take over the name within a second. */
TEST(alive_from_an_unknown_sender_is_treated_as_coming_from_the_newcomer)
{
    struct swim_node *node = node_with_four_peers();
    receive_alive_from(node, THIRD, "m2", CLAIMED, 9);
    swim_node_run(node, MS(1010));
    assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
    assert_int_equal(address_of_m2(node), CURRENT);
    swim_node_free(node);
}

TEST(responsive_owner_keeps_its_address_despite_gossip)
{
    struct swim_node *node = node_with_four_peers();
    receive_alive_from(node, 3, "m2", CLAIMED, 9);
    ack_ping_to(node, CURRENT);
    receive_alive_from(node, 4, "m2", CLAIMED, 9);
    swim_node_run(node, MS(6000));
    assert_int_equal(address_of_m2(node), CURRENT);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_free(node);
}

/* The newcomer refutes a dead message. On an alive message, it probes the owner itself. */
TEST(newcomer_is_sent_the_outcome_of_the_conflict)
{
    for (int responsive = 0; responsive < 2; responsive++) {
        struct swim_node *node = node_with_four_peers();
        receive_m2_at(node, CLAIMED);
        if (responsive)
            ack_ping_to(node, CURRENT);
        swim_node_run(node, MS(1010));
        for (uint32_t reporter = 3; reporter <= 5 && !responsive; reporter++)
            swim_node_receive_suspect(node, 2, 1, reporter);
        swim_node_clear(node);
        swim_node_run(node, responsive ? MS(1000) : MS(4300));
        uint32_t notices = 0;
        for (uint32_t i = 0; i < node->sent_count; i++)
            if (node->sent[i].to == CLAIMED) {
                assert_int_equal(node->sent[i].type, responsive ? MESSAGE_ALIVE : MESSAGE_DEAD);
                assert_int_equal(node->sent[i].incarnation, responsive ? 1 : 9);
                notices++;
            }
        assert_int_equal(notices, 1);
        swim_node_free(node);
    }
}

/* A forged message could name any address as the newcomer's. */
TEST(replies_to_newcomers_are_rate_limited)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    ack_ping_to(node, CURRENT);
    swim_node_run(node, MS(1900));
    swim_node_clear(node);
    for (uint32_t source = 0; source < SOURCE_BUCKETS; source++)
        while (rate_limit_third_party_reply(node->swim, source))
            ;
    swim_node_run(node, MS(200));
    for (uint32_t i = 0; i < node->sent_count; i++)
        assert_int_not_equal(node->sent[i].to, CLAIMED);
    swim_node_free(node);
}

static bool is_duplicate_confirmed(struct swim_node *node)
{
    const struct endpoint claimed = {
        .address = {10, 0, 0, CLAIMED}, .address_size = 4, .port = 7946};
    const struct rejection *rejection =
        rejection_find(node->swim->metrics.rejections[REJECTED_NAME], &claimed);
    return rejection && rejection->confirmed;
}

TEST(duplicate_name_is_confirmed_for_as_long_as_the_newcomer_answers)
{
    struct swim_node *node = node_with_four_peers();
    receive_m2_at(node, CLAIMED);
    ack_ping_to(node, CURRENT);
    swim_node_run(node, MS(2100));
    for (int round = 0; round < 30; round++) {
        swim_node_clear(node);
        swim_node_run(node, MS(5100));
        assert_true(is_duplicate_confirmed(node));
        ack_ping_to(node, CLAIMED);
    }
    swim_node_run(node, MS(9100));
    assert_false(is_duplicate_confirmed(node));
    swim_node_clear(node);
    swim_node_run(node, S(20));
    assert_int_equal(pings_to(node, CLAIMED), 0);
    swim_node_free(node);
}

TEST(gossip_about_another_address_is_a_duplicate_name_only_if_that_address_answers)
{
    struct swim_node *node = node_with_four_peers();
    receive_alive_from(node, 3, "m2", CLAIMED, 9);
    ack_ping_to(node, CURRENT);
    swim_node_run(node, MS(7100));
    assert_false(is_duplicate_confirmed(node));
    ack_ping_to(node, CLAIMED);
    assert_true(is_duplicate_confirmed(node));
    swim_node_free(node);
}
