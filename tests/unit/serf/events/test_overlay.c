/* To whom one member passes events and queries on, when, and how it notices that copies were lost
 * (Serf specification, 10.3). */
#include "unit_test.h"

#include "serf_node.h"
#include "hash_index.h"
#include "swim_metrics.h"

#include <stdio.h>

enum { LAST = 30, CIRCLE_COUNT = 3 };

static const bool nobody[LAST + 1];
static const uint64_t a_moment = SECONDS(1) / 100; /* shorter than the time between two rounds */

static struct serf_node *in_circle(const struct serf_config *config, uint32_t last)
{
    struct serf_node *node = serf_node_new(config);
    node->peers_in_overlay = true;
    serf_node_add_peers(node, last);
    return node;
}

/* --- the order of names --- */

static uint64_t place(uint64_t circle, uint32_t member)
{
    const struct siphash_key key = {circle, 0};
    char name[16];
    snprintf(name, sizeof name, "m%u", member);
    return siphash(&key, span_text(name));
}

/* How many of m2 to m`last` stand between m1 and this one, on the way forward. */
static uint32_t between(uint64_t circle, uint32_t member, uint32_t last)
{
    uint32_t count = 0;
    uint64_t own = place(circle, 1), distance = place(circle, member) - own;
    for (uint32_t other = 2; other <= last; other++)
        count += place(circle, other) - own < distance;
    return count;
}

/* The member that has this number of others between m1 and itself. */
static uint32_t follower(uint64_t circle, uint32_t number, uint32_t last)
{
    for (uint32_t member = 2; member <= last; member++)
        if (between(circle, member, last) == number)
            return member;
    fail();
    return 0;
}

static uint32_t copies_to(const struct serf_node *node, const char *name, uint32_t member)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += node->sent[i].to == member && strcmp(node->sent[i].name, name) == 0;
    return count;
}

/* --- whom it sends to --- */

/* In one of the circles, only members that are passed over stand between m1 and this one. */
static bool is_next(uint32_t member, const bool *passed_over)
{
    for (uint64_t circle = 0; circle < CIRCLE_COUNT; circle++) {
        uint32_t number = 0;
        while (follower(circle, number, LAST) != member &&
               passed_over[follower(circle, number, LAST)])
            number++;
        if (follower(circle, number, LAST) == member)
            return true;
    }
    return false;
}

TEST(a_message_goes_to_the_next_member_of_each_circle)
{
    struct serf_node *node = in_circle(NULL, LAST);
    uint64_t before = serf_metrics(node->serf)->messages_sent.count;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(serf_metrics(node->serf)->messages_sent.count, before + CIRCLE_COUNT);
    for (uint32_t member = 2; member <= LAST; member++)
        assert_int_equal(copies_to(node, "e", member), is_next(member, nobody));
    serf_node_free(node);
}

TEST(who_is_next_in_two_circles_gets_one_copy)
{
    struct serf_node *node = in_circle(NULL, 11);
    assert_int_equal(follower(0, 0, 11), follower(2, 0, 11));
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "e", follower(0, 0, 11)), 1);
    assert_int_equal(copies_to(node, "e", follower(1, 0, 11)), 1);
    assert_int_equal(node->sent_count, 2);
    serf_node_free(node);
}

TEST(who_stands_after_a_suspect_gets_it_too)
{
    for (uint64_t circle = 0; circle < CIRCLE_COUNT; circle++) {
        struct serf_node *node = in_circle(NULL, LAST);
        bool suspected[LAST + 1] = {false};
        for (uint32_t number = 0; number <= 10; number += 5) {
            serf_node_receive_suspect(node, follower(circle, number, LAST), 1, 9);
            suspected[follower(circle, number, LAST)] = true;
        }
        serf_node_receive_event(node, "e", "", 5);
        serf_node_run(node, a_moment);
        for (uint32_t member = 2; member <= LAST; member++)
            assert_int_equal(copies_to(node, "e", member), is_next(member, suspected));
        serf_node_free(node);
    }
}

