/* Tests a member's part in the probes of others: acking pings, and relaying indirect pings as a
 * helper. */
#include "unit_test.h"

#include "swim_node.h"

#define MS(n) ((uint64_t)(n) * NANOSECONDS_PER_MS)

enum { REQUESTER = 3, TARGET = 4, SEQUENCE = 77 };

/* Returns a node that sends nothing unprompted. Its broadcasts are only piggybacked on replies. */
static struct swim_node *quiet_node(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_add_peers(node, 5);
    node->swim->config.gossip_interval = 0;
    node->swim->config.probe_interval = NANOSECONDS_PER_S; /* the profile's value */
    return node;
}

static void receive_ping(struct swim_node *node, const char *name, uint8_t named_source)
{
    uint8_t address[4] = {10, 0, 0, named_source};
    struct ping_message ping = {.sequence = SEQUENCE, .node = span_text(name)};
    if (named_source) {
        ping.source_address = span_make(address, 4);
        ping.source_port = 7946;
    }
    swim_node_receive(node, REQUESTER, MESSAGE_PING, &ping_structure, &ping);
}

TEST(ping_is_acked_only_for_the_own_name_or_no_name)
{
    struct swim_node *node = quiet_node();
    receive_ping(node, "m2", 0);
    receive_ping(node, "m", 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 0);
    receive_ping(node, "m1", 0);
    receive_ping(node, "", 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 2);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, REQUESTER);
    /* Not every peer supports checksums. */
    assert_false(swim_node_last_sent(node, MESSAGE_ACK, 0)->checked);
    swim_node_free(node);
}

TEST(ack_goes_to_the_reply_address_and_piggybacks_only_to_the_sender)
{
    struct swim_node *node = quiet_node();
    swim_node_receive_dead(node, 2, 1, 5);
    receive_ping(node, "m1", 9);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 9);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 0), 0);
    receive_ping(node, "m1", REQUESTER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, REQUESTER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to, REQUESTER);
    swim_node_free(node);
}

TEST(reply_address_without_a_port_is_ignored)
{
    static const uint8_t address[4] = {10, 0, 0, 9};
    struct ping_message ping = {.sequence = SEQUENCE, .source_address = span_make(address, 4)};
    struct swim_node *node = quiet_node();
    swim_node_receive(node, REQUESTER, MESSAGE_PING, &ping_structure, &ping);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, REQUESTER);
    swim_node_free(node);
}

static const struct sent_message *receive_request_from(struct swim_node *node, uint32_t requester,
                                                       const char *name, bool nack)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {.sequence = SEQUENCE,
                                            .target = span_make(address, 4),
                                            .port = 7946,
                                            .node = span_text(name),
                                            .nack = nack};
    swim_node_receive(node, requester, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    return swim_node_last_sent(node, MESSAGE_PING, 0);
}

static const struct sent_message *receive_request(struct swim_node *node, const char *name,
                                                  bool nack)
{
    return receive_request_from(node, REQUESTER, name, nack);
}

TEST(relayed_ack_has_the_sequence_number_of_the_requester)
{
    struct swim_node *node = quiet_node();
    const struct sent_message *ping = receive_request(node, "m4", true);
    assert_int_equal(ping->to, TARGET);
    assert_string_equal(ping->node, "m4");
    assert_int_not_equal(ping->sequence, SEQUENCE);
    swim_node_run(node, MS(100));
    for (int i = 0; i < 2; i++) /* The duplicate is not relayed. */
        swim_node_receive_ack(node, TARGET, ping->sequence);
    swim_node_run(node, MS(2000));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 1);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, REQUESTER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), 0);
    swim_node_free(node);
}

TEST(at_most_1024_indirect_pings_are_in_flight)
{
    struct swim_node *node = quiet_node();
    for (int i = 0; i < 1100; i++)
        receive_request(node, "m4", true);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1024);
    swim_node_run(node, MS(1000));
    assert_int_equal(node->swim->indirect_probe.by_sequence.count, 0);
    receive_request(node, "m4", true);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1025);
    swim_node_free(node);
}

