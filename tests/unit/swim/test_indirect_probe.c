/* What a member does for the probes of others: it answers pings, and pings for those that ask. */
#include "unit_test.h"

#include "swim_node.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

enum { ASKER = 3, TARGET = 4, SEQUENCE = 77 };

/* Says nothing but what it is asked for; its news goes along with that. */
static struct swim_node *quiet_member(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct swim_node *node = swim_node_new(1, &config);
    swim_node_add_peers(node, 5);
    node->swim->config.gossip_interval = 0;
    node->swim->config.probe_interval = NANOSECONDS_PER_S; /* of the profile */
    return node;
}

static void hear_ping(struct swim_node *node, const char *name, uint8_t named_source)
{
    uint8_t address[4] = {10, 0, 0, named_source};
    struct ping_message ping = {.sequence = SEQUENCE, .node = span_text(name)};
    if (named_source) {
        ping.source_address = span_make(address, 4);
        ping.source_port = 7946;
    }
    swim_node_receive(node, ASKER, MESSAGE_PING, &ping_structure, &ping);
}

TEST(a_ping_is_answered_under_the_own_name_or_none)
{
    struct swim_node *node = quiet_member();
    hear_ping(node, "m2", 0);
    hear_ping(node, "m", 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 0);
    hear_ping(node, "m1", 0);
    hear_ping(node, "", 0);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 2);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, ASKER);
    assert_false(swim_node_last_sent(node, MESSAGE_ACK, 0)->checked); /* not all understand that */
    swim_node_free(node);
}

TEST(an_answer_goes_where_the_ping_says_and_news_only_where_it_came_from)
{
    struct swim_node *node = quiet_member();
    swim_node_receive_dead(node, 2, 1, 5);
    hear_ping(node, "m1", 9);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 9);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 0), 0);
    hear_ping(node, "m1", ASKER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, ASKER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to, ASKER);
    swim_node_free(node);
}

TEST(an_address_without_a_port_is_none_to_answer_to)
{
    static const uint8_t address[4] = {10, 0, 0, 9};
    struct ping_message ping = {.sequence = SEQUENCE, .source_address = span_make(address, 4)};
    struct swim_node *node = quiet_member();
    swim_node_receive(node, ASKER, MESSAGE_PING, &ping_structure, &ping);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, ASKER);
    swim_node_free(node);
}

static const struct sent_message *hear_request_of(struct swim_node *node, uint32_t asker,
                                                  const char *name, bool nack)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {.sequence = SEQUENCE,
                                            .target = span_make(address, 4),
                                            .port = 7946,
                                            .node = span_text(name),
                                            .nack = nack};
    swim_node_receive(node, asker, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    return swim_node_last_sent(node, MESSAGE_PING, 0);
}

static const struct sent_message *hear_request(struct swim_node *node, const char *name, bool nack)
{
    return hear_request_of(node, ASKER, name, nack);
}

TEST(an_ack_is_passed_on_under_the_number_of_the_asker)
{
    struct swim_node *node = quiet_member();
    const struct sent_message *ping = hear_request(node, "m4", true);
    assert_int_equal(ping->to, TARGET);
    assert_string_equal(ping->node, "m4");
    assert_int_not_equal(ping->sequence, SEQUENCE);
    swim_node_run(node, MS(100));
    for (int i = 0; i < 2; i++) /* once */
        swim_node_receive_ack(node, TARGET, ping->sequence);
    swim_node_run(node, MS(2000));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 1);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, ASKER);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), 0);
    swim_node_free(node);
}

TEST(a_thousand_and_twenty_four_pings_for_others_are_under_way_at_once)
{
    struct swim_node *node = quiet_member();
    for (int i = 0; i < 1100; i++)
        hear_request(node, "m4", true);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1024);
    swim_node_run(node, MS(1000));
    assert_int_equal(node->swim->relays.count, 0);
    hear_request(node, "m4", true);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1025);
    swim_node_free(node);
}