TEST(who_is_gone_leaves_its_place_to_the_next)
{
    struct serf_node *node = in_circle(NULL, LAST);
    uint32_t gone = follower(0, 0, LAST);
    bool dead[LAST + 1] = {false};
    dead[gone] = true;
    serf_node_receive_event(node, "before", "", 5);
    serf_node_run(node, SECONDS(1));
    serf_node_receive_dead(node, gone, 1, gone);
    serf_node_receive_event(node, "after", "", 6);
    serf_node_run(node, a_moment);
    for (uint32_t member = 2; member <= LAST; member++)
        assert_int_equal(copies_to(node, "after", member), member != gone && is_next(member, dead));
    serf_node_free(node);
}

TEST(who_comes_between_takes_the_place_of_the_next)
{
    struct serf_node *node = in_circle(NULL, 41);
    uint32_t before = follower(0, 0, 41), next = follower(0, 0, 42);
    assert_int_equal(next, 42);
    serf_node_receive_event(node, "before", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "before", before), 1);
    serf_node_receive_alive(node, next, 1);
    serf_node_run(node, SECONDS(1));
    serf_node_receive_event(node, "after", "", 6);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "after", next), 1);
    assert_int_equal(copies_to(node, "after", before), 0);
    serf_node_free(node);
}

/* So that a large circle with much coming and going costs little. */
TEST(who_has_looked_at_its_neighbours_does_so_again_after_20_us_for_each)
{
    enum { OF_SERF = 10 };
    struct serf_node *node = in_circle(NULL, LAST);
    uint64_t pause = (LAST - 1 + OF_SERF) * SECONDS(1) / 50000, ltime = 5;
    node->peers_in_overlay = false;
    for (uint32_t member = 1; member <= OF_SERF; member++)
        serf_node_receive_alive(node, LAST + member, 1);
    serf_node_receive_event(node, "e", "", ltime++);
    node->peers_in_overlay = true;
    serf_node_receive_alive(node, LAST + OF_SERF + 1, 1);
    serf_node_run(node, pause - 1);
    serf_node_receive_event(node, "e", "", ltime++);
    assert_int_equal(node->serf->circle.others, LAST - 1);
    serf_node_run(node, 1);
    serf_node_receive_event(node, "e", "", ltime++);
    assert_int_equal(node->serf->circle.others, LAST);
    serf_node_free(node);
}

/* --- copies that were lost --- */

/* The member that stands before m1 in this circle. */
static uint32_t before_m1(uint64_t circle)
{
    return follower(circle, LAST - 2, LAST);
}

/* Besides the one for each next member, those before m1 in the circles got as many copies, except the first
 * `heard`: what comes from elsewhere counts for these. */
static void assert_silent_get(const struct serf_node *node, const char *name, uint64_t heard,
                              uint32_t copies)
{
    for (uint32_t member = 2; member <= LAST; member++) {
        bool silent = false;
        for (uint64_t circle = heard; circle < CIRCLE_COUNT; circle++)
            silent |= member == before_m1(circle);
        assert_int_equal(copies_to(node, name, member), is_next(member, nobody) + silent * copies);
    }
}

TEST(who_lacks_a_copy_sends_one_to_the_member_that_owes_it)
{
    struct serf_node *node = in_circle(NULL, LAST);
    for (int copies = 1; copies <= 4; copies++) {
        node->sent_count = 0;
        for (int i = 0; i < copies; i++)
            serf_node_receive_event(node, "e", "", 5 + (uint64_t)copies);
        serf_node_run(node, SECONDS(1) / 5 - a_moment);
        assert_silent_get(node, "e", (uint64_t)copies, 0); /* the others may still come */
        serf_node_run(node, 2 * a_moment);
        assert_silent_get(node, "e", (uint64_t)copies, 1);
        serf_node_run(node, SECONDS(2));
        assert_silent_get(node, "e", (uint64_t)copies, 1); /* once */
    }
    serf_node_free(node);
}

