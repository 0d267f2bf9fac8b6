/* Tests how the ring overlay repairs losses: a member retransmits a message to each predecessor
 * whose copy did not arrive (Serf specification, 10.3). */
#include "unit_test.h"

#include "overlay_rings.h"
#include "swim_metrics.h"

#include <stdio.h>

/* --- lost copies --- */

/* Returns the predecessor of m1 on this ring. */
static uint32_t predecessor(uint64_t ring)
{
    return nth_successor(ring, LAST - 2, LAST);
}

/* Asserts that each successor got one copy and each predecessor got `copies` retransmissions. The
 * first `received` predecessors get none, because a copy from an unknown address is credited to
 * them. */
static void assert_resent_to_predecessors(const struct serf_node *node, const char *name,
                                          uint64_t received, uint32_t copies)
{
    for (uint32_t member = 2; member <= LAST; member++) {
        bool silent = false;
        for (uint64_t ring = received; ring < RING_COUNT; ring++)
            silent |= member == predecessor(ring);
        assert_int_equal(copies_to(node, name, member),
                         is_successor(member, none_skipped) + silent * copies);
    }
}

TEST(message_is_resent_to_each_predecessor_whose_copy_is_missing)
{
    struct serf_config config = serf_node_config();
    config.disabled_mechanisms = SERF_MECHANISM_UNCONFIRMED_EVENTS;
    struct serf_node *node = overlay_node(&config, LAST);
    for (int copies = 1; copies <= 4; copies++) {
        node->sent_count = 0;
        for (int i = 0; i < copies; i++)
            serf_node_receive_event(node, "e", "", 5 + (uint64_t)copies);
        serf_node_run(node, SECONDS(1) / 5 - a_moment);
        /* The other copies may still arrive. */
        assert_resent_to_predecessors(node, "e", (uint64_t)copies, 0);
        serf_node_run(node, 2 * a_moment);
        assert_resent_to_predecessors(node, "e", (uint64_t)copies, 1);
        serf_node_run(node, SECONDS(2));
        assert_resent_to_predecessors(node, "e", (uint64_t)copies, 1); /* only once */
    }
    serf_node_free(node);
}

TEST(predecessor_that_sent_its_copy_gets_no_retransmission)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    struct user_event_message event = {.ltime = 5, .name = span_text("e")};
    struct buffer bytes;
    buffer_init(&bytes, 1024);
    buffer_append_u8(&bytes, MESSAGE_USER);
    serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
    char address[16];
    snprintf(address, sizeof address, "10.0.0.%u", predecessor(2));
    for (int i = 0; i < 2; i++) /* a duplicate from the same sender */
        host_deliver_from(node->network, node->host, address, buffer_span(&bytes));
    buffer_fini(&bytes);
    serf_node_run(node, SECONDS(1));
    for (uint64_t ring = 0; ring < RING_COUNT; ring++)
        assert_int_equal(copies_to(node, "e", predecessor(ring)),
                         is_successor(predecessor(ring), none_skipped) + (ring < 2));
    serf_node_free(node);
}

TEST(event_with_few_copies_or_no_later_event_is_resent_four_more_times)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    serf_node_receive_event(node, "rare", "", 5);
    serf_node_receive_event(node, "common", "", 6);
    serf_node_receive_event(node, "common", "", 6);
    for (uint64_t ltime = 7; ltime < 15; ltime++) /* push those two out of the tail */
        for (int copy = 0; copy < RING_COUNT; copy++)
            serf_node_receive_event(node, "complete", "", ltime);
    serf_node_receive_event(node, "last", "", 15);
    serf_node_receive_event(node, "last", "", 15);
    serf_node_receive_query(node, 7, 5);
    serf_node_run(node, SECONDS(20));
    assert_resent_to_predecessors(node, "last", 2, 5);
    assert_resent_to_predecessors(node, "rare", 1, 5);
    assert_resent_to_predecessors(node, "common", 2, 1);
    assert_resent_to_predecessors(node, "q", 1, 1); /* Queries expire too soon to be repeated. */
    serf_node_free(node);
}

TEST(each_event_with_missing_copies_is_resent_at_its_own_deadline)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    char name[16];
    for (uint64_t i = 0; i < 20; i++) { /* spread over several rounds */
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        serf_node_receive_event(node, name, "", 5 + i);
        serf_node_run(node, 3 * a_moment);
    }
    serf_node_run(node, SECONDS(3) / 10);
    for (uint64_t i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        assert_resent_to_predecessors(node, name, 1, 1);
    }
    serf_node_free(node);
}

