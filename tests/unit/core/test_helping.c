/* What a member does for the probes of others: it answers pings, and pings for those that ask. */
#include "unit_test.h"

#include "lone_member.h"

#define MS(n) ((uint64_t)(n)*NANOSECONDS_PER_MS)

enum { ASKER = 3, TARGET = 4, SEQUENCE = 77 };

/* Says nothing but what it is asked for; its news goes along with that. */
static struct lone *quiet_member(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    struct lone *lone = lone_new(1, &config);
    lone_meets(lone, 5);
    lone->swim.config.gossip_interval = 0;
    lone->swim.config.probe_interval = NANOSECONDS_PER_S; /* of the profile */
    return lone;
}

static void hear_ping(struct lone *lone, const char *name, uint8_t named_source)
{
    uint8_t address[4] = {10, 0, 0, named_source};
    struct ping_message ping = {.sequence = SEQUENCE, .node = span_text(name)};
    if (named_source) {
        ping.source_address = span_make(address, 4);
        ping.source_port = 7946;
    }
    lone_hears(lone, ASKER, MESSAGE_PING, &ping_structure, &ping);
}

TEST(a_ping_is_answered_under_the_own_name_or_none)
{
    struct lone *lone = quiet_member();
    hear_ping(lone, "m2", 0);
    hear_ping(lone, "m", 0);
    assert_int_equal(lone_said(lone, MESSAGE_ACK, 0), 0);
    hear_ping(lone, "m1", 0);
    hear_ping(lone, "", 0);
    assert_int_equal(lone_said(lone, MESSAGE_ACK, 0), 2);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, ASKER);
    assert_false(lone_last(lone, MESSAGE_ACK, 0)->checked); /* not all understand that */
    lone_free(lone);
}

TEST(an_answer_goes_where_the_ping_says_and_news_only_where_it_came_from)
{
    struct lone *lone = quiet_member();
    lone_hears_dead(lone, 2, 1, 5);
    hear_ping(lone, "m1", 9);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, 9);
    assert_int_equal(lone_said(lone, MESSAGE_DEAD, 0), 0);
    hear_ping(lone, "m1", ASKER);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, ASKER);
    assert_int_equal(lone_last(lone, MESSAGE_DEAD, 2)->to, ASKER);
    lone_free(lone);
}

TEST(an_address_without_a_port_is_none_to_answer_to)
{
    static const uint8_t address[4] = {10, 0, 0, 9};
    struct ping_message ping = {.sequence = SEQUENCE, .source_address = span_make(address, 4)};
    struct lone *lone = quiet_member();
    lone_hears(lone, ASKER, MESSAGE_PING, &ping_structure, &ping);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, ASKER);
    lone_free(lone);
}

static const struct said *hear_request_of(struct lone *lone, uint32_t asker, const char *name,
                                          bool nack)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {.sequence = SEQUENCE,
                                            .target = span_make(address, 4),
                                            .port = 7946,
                                            .node = span_text(name),
                                            .nack = nack};
    lone_hears(lone, asker, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    return lone_last(lone, MESSAGE_PING, 0);
}

static const struct said *hear_request(struct lone *lone, const char *name, bool nack)
{
    return hear_request_of(lone, ASKER, name, nack);
}

TEST(an_ack_is_passed_on_under_the_number_of_the_asker)
{
    struct lone *lone = quiet_member();
    const struct said *ping = hear_request(lone, "m4", true);
    assert_int_equal(ping->to, TARGET);
    assert_string_equal(ping->node, "m4");
    assert_int_not_equal(ping->sequence, SEQUENCE);
    lone_run(lone, MS(100));
    for (int i = 0; i < 2; i++) /* once */
        lone_hears_ack(lone, TARGET, ping->sequence);
    lone_run(lone, MS(2000));
    assert_int_equal(lone_said(lone, MESSAGE_ACK, 0), 1);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, ASKER);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->sequence, SEQUENCE);
    assert_int_equal(lone_said(lone, MESSAGE_NACK, 0), 0);
    lone_free(lone);
}

TEST(a_thousand_and_twenty_four_pings_for_others_are_under_way_at_once)
{
    struct lone *lone = quiet_member();
    for (int i = 0; i < 1100; i++)
        hear_request(lone, "m4", true);
    assert_int_equal(lone_said(lone, MESSAGE_PING, 4), 1024);
    lone_run(lone, MS(1000));
    assert_int_equal(lone->swim.relays.count, 0);
    hear_request(lone, "m4", true);
    assert_int_equal(lone_said(lone, MESSAGE_PING, 4), 1025);
    lone_free(lone);
}