TEST(who_has_sent_its_copy_gets_none)
{
    struct serf_node *node = in_circle(NULL, LAST);
    struct user_event_message event = {.ltime = 5, .name = span_text("e")};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
    char address[16];
    snprintf(address, sizeof address, "10.0.0.%u", before_m1(2));
    for (int i = 0; i < 2; i++) /* it says so twice */
        host_deliver_from(node->network, node->host, address, buffer_span(&bytes));
    buffer_fini(&bytes);
    serf_node_run(node, SECONDS(1));
    for (uint64_t circle = 0; circle < CIRCLE_COUNT; circle++)
        assert_int_equal(copies_to(node, "e", before_m1(circle)),
                         is_next(before_m1(circle), nobody) + (circle < 2));
    serf_node_free(node);
}

TEST(an_event_that_hardly_anybody_has_is_sent_four_times_more)
{
    struct serf_config config = serf_node_config();
    config.swim.probe_interval =
        SECONDS(1000); /* nobody becomes a suspect, and messages are kept */
    struct serf_node *node = in_circle(&config, LAST);
    serf_node_receive_event(node, "rare", "", 5);
    serf_node_receive_event(node, "common", "", 6);
    serf_node_receive_event(node, "common", "", 6);
    serf_node_receive_query(node, 7, 5);
    serf_node_run(node, SECONDS(20));
    assert_silent_get(node, "rare", 1, 5);
    assert_silent_get(node, "common", 2, 1);
    assert_silent_get(node, "q", 1, 1); /* it is soon over */
    serf_node_free(node);
}

TEST(each_event_that_lacks_copies_is_sent_when_its_time_has_come)
{
    struct serf_node *node = in_circle(NULL, LAST);
    char name[16];
    for (uint64_t i = 0; i < 20; i++) { /* in several rounds */
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        serf_node_receive_event(node, name, "", 5 + i);
        serf_node_run(node, 3 * a_moment);
    }
    serf_node_run(node, SECONDS(3) / 10);
    for (uint64_t i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        assert_silent_get(node, name, 1, 1);
    }
    serf_node_free(node);
}

TEST(no_copy_is_missed_because_many_events_come_at_once)
{
    enum { EVENTS = 400 };
    struct serf_node *node = in_circle(NULL, LAST);
    for (int copy = 0; copy < CIRCLE_COUNT; copy++)
        for (uint64_t ltime = 5; ltime < 5 + EVENTS; ltime++)
            serf_node_receive_event(node, "e", "", ltime);
    serf_node_run(node, SECONDS(3));
    assert_int_equal(node->sent_count, CIRCLE_COUNT * EVENTS);
    serf_node_free(node);
}

/* More than a datagram has room for. */
TEST(all_events_that_lack_copies_at_one_time_are_sent)
{
    static const char payload[401] = {[0 ... 399] = 'x'};
    struct serf_node *node = in_circle(NULL, LAST);
    char name[16];
    for (uint64_t i = 0; i < 10; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        serf_node_receive_event(node, name, payload, 5 + i);
    }
    serf_node_run(node, SECONDS(1));
    for (uint64_t i = 0; i < 10; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        assert_silent_get(node, name, 1, 1);
    }
    serf_node_free(node);
}

/* Where events wait for bandwidth, they wait at the members before this one as well. */
TEST(copies_are_awaited_for_longer_if_events_wait)
{
    static const char payload[401] = {[0 ... 399] = 'x'};
    struct serf_config config = serf_node_config();
    config.event_bandwidth = 20000;
    struct serf_node *node = in_circle(&config, LAST);
    for (uint64_t i = 0; i < 30; i++)
        serf_node_receive_event(node, i > 0 ? "e" : "first", payload, 5 + i);
    serf_node_run(node, SECONDS(1));
    assert_silent_get(node, "first", 1, 0);
    serf_node_run(node, SECONDS(10));
    assert_silent_get(node, "first", 1, 1);
    serf_node_free(node);
}

/* --- members of Serf --- */

enum { FIRST_OF_SERF = 16 };