TEST(burst_of_events_causes_no_spurious_retransmission)
{
    enum { EVENTS = 400 };
    struct serf_node *node = overlay_node(NULL, LAST);
    for (int copy = 0; copy < RING_COUNT; copy++)
        for (uint64_t ltime = 5; ltime < 5 + EVENTS; ltime++)
            serf_node_receive_event(node, "e", "", ltime);
    serf_node_run(node, SECONDS(3));
    assert_int_equal(node->sent_count, RING_COUNT * EVENTS);
    serf_node_free(node);
}

/* Together the events do not fit in one datagram. */
TEST(all_events_due_at_the_same_time_are_resent)
{
    static const char payload[401] = {[0 ... 399] = 'x'};
    struct serf_node *node = overlay_node(NULL, LAST);
    char name[16];
    for (uint64_t i = 0; i < 10; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        serf_node_receive_event(node, name, payload, 5 + i);
    }
    serf_node_run(node, SECONDS(1));
    for (uint64_t i = 0; i < 10; i++) {
        snprintf(name, sizeof name, "e%u", (unsigned)i);
        assert_resent_to_predecessors(node, name, 1, 1);
    }
    serf_node_free(node);
}

/* If events queue for bandwidth here, they also queue at the predecessors. */
TEST(retransmission_timeout_grows_with_the_send_queue)
{
    static const char payload[401] = {[0 ... 399] = 'x'};
    struct serf_config config = serf_node_config();
    config.event_bandwidth = 20000;
    config.disabled_mechanisms = SERF_MECHANISM_UNCONFIRMED_EVENTS;
    struct serf_node *node = overlay_node(&config, LAST);
    for (uint64_t i = 0; i < 30; i++)
        serf_node_receive_event(node, i > 0 ? "e" : "first", payload, 5 + i);
    serf_node_run(node, SECONDS(1));
    assert_resent_to_predecessors(node, "first", 1, 0);
    serf_node_run(node, SECONDS(10));
    assert_resent_to_predecessors(node, "first", 1, 1);
    serf_node_free(node);
}

/* --- send rounds --- */

/* Delivers `count` events at the same instant, each with all of its copies. */
static void receive_burst(struct serf_node *node, uint32_t count)
{
    static const char payload[401] = {[0 ... 399] = 'x'}; /* Three fit in a datagram. */
    for (uint32_t i = 0; i < count; i++) {
        uint64_t ltime = node->serf->clocks.event;
        for (int copy = 0; copy < RING_COUNT; copy++)
            serf_node_receive_event(node, "e", payload, ltime);
    }
}

/* Returns the time of the first message sent after `after`. */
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
    return overlay_node(&config, LAST);
}

/* Repairs share the bandwidth limit with first transmissions. */
TEST(retransmissions_count_against_the_bandwidth_limit)
{
    enum { BANDWIDTH = 1000 };
    struct serf_node *node = with_bandwidth(BANDWIDTH);
    serf_node_receive_event(node, "lost", "", 1);
    serf_node_run(node, SECONDS(1) / 5 - a_moment);
    uint64_t before = serf_swim_metrics(node->serf)->packet_bytes_sent;
    serf_node_run(node, 2 * a_moment);
    uint64_t bytes = serf_swim_metrics(node->serf)->packet_bytes_sent - before;
    uint64_t begin = serf_node_last_sent(node, SERF_USER_EVENT)->at;
    receive_burst(node, 1);
    serf_node_run(node, SECONDS(5));
    assert_true(bytes > 0);
    assert_int_equal(next_sent(node, begin),
                     begin + bytes * SECONDS(1) / BANDWIDTH - OVERLAY_BURST);
    serf_node_free(node);
}

/* No agent sends an event this large, but a peer's message may have any size. */
TEST(event_without_space_for_an_age_is_repeated_as_it_is)
{
    static const uint8_t payload[OVERLAY_MESSAGE_MAX];
    struct user_event_message event = {
        .ltime = 1, .name = span_text("large"), .payload = span_make(payload, sizeof payload)};
    BUFFER(encoded, USER_MESSAGE_MAX);
    serf_message_write(&encoded, SERF_USER_EVENT, &user_event_structure, &event);
    event.payload.size -= encoded.size - OVERLAY_MESSAGE_MAX;
    struct serf_config config = serf_node_config();
    config.swim.probe_interval = SECONDS(3600); /* forwarded events are kept for some intervals */
    struct serf_node *node = overlay_node(&config, LAST);
    serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
    serf_node_run(node, SECONDS(1));
    node->sent_count = 0;
    serf_node_run(node, SECONDS(5));
    assert_true(serf_node_count_sent(node, SERF_USER_EVENT, "large") > 0);
    serf_node_free(node);
}