TEST(oldest_indirect_ping_of_the_busiest_requester_is_evicted)
{
    struct swim_node *node = quiet_node();
    uint32_t first = receive_request_from(node, 5, "m4", false)->sequence;
    swim_node_run(node, MS(1));
    uint32_t oldest = receive_request(node, "m4", false)->sequence;
    swim_node_run(node, MS(1));
    for (int i = 0; i < 1022; i++)
        receive_request(node, "m4", false);
    uint32_t last = receive_request_from(node, 2, "m4", false)->sequence;
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1025);
    swim_node_receive_ack(node, TARGET, oldest);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 0);
    swim_node_receive_ack(node, TARGET, first);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 5);
    swim_node_receive_ack(node, TARGET, last);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 2);
    swim_node_free(node);
}

TEST(nack_is_sent_in_time_and_only_on_request)
{
    for (int wanted = 0; wanted < 2; wanted++) {
        struct swim_node *node = quiet_node();
        receive_request(node, "m4", wanted);
        swim_node_run(node, MS(399));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), 0);
        swim_node_run(node, MS(1));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), wanted);
        swim_node_run(node, MS(2000));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), wanted);
        if (wanted) {
            assert_int_equal(swim_node_last_sent(node, MESSAGE_NACK, 0)->to, REQUESTER);
            assert_int_equal(swim_node_last_sent(node, MESSAGE_NACK, 0)->sequence, SEQUENCE);
        }
        swim_node_free(node);
    }
}

/* The delay is four fifths of the probe timeout, or of what remains of the requester's probe
 * interval. */
TEST(nack_delay_follows_the_profile)
{
    static const struct {
        void (*profile)(struct swim_config *);
        uint32_t ms;
    } rows[] = {{swim_config_lan, 400}, {swim_config_wan, 1600}, {swim_config_local, 160}};
    for (int i = 0; i < 3; i++) {
        struct swim_node *node = quiet_node();
        struct swim_config config;
        rows[i].profile(&config);
        node->swim->config.probe_interval = config.probe_interval;
        node->swim->config.probe_timeout = config.probe_timeout;
        swim_node_receive_dead(node, 2, 1, 5);
        uint64_t asked = receive_request(node, "", true)->at;
        const struct sent_message *nack = swim_node_next_sent(node, MESSAGE_NACK);
        assert_int_equal(nack->at - asked, MS(rows[i].ms));
        /* Piggybacked. */
        assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->datagram, nack->datagram);
        assert_false(nack->checked);
        swim_node_free(node);
    }
}

TEST(ack_is_relayed_only_within_the_probe_timeout)
{
    for (int late = 0; late < 2; late++) {
        for (int nack = 0; nack < 2; nack++) {
            struct swim_node *node = quiet_node();
            uint32_t sequence = receive_request(node, "m4", nack)->sequence;
            swim_node_run(node, late ? MS(501) : MS(499));
            swim_node_receive_ack(node, TARGET, sequence);
            assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), !late);
            assert_int_equal(node->swim->indirect_probe.by_sequence.count, 0);
            swim_node_free(node);
        }
    }
}

TEST(broadcasts_are_piggybacked_on_indirect_pings_only_to_known_members)
{
    struct swim_node *node = quiet_node();
    swim_node_receive_dead(node, 2, 1, 5);
    receive_request(node, "", false);
    receive_request(node, "m5", false); /* known, but at another address */
    receive_request(node, "m9", false); /* unknown */
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 0), 0);
    receive_request(node, "m4", false);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to, TARGET);
    swim_node_free(node);
}

TEST(indirect_ping_without_a_port_uses_the_default_port)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {
        .sequence = SEQUENCE, .target = span_make(address, 4), .node = span_text("m4")};
    struct swim_node *node = quiet_node();
    swim_node_receive_dead(node, 2, 1, 5);
    swim_node_receive(node, REQUESTER, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_PING, 4)->to, TARGET);
    /* So the target is recognized as m4. */
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to, TARGET);
    swim_node_free(node);
}