/* The member of cserf that stands before all of these comes last. */
static struct serf_node *with_members_of_serf(void)
{
    struct serf_node *node = serf_node_new(NULL);
    uint32_t last = follower(0, 0, FIRST_OF_SERF - 1);
    node->peers_in_overlay = true;
    for (uint32_t member = 2; member < FIRST_OF_SERF; member++)
        if (member != last)
            serf_node_receive_alive(node, member, 1);
    node->peers_in_overlay = false;
    for (uint32_t member = FIRST_OF_SERF; member <= 60; member++)
        if (between(0, member, FIRST_OF_SERF - 1) < 5)
            serf_node_receive_alive(node, member, 1);
    serf_node_receive_event(node, "before", "", 1);
    serf_node_run(node, SECONDS(1));
    node->peers_in_overlay = true;
    serf_node_receive_alive(node, last, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    return node;
}

/* Those members of Serf get a copy that have fewer members of cserf than this before them. */
static void assert_served(const struct serf_node *node, uint32_t events, uint32_t nearer)
{
    uint32_t seen[5] = {0};
    for (uint32_t member = FIRST_OF_SERF; member <= 60; member++) {
        uint32_t hosts = between(0, member, FIRST_OF_SERF - 1);
        if (hosts >= 5)
            continue;
        assert_int_equal(copies_to(node, "e", member), hosts < nearer ? events : 0);
        seen[hosts]++;
    }
    for (uint32_t hosts = 0; hosts < 4; hosts++)
        assert_true(seen[hosts] > 0); /* or this says nothing */
}

TEST(members_of_serf_get_fewer_copies_if_many_events_wait_or_time_is_short)
{
    static const struct {
        uint64_t late;
        uint32_t events, nearer;
    } rows[] = {
        {0, 1, 3}, {0, 4, 3}, {0, 5, 2}, {SECONDS(1) / 100, 5, 1}, {SECONDS(1) / 250, 5, 2}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = with_members_of_serf();
        for (uint32_t k = 0; k < rows[i].events; k++)
            serf_node_receive_event(node, "e", "", 5 + k);
        node->network->now += rows[i].late; /* the process stands still */
        serf_node_run(node, a_moment);
        assert_served(node, rows[i].events, rows[i].nearer);
        serf_node_free(node);
    }
}

TEST(a_single_member_of_serf_gets_its_copies_too)
{
    struct serf_node *node = in_circle(NULL, 8);
    uint32_t of_serf = 9;
    while (between(0, of_serf, 8) > 0) /* m1 stands right before it */
        of_serf++;
    node->peers_in_overlay = false;
    serf_node_receive_alive(node, of_serf, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "e", of_serf), 1);
    serf_node_free(node);
}

/* --- gossip beside it --- */

/* How often gossip has repeated an event of which no copy is missing. */
static uint32_t gossip_rounds(struct serf_node *node)
{
    uint32_t moments = 0;
    for (int copy = 0; copy < CIRCLE_COUNT; copy++)
        serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, SECONDS(5));
    for (uint32_t i = 0; i < node->sent_count; i++)
        moments += i == 0 || node->sent[i].at != node->sent[i - 1].at;
    return moments - 1;
}

/* One member would often be next in all three. */
TEST(in_a_small_cluster_a_message_goes_to_the_next_three_of_one_circle)
{
    for (uint32_t last = 4; last <= 7; last++) {
        struct serf_node *node = in_circle(NULL, last);
        assert_int_equal(gossip_rounds(node), 0);
        for (uint32_t member = 2; member <= last; member++)
            assert_int_equal(copies_to(node, "e", member), between(0, member, last) < 3);
        serf_node_free(node);
    }
}

TEST(in_a_small_cluster_the_next_members_are_the_three_after_those_in_doubt)
{
    struct serf_node *node = in_circle(NULL, 7);
    serf_node_receive_suspect(node, follower(0, 1, 7), 1, follower(0, 2, 7));
    node->sent_count = 0;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    for (uint32_t member = 2; member <= 7; member++)
        assert_int_equal(copies_to(node, "e", member), between(0, member, 7) < 4);
    serf_node_free(node);
}