TEST(a_ping_for_the_member_that_asks_most_gives_way)
{
    struct swim_node *node = quiet_member();
    uint32_t first = hear_request_of(node, 5, "m4", false)->sequence;
    swim_node_run(node, MS(1));
    uint32_t oldest = hear_request(node, "m4", false)->sequence;
    swim_node_run(node, MS(1));
    for (int i = 0; i < 1022; i++)
        hear_request(node, "m4", false);
    uint32_t last = hear_request_of(node, 2, "m4", false)->sequence;
    assert_int_equal(swim_node_count_sent(node, MESSAGE_PING, 4), 1025);
    swim_node_receive_ack(node, TARGET, oldest);
    assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), 0);
    swim_node_receive_ack(node, TARGET, first);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 5);
    swim_node_receive_ack(node, TARGET, last);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_ACK, 0)->to, 2);
    swim_node_free(node);
}

TEST(a_nack_comes_in_time_and_only_when_it_is_wanted)
{
    for (int wanted = 0; wanted < 2; wanted++) {
        struct swim_node *node = quiet_member();
        hear_request(node, "m4", wanted);
        swim_node_run(node, MS(399));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), 0);
        swim_node_run(node, MS(1));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), wanted);
        swim_node_run(node, MS(2000));
        assert_int_equal(swim_node_count_sent(node, MESSAGE_NACK, 0), wanted);
        if (wanted) {
            assert_int_equal(swim_node_last_sent(node, MESSAGE_NACK, 0)->to, ASKER);
            assert_int_equal(swim_node_last_sent(node, MESSAGE_NACK, 0)->sequence, SEQUENCE);
        }
        swim_node_free(node);
    }
}

/* What the interval of the asker has left when it asks, or the probe timeout, less a fifth. */
TEST(a_nack_comes_in_time_with_each_profile)
{
    static const struct {
        void (*profile)(struct swim_config *);
        uint32_t ms;
    } rows[] = {{swim_config_lan, 400}, {swim_config_wan, 1600}, {swim_config_local, 160}};
    for (int i = 0; i < 3; i++) {
        struct swim_node *node = quiet_member();
        struct swim_config config;
        rows[i].profile(&config);
        node->swim->config.probe_interval = config.probe_interval;
        node->swim->config.probe_timeout = config.probe_timeout;
        swim_node_receive_dead(node, 2, 1, 5);
        uint64_t asked = hear_request(node, "", true)->at;
        const struct sent_message *nack = swim_node_next_sent(node, MESSAGE_NACK);
        assert_int_equal(nack->at - asked, MS(rows[i].ms));
        assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->datagram,
                         nack->datagram); /* news */
        assert_false(nack->checked);
        swim_node_free(node);
    }
}

TEST(an_ack_is_passed_on_within_the_probe_timeout)
{
    for (int late = 0; late < 2; late++) {
        for (int nack = 0; nack < 2; nack++) {
            struct swim_node *node = quiet_member();
            uint32_t sequence = hear_request(node, "m4", nack)->sequence;
            swim_node_run(node, late ? MS(501) : MS(499));
            swim_node_receive_ack(node, TARGET, sequence);
            assert_int_equal(swim_node_count_sent(node, MESSAGE_ACK, 0), !late);
            assert_int_equal(node->swim->relays.count, 0);
            swim_node_free(node);
        }
    }
}

TEST(news_rides_on_a_ping_for_others_to_members_only)
{
    struct swim_node *node = quiet_member();
    swim_node_receive_dead(node, 2, 1, 5);
    hear_request(node, "", false);
    hear_request(node, "m5", false); /* which is elsewhere */
    hear_request(node, "m9", false); /* which nobody knows */
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 0), 0);
    hear_request(node, "m4", false);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to, TARGET);
    swim_node_free(node);
}

TEST(a_request_without_a_port_means_the_usual_one)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {
        .sequence = SEQUENCE, .target = span_make(address, 4), .node = span_text("m4")};
    struct swim_node *node = quiet_member();
    swim_node_receive_dead(node, 2, 1, 5);
    swim_node_receive(node, ASKER, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_PING, 4)->to, TARGET);
    assert_int_equal(swim_node_last_sent(node, MESSAGE_DEAD, 2)->to,
                     TARGET); /* it is the member's own */
    swim_node_free(node);
}