TEST(a_ping_for_the_member_that_asks_most_gives_way)
{
    struct lone *lone = quiet_member();
    uint32_t first = hear_request_of(lone, 5, "m4", false)->sequence;
    lone_run(lone, MS(1));
    uint32_t oldest = hear_request(lone, "m4", false)->sequence;
    lone_run(lone, MS(1));
    for (int i = 0; i < 1022; i++)
        hear_request(lone, "m4", false);
    uint32_t last = hear_request_of(lone, 2, "m4", false)->sequence;
    assert_int_equal(lone_said(lone, MESSAGE_PING, 4), 1025);
    lone_hears_ack(lone, TARGET, oldest);
    assert_int_equal(lone_said(lone, MESSAGE_ACK, 0), 0);
    lone_hears_ack(lone, TARGET, first);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, 5);
    lone_hears_ack(lone, TARGET, last);
    assert_int_equal(lone_last(lone, MESSAGE_ACK, 0)->to, 2);
    lone_free(lone);
}

TEST(a_nack_comes_in_time_and_only_when_it_is_wanted)
{
    for (int wanted = 0; wanted < 2; wanted++) {
        struct lone *lone = quiet_member();
        hear_request(lone, "m4", wanted);
        lone_run(lone, MS(399));
        assert_int_equal(lone_said(lone, MESSAGE_NACK, 0), 0);
        lone_run(lone, MS(1));
        assert_int_equal(lone_said(lone, MESSAGE_NACK, 0), wanted);
        lone_run(lone, MS(2000));
        assert_int_equal(lone_said(lone, MESSAGE_NACK, 0), wanted);
        if (wanted) {
            assert_int_equal(lone_last(lone, MESSAGE_NACK, 0)->to, ASKER);
            assert_int_equal(lone_last(lone, MESSAGE_NACK, 0)->sequence, SEQUENCE);
        }
        lone_free(lone);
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
        struct lone *lone = quiet_member();
        struct swim_config config;
        rows[i].profile(&config);
        lone->swim.config.probe_interval = config.probe_interval;
        lone->swim.config.probe_timeout = config.probe_timeout;
        lone_hears_dead(lone, 2, 1, 5);
        uint64_t asked = hear_request(lone, "", true)->at;
        const struct said *nack = lone_next(lone, MESSAGE_NACK);
        assert_int_equal(nack->at - asked, MS(rows[i].ms));
        assert_int_equal(lone_last(lone, MESSAGE_DEAD, 2)->datagram, nack->datagram); /* news */
        assert_false(nack->checked);
        lone_free(lone);
    }
}

TEST(an_ack_is_passed_on_within_the_probe_timeout)
{
    for (int late = 0; late < 2; late++) {
        for (int nack = 0; nack < 2; nack++) {
            struct lone *lone = quiet_member();
            uint32_t sequence = hear_request(lone, "m4", nack)->sequence;
            lone_run(lone, late ? MS(501) : MS(499));
            lone_hears_ack(lone, TARGET, sequence);
            assert_int_equal(lone_said(lone, MESSAGE_ACK, 0), !late);
            assert_int_equal(lone->swim.relays.count, 0);
            lone_free(lone);
        }
    }
}

TEST(news_rides_on_a_ping_for_others_to_members_only)
{
    struct lone *lone = quiet_member();
    lone_hears_dead(lone, 2, 1, 5);
    hear_request(lone, "", false);
    hear_request(lone, "m5", false); /* which is elsewhere */
    hear_request(lone, "m9", false); /* which nobody knows */
    assert_int_equal(lone_said(lone, MESSAGE_DEAD, 0), 0);
    hear_request(lone, "m4", false);
    assert_int_equal(lone_last(lone, MESSAGE_DEAD, 2)->to, TARGET);
    lone_free(lone);
}

TEST(a_request_without_a_port_means_the_usual_one)
{
    static const uint8_t address[4] = {10, 0, 0, TARGET};
    struct indirect_ping_message request = {
        .sequence = SEQUENCE, .target = span_make(address, 4), .node = span_text("m4")};
    struct lone *lone = quiet_member();
    lone_hears_dead(lone, 2, 1, 5);
    lone_hears(lone, ASKER, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request);
    assert_int_equal(lone_last(lone, MESSAGE_PING, 4)->to, TARGET);
    assert_int_equal(lone_last(lone, MESSAGE_DEAD, 2)->to, TARGET); /* it is the member's own */
    lone_free(lone);
}