TEST(gossip_helps_members_of_serf_in_a_small_cluster)
{
    struct serf_node *node = in_circle(NULL, 4);
    node->peers_in_overlay = false;
    serf_node_receive_alive(node, 5, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    assert_true(gossip_rounds(node) > 0);
    serf_node_free(node);
}

TEST(gossip_helps_if_more_than_two_thirds_are_of_serf)
{
    enum { OF_CSERF = 8 };
    for (uint32_t of_serf = 2 * OF_CSERF; of_serf <= 2 * OF_CSERF + 1; of_serf++) {
        struct serf_node *node = in_circle(NULL, OF_CSERF);
        node->peers_in_overlay = false;
        for (uint32_t member = OF_CSERF + 1; member <= OF_CSERF + of_serf; member++)
            serf_node_receive_alive(node, member, 1);
        serf_node_run(node, SECONDS(20));
        node->sent_count = 0;
        assert_int_equal(gossip_rounds(node) > 0, of_serf > 2 * OF_CSERF);
        uint32_t first = 0; /* copies of the first moment: then nobody serves members of Serf */
        while (first < node->sent_count && node->sent[first].at == node->sent[0].at)
            first++;
        assert_int_equal(first > CIRCLE_COUNT + 3, of_serf <= 2 * OF_CSERF);
        serf_node_free(node);
    }
}

/* --- rounds --- */

/* All at the same moment; none lacks a copy. */
static void says_many(struct serf_node *node, uint32_t count)
{
    static const char payload[401] = {[0 ... 399] = 'x'}; /* three in a datagram */
    for (uint32_t i = 0; i < count; i++) {
        uint64_t ltime = node->serf->event_clock;
        for (int copy = 0; copy < CIRCLE_COUNT; copy++)
            serf_node_receive_event(node, "e", payload, ltime);
    }
}

/* When the first message after this time was sent. */
static uint64_t next_sent(const struct serf_node *node, uint64_t after)
{
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].at > after)
            return node->sent[i].at;
    fail();
    return 0;
}

static struct serf_node *with_bandwidth(uint64_t bandwidth)
{
    struct serf_config config = serf_node_config();
    config.event_bandwidth = bandwidth;
    return in_circle(&config, LAST);
}

TEST(a_round_sends_four_datagrams_and_comes_20_ms_after_the_last)
{
    struct serf_node *node = with_bandwidth(100000000);
    uint64_t begin = node->network->now, rounds = 0;
    says_many(node, 30);
    serf_node_run(node, SECONDS(1) / 10);
    for (uint64_t at = begin - 1; rounds < 3; rounds++) {
        at = next_sent(node, at);
        assert_int_equal(at, begin + rounds * SECONDS(1) / 50);
    }
    assert_int_equal(copies_to(node, "e", follower(0, 0, LAST)), 30);
    uint32_t first_round = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        first_round += node->sent[i].at == begin;
    assert_int_equal(first_round, CIRCLE_COUNT * 4 * 3);
    serf_node_free(node);
}

/* A query is in a hurry, and so is a command that waits until its event is sent. */
TEST(in_a_burst_events_wait_for_others_for_half_a_gossip_interval)
{
    struct buffer error;
    buffer_init(&error, 256);
    for (int hurry = 0; hurry < 3; hurry++) {
        struct serf_node *node = in_circle(NULL, LAST);
        struct serf_query_parameters load = {.name = span_text("load")};
        uint64_t begin = node->network->now;
        serf_node_receive_event(node, "first", "", 5);
        serf_node_run(node, 1);
        assert_int_equal(next_sent(node, begin - 1), begin);
        serf_node_receive_event(node, "second", "", 6);
        if (hurry == 1)
            assert_true(serf_query(node->serf, node->network->now, &load, &error) > 0);
        if (hurry == 2)
            serf_user_event_awaited(node->serf, node->network->now, span_text("own"), SPAN_EMPTY,
                                    false, SECONDS(1));
        serf_node_run(node, SECONDS(1) / 5);
        assert_int_equal(next_sent(node, begin), begin + SECONDS(1) / (hurry ? 50 : 10));
        serf_node_free(node);
    }
    buffer_fini(&error);
}

TEST(a_datagram_takes_all_messages_that_have_room)
{
    static const char payload[1001] = {[0 ... 999] = 'x'};
    for (size_t size = 600; size < 680; size++) {
        struct serf_node *node = in_circle(NULL, LAST);
        struct user_event_message event = {
            .ltime = 5, .name = span_text("e"), .payload = span_make(payload, 650)};
        struct buffer bytes;
        buffer_init(&bytes, 2000);
        for (; event.ltime < 7; event.ltime++, event.payload.size = size) {
            serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
            serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
        }
        serf_node_run(node, a_moment);
        assert_int_equal(node->sent_count, 2 * CIRCLE_COUNT);
        assert_int_equal(node->sent[0].datagram == node->sent[1].datagram,
                         bytes.size + 2 * USER_MESSAGE_OVERHEAD <=
                             swim_gossip_limit(node->serf->swim));
        buffer_fini(&bytes);
        serf_node_free(node);
    }
}

TEST(a_query_goes_before_the_events_that_wait)
{
    struct serf_node *node = in_circle(NULL, LAST);
    struct serf_query_parameters load = {.name = span_text("q1")};
    struct buffer error;
    buffer_init(&error, 256);
    says_many(node, 2);
    assert_true(serf_query(node->serf, node->network->now, &load, &error) > 0);
    load.name = span_text("q2");
    assert_true(serf_query(node->serf, node->network->now, &load, &error) > 0);
    serf_node_run(node, a_moment);
    assert_string_equal(node->sent[0].name, "q1");
    assert_string_equal(node->sent[1].name, "q2");
    assert_string_equal(node->sent[2].name, "e");
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(a_round_waits_until_the_bandwidth_allows_it)
{
    enum { BANDWIDTH = 20000 };
    struct serf_node *node = with_bandwidth(BANDWIDTH);
    uint64_t begin = node->network->now, before = serf_swim_metrics(node->serf)->packet_bytes_sent;
    says_many(node, 13); /* one is left for the second round */
    serf_node_run(node, a_moment);
    uint64_t bytes = serf_swim_metrics(node->serf)->packet_bytes_sent - before;
    serf_node_run(node, SECONDS(2));
    assert_int_equal(next_sent(node, begin), begin + bytes * SECONDS(1) / BANDWIDTH);
    serf_node_free(node);
}

/* Copies for those that may lack the event are paid for as well. */
TEST(copies_that_replace_lost_ones_take_bandwidth)
{
    enum { BANDWIDTH = 1000 };
    struct serf_node *node = with_bandwidth(BANDWIDTH);
    serf_node_receive_event(node, "lost", "", 1);
    serf_node_run(node, SECONDS(1) / 5 - a_moment);
    uint64_t before = serf_swim_metrics(node->serf)->packet_bytes_sent;
    serf_node_run(node, 2 * a_moment);
    uint64_t bytes = serf_swim_metrics(node->serf)->packet_bytes_sent - before;
    uint64_t begin = serf_node_last_sent(node, SERF_USER_EVENT)->at;
    says_many(node, 1);
    serf_node_run(node, SECONDS(5));
    assert_true(bytes > 0);
    assert_int_equal(next_sent(node, begin), begin + bytes * SECONDS(1) / BANDWIDTH);
    serf_node_free(node);
}

TEST(rounds_are_rare_on_a_machine_that_lets_the_member_wait)
{
    static const uint64_t late[] = {SECONDS(1) / 20, SECONDS(2)};
    static const uint64_t spacing[] = {SECONDS(1) / 5, SECONDS(1)};
    for (int i = 0; i < 2; i++) {
        struct serf_node *node = in_circle(NULL, LAST);
        says_many(node, 13);
        node->network->now += late[i];
        uint64_t begin = node->network->now;
        serf_node_run(node, SECONDS(3));
        assert_int_equal(next_sent(node, begin), begin + spacing[i]);
        serf_node_free(node);
    }
}

/* --- what may wait --- */

enum { ROOM = 200 };

static bool sends(struct serf_node *node, const char *name, size_t size, struct buffer *error)
{
    static const uint8_t payload[USER_EVENT_SIZE_MAX];
    bool sent = serf_user_event(node->serf, node->network->now, span_text(name),
                                span_make(payload, size), false, error);
    host_drain(node->network, node->host);
    return sent;
}

TEST(own_messages_have_half_the_room_and_are_refused_beyond_it)
{
    struct serf_config config = serf_node_config();
    struct serf_query_parameters load = {.name = span_text("load")};
    struct buffer error;
    buffer_init(&error, 512);
    config.max_queue_depth = ROOM;
    struct serf_node *node = in_circle(&config, LAST);
    for (int i = 0; i < ROOM / 2; i++)
        assert_true(sends(node, "own", 1, &error));
    assert_false(sends(node, "refused", 1, &error));
    assert_string_equal(buffer_text(&error),
                        "user event not sent: 100 events and queries (3200 bytes) wait to leave "
                        "this member, the limit is 100 (2097152 bytes); send fewer a second, or "
                        "raise event_bandwidth (1000000 bytes a second)");
    assert_null(strstr(buffer_text(&node->host->events), "refused")); /* not even here */
    buffer_reset(&error);
    assert_int_equal(serf_query(node->serf, node->network->now, &load, &error), 0);
    assert_memory_equal(buffer_text(&error), "query not sent: ", 16);
    serf_node_run(node, SECONDS(1));
    assert_true(sends(node, "again", 1, &error));
    assert_int_equal(copies_to(node, "own", follower(1, 0, LAST)), ROOM / 2);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(messages_of_others_that_find_no_room_are_not_passed_on)
{
    struct serf_config config = serf_node_config();
    config.max_queue_depth = ROOM;
    struct serf_node *node = in_circle(&config, LAST);
    for (uint64_t ltime = 1; ltime <= ROOM + 1; ltime++)
        serf_node_receive_event(node, ltime <= ROOM ? "e" : "late", "", ltime);
    assert_int_equal(serf_node_count_events(node, "user late "), 1);
    serf_node_run(node, SECONDS(5));
    assert_int_equal(copies_to(node, "e", follower(1, 0, LAST)), ROOM);
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "late"), 0);
    serf_node_free(node);
}

TEST(long_messages_are_refused_before_they_take_much_memory)
{
    enum { SIZE = 9000 };
    struct serf_config config = serf_node_config();
    struct buffer error;
    size_t own = 0, others = 0;
    buffer_init(&error, 512);
    config.user_event_size_limit = USER_EVENT_SIZE_MAX;
    struct serf_node *node = in_circle(&config, LAST);
    while (own < 1000 && sends(node, "own", SIZE, &error))
        own++;
    assert_in_range(own * SIZE, (2 << 20) - SIZE, (2 << 20) + SIZE);
    for (uint64_t ltime = node->serf->event_clock; others < 600; others++, ltime++) {
        static const uint8_t payload[SIZE];
        struct user_event_message event = {
            .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
        serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
    }
    serf_node_run(node, SECONDS(60));
    size_t passed_on = own + copies_to(node, "e", follower(1, 0, LAST));
    assert_in_range(passed_on * SIZE, (4 << 20) - 3 * SIZE, (4 << 20) + SIZE);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(who_ends_sends_all_events_that_wait_immediately)
{
    struct serf_node *node = with_bandwidth(1000);
    says_many(node, 40);
    serf_flush_events(node->serf, node->network->now);
    host_drain(node->network, node->host);
    assert_int_equal(copies_to(node, "e", follower(0, 0, LAST)), 40);
    serf_node_free(node);
}
