/* Tests the ring overlay on one member: to which members it forwards events and queries, and when
 * (Serf specification, 10.3). */
#include "unit_test.h"

#include "overlay_rings.h"
#include "swim_metrics.h"

/* Returns at how many different times messages were sent. */
static uint32_t send_times(const struct serf_node *node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        count += i == 0 || node->sent[i].at != node->sent[i - 1].at;
    return count;
}

/* --- successors --- */

TEST(message_is_forwarded_to_the_successor_on_each_ring)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    uint64_t before = serf_metrics(node->serf)->messages_sent.count;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(serf_metrics(node->serf)->messages_sent.count, before + RING_COUNT);
    for (uint32_t member = 2; member <= LAST; member++)
        assert_int_equal(copies_to(node, "e", member), is_successor(member, none_skipped));
    serf_node_free(node);
}

TEST(successor_on_two_rings_gets_one_copy)
{
    struct serf_node *node = overlay_node(NULL, 11);
    assert_int_equal(nth_successor(0, 0, 11), nth_successor(2, 0, 11));
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "e", nth_successor(0, 0, 11)), 1);
    assert_int_equal(copies_to(node, "e", nth_successor(1, 0, 11)), 1);
    assert_int_equal(node->sent_count, 2);
    serf_node_free(node);
}

TEST(message_also_goes_to_the_member_after_a_suspect_successor)
{
    for (uint64_t ring = 0; ring < RING_COUNT; ring++) {
        struct serf_node *node = overlay_node(NULL, LAST);
        bool suspected[LAST + 1] = {false};
        for (uint32_t number = 0; number <= 10; number += 5) {
            serf_node_receive_suspect(node, nth_successor(ring, number, LAST), 1, 9);
            suspected[nth_successor(ring, number, LAST)] = true;
        }
        serf_node_receive_event(node, "e", "", 5);
        serf_node_run(node, a_moment);
        for (uint32_t member = 2; member <= LAST; member++)
            assert_int_equal(copies_to(node, "e", member), is_successor(member, suspected));
        serf_node_free(node);
    }
}

TEST(departed_successor_is_replaced_by_the_next_member)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    uint32_t gone = nth_successor(0, 0, LAST);
    bool dead[LAST + 1] = {false};
    dead[gone] = true;
    serf_node_receive_event(node, "before", "", 5);
    serf_node_run(node, SECONDS(1));
    serf_node_receive_dead(node, gone, 1, gone);
    serf_node_receive_event(node, "after", "", 6);
    serf_node_run(node, a_moment);
    for (uint32_t member = 2; member <= LAST; member++)
        assert_int_equal(copies_to(node, "after", member),
                         member != gone && is_successor(member, dead));
    serf_node_free(node);
}

TEST(closer_new_member_becomes_the_successor)
{
    struct serf_node *node = overlay_node(NULL, 41);
    uint32_t before = nth_successor(0, 0, 41), next = nth_successor(0, 0, 42);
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

/* The rate limit keeps a large ring with heavy churn cheap. */
TEST(neighbors_are_recomputed_at_most_every_20_us_per_member)
{
    enum { SERF_AGENTS = 10 };
    struct serf_node *node = overlay_node(NULL, LAST);
    uint64_t pause = (LAST - 1 + SERF_AGENTS) * SECONDS(1) / 50000, ltime = 5;
    node->peers_in_overlay = false;
    for (uint32_t member = 1; member <= SERF_AGENTS; member++)
        serf_node_receive_alive(node, LAST + member, 1);
    serf_node_receive_event(node, "e", "", ltime++);
    node->peers_in_overlay = true;
    serf_node_receive_alive(node, LAST + SERF_AGENTS + 1, 1);
    serf_node_run(node, pause - 1);
    serf_node_receive_event(node, "e", "", ltime++);
    assert_int_equal(node->serf->overlay.topology.member_count, LAST - 1);
    serf_node_run(node, 1);
    serf_node_receive_event(node, "e", "", ltime++);
    assert_int_equal(node->serf->overlay.topology.member_count, LAST);
    serf_node_free(node);
}

/* --- Serf agents (HashiCorp Serf agents) --- */

enum { FIRST_SERF_AGENT = 16 };

/* The overlay member that precedes all of these Serf agents joins last. */
static struct serf_node *with_serf_agents(void)
{
    struct serf_node *node = serf_node_new(NULL);
    uint32_t last = nth_successor(0, 0, FIRST_SERF_AGENT - 1);
    node->peers_in_overlay = true;
    for (uint32_t member = 2; member < FIRST_SERF_AGENT; member++)
        if (member != last)
            serf_node_receive_alive(node, member, 1);
    node->peers_in_overlay = false;
    for (uint32_t member = FIRST_SERF_AGENT; member <= 60; member++)
        if (members_between(0, member, FIRST_SERF_AGENT - 1) < 5)
            serf_node_receive_alive(node, member, 1);
    serf_node_receive_event(node, "before", "", 1);
    serf_node_run(node, SECONDS(1));
    node->peers_in_overlay = true;
    serf_node_receive_alive(node, last, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    return node;
}

/* Asserts that a Serf agent got the events if and only if fewer than `nearer` overlay members lie
 * between m1 and it. */
static void assert_served(const struct serf_node *node, uint32_t events, uint32_t nearer)
{
    uint32_t seen[5] = {};
    for (uint32_t member = FIRST_SERF_AGENT; member <= 60; member++) {
        uint32_t hosts = members_between(0, member, FIRST_SERF_AGENT - 1);
        if (hosts >= 5)
            continue;
        assert_int_equal(copies_to(node, "e", member), hosts < nearer ? events : 0);
        seen[hosts]++;
    }
    /* Otherwise the check above would be vacuous. */
    for (uint32_t hosts = 0; hosts < 4; hosts++)
        assert_true(seen[hosts] > 0);
}

TEST(serf_agents_get_fewer_copies_under_load)
{
    static const struct {
        uint64_t late;
        uint32_t events, nearer;
    } rows[] = {
        {0, 1, 3}, {0, 4, 3}, {0, 5, 2}, {SECONDS(1) / 100, 5, 1}, {SECONDS(1) / 250, 5, 2}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = with_serf_agents();
        for (uint32_t k = 0; k < rows[i].events; k++)
            serf_node_receive_event(node, "e", "", 5 + k);
        node->network->now += rows[i].late; /* The process stalls. */
        serf_node_run(node, a_moment);
        assert_served(node, rows[i].events, rows[i].nearer);
        serf_node_free(node);
    }
}

/* A Serf agent pays far more for a datagram than for a message in it. */
TEST(serf_agents_get_at_most_200_datagrams_a_second_and_no_third_copy_of_steady_traffic)
{
    struct serf_node *node = with_serf_agents();
    for (uint32_t i = 0; i < 150; i++) {
        if (i == 50)
            node->sent_count = 0;
        serf_node_receive_event(node, i < 50 || i >= 140 ? "other" : "e", "", 5 + i);
        serf_node_run(node, SECONDS(1) / 1000);
    }
    assert_served(node, 90, 2);
    assert_in_range(send_times(node), 19, 21);
    serf_node_free(node);
}

TEST(single_serf_agent_is_served)
{
    struct serf_node *node = overlay_node(NULL, 8);
    uint32_t serf_agent = 9;
    while (members_between(0, serf_agent, 8) > 0) /* until m1 is its direct predecessor */
        serf_agent++;
    node->peers_in_overlay = false;
    serf_node_receive_alive(node, serf_agent, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "e", serf_agent), 1);
    serf_node_free(node);
}

/* --- gossip fallback --- */

/* Returns the number of gossip rounds that carried an event whose overlay copies all arrived. */
static uint32_t gossip_rounds(struct serf_node *node)
{
    for (int copy = 0; copy < RING_COUNT; copy++)
        serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, SECONDS(5));
    return send_times(node) - 1;
}

/* With few members, the same one would often be the successor on all three rings. */
TEST(small_cluster_forwards_to_three_successors_on_one_ring)
{
    for (uint32_t last = 4; last <= 7; last++) {
        struct serf_node *node = overlay_node(NULL, last);
        assert_int_equal(gossip_rounds(node), 0);
        for (uint32_t member = 2; member <= last; member++)
            assert_int_equal(copies_to(node, "e", member), members_between(0, member, last) < 3);
        serf_node_free(node);
    }
}

TEST(small_cluster_does_not_count_suspects_among_the_three_successors)
{
    struct serf_node *node = overlay_node(NULL, 7);
    serf_node_receive_suspect(node, nth_successor(0, 1, 7), 1, nth_successor(0, 2, 7));
    node->sent_count = 0;
    serf_node_receive_event(node, "e", "", 5);
    serf_node_run(node, a_moment);
    for (uint32_t member = 2; member <= 7; member++)
        assert_int_equal(copies_to(node, "e", member), members_between(0, member, 7) < 4);
    serf_node_free(node);
}

TEST(small_cluster_also_gossips_to_serf_agents)
{
    struct serf_node *node = overlay_node(NULL, 4);
    node->peers_in_overlay = false;
    serf_node_receive_alive(node, 5, 1);
    serf_node_run(node, SECONDS(20));
    node->sent_count = 0;
    assert_true(gossip_rounds(node) > 0);
    serf_node_free(node);
}

TEST(gossip_takes_over_if_more_than_two_thirds_are_serf_agents)
{
    enum { OVERLAY_MEMBERS = 8 };
    for (uint32_t serf_agent = 2 * OVERLAY_MEMBERS; serf_agent <= 2 * OVERLAY_MEMBERS + 1;
         serf_agent++) {
        struct serf_node *node = overlay_node(NULL, OVERLAY_MEMBERS);
        node->peers_in_overlay = false;
        for (uint32_t member = OVERLAY_MEMBERS + 1; member <= OVERLAY_MEMBERS + serf_agent;
             member++)
            serf_node_receive_alive(node, member, 1);
        serf_node_run(node, SECONDS(20));
        node->sent_count = 0;
        assert_int_equal(gossip_rounds(node) > 0, serf_agent > 2 * OVERLAY_MEMBERS);
        /* Counts the first round, which serves no Serf agent once gossip takes over. */
        uint32_t first = 0;
        while (first < node->sent_count && node->sent[first].at == node->sent[0].at)
            first++;
        assert_int_equal(first > RING_COUNT + 3, serf_agent <= 2 * OVERLAY_MEMBERS);
        serf_node_free(node);
    }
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

TEST(steady_traffic_is_forwarded_at_once)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    for (uint32_t i = 0; i < 100; i++) {
        uint64_t received = node->network->now;
        node->sent_count = 0;
        receive_burst(node, 1);
        serf_node_run(node, SECONDS(1) / 500);
        assert_int_equal(node->sent_count, RING_COUNT);
        assert_int_equal(node->sent[0].at, received);
    }
    serf_node_free(node);
}

TEST(messages_share_datagrams_above_2000_rounds_a_second)
{
    struct serf_node *node = with_bandwidth(100000000);
    for (uint32_t i = 0; i < 1000; i++) {
        serf_node_receive_event(node, "e", "", 5 + i);
        serf_node_run(node, SECONDS(1) / 10000);
    }
    serf_node_run(node, a_moment);
    assert_int_equal(copies_to(node, "e", nth_successor(0, 0, LAST)), 1000);
    assert_in_range(send_times(node), 200, 242); /* the bucket holds 40 rounds */
    serf_node_free(node);
}

TEST(datagram_carries_all_messages_that_fit)
{
    static const char payload[1001] = {[0 ... 999] = 'x'};
    for (size_t size = 600; size < 680; size++) {
        struct serf_node *node = overlay_node(NULL, LAST);
        struct user_event_message event = {
            .ltime = 5, .name = span_text("e"), .payload = span_make(payload, 650)};
        struct buffer bytes;
        buffer_init(&bytes, 2000);
        for (; event.ltime < 7; event.ltime++, event.payload.size = size) {
            serf_message_write(&bytes, SERF_USER_EVENT, &user_event_structure, &event);
            serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
        }
        serf_node_run(node, a_moment);
        assert_int_equal(node->sent_count, 2 * RING_COUNT);
        assert_int_equal(node->sent[0].datagram == node->sent[1].datagram,
                         bytes.size + 2 * USER_MESSAGE_OVERHEAD <=
                             swim_gossip_limit(node->serf->swim));
        buffer_fini(&bytes);
        serf_node_free(node);
    }
}

TEST(queries_are_sent_before_queued_events)
{
    struct serf_node *node = overlay_node(NULL, LAST);
    struct serf_query_parameters load = {.name = span_text("q1")};
    struct buffer error;
    buffer_init(&error, 256);
    receive_burst(node, 2);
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

/* It would otherwise look newer than the events that have overtaken it through push/pull. */
TEST(event_ages_while_it_waits_in_the_backlog)
{
    struct serf_node *node = with_bandwidth(100000);
    uint64_t began = node->network->now;
    receive_burst(node, 400);
    serf_node_run(node, SECONDS(3));
    assert_int_equal(node->sent[0].age, 0);
    const struct sent_serf_message *last = &node->sent[node->sent_count - 1];
    assert_true(last->at - began > SECONDS(2));
    assert_int_equal(last->age, (last->at - began) / NANOSECONDS_PER_US);
    serf_node_free(node);
}

TEST(backlog_is_sent_at_event_bandwidth_whatever_its_value)
{
    for (uint64_t bandwidth = 100000; bandwidth <= 10000000; bandwidth *= 10) {
        struct serf_node *node = with_bandwidth(bandwidth);
        uint64_t before = serf_swim_metrics(node->serf)->packet_bytes_sent;
        receive_burst(node, 1000);
        serf_node_run(node, SECONDS(1) / 10);
        uint64_t bytes = serf_swim_metrics(node->serf)->packet_bytes_sent - before;
        uint64_t allowed = bandwidth * (SECONDS(1) / 10 + OVERLAY_BURST) / SECONDS(1);
        assert_in_range(bytes, allowed - 1, allowed + RING_COUNT * 1400);
        serf_node_free(node);
    }
}

TEST(rounds_slow_down_when_timers_fire_late)
{
    static const uint64_t late[] = {SECONDS(1) / 20, SECONDS(2)};
    static const uint64_t cost[] = {SECONDS(1) / 5, SECONDS(1)};
    for (int i = 0; i < 2; i++) {
        struct serf_node *node = with_bandwidth(100000000);
        receive_burst(node, 16 * 3 + 1); /* One event is left for the second round. */
        node->network->now += late[i];
        uint64_t begin = node->network->now;
        serf_node_run(node, SECONDS(3));
        assert_int_equal(next_sent(node, begin), begin + cost[i] - OVERLAY_BURST);
        serf_node_free(node);
    }
}

TEST(traffic_is_urgent_while_events_pass_over_the_overlay)
{
    for (int in_overlay = 0; in_overlay < 2; in_overlay++) {
        struct serf_node *node = serf_node_new(NULL);
        node->peers_in_overlay = in_overlay;
        serf_node_add_peers(node, 5);
        assert_false(serf_has_urgent_traffic(node->serf));
        receive_burst(node, 1);
        serf_node_run(node, a_moment);
        assert_int_equal(serf_has_urgent_traffic(node->serf), in_overlay);
        serf_node_free(node);
    }
}

/* --- queue limits --- */

enum { QUEUE_DEPTH = 200 };

static bool send_event(struct serf_node *node, const char *name, size_t size, struct buffer *error)
{
    static const uint8_t payload[USER_EVENT_SIZE_MAX];
    bool sent = serf_user_event(node->serf, node->network->now, span_text(name),
                                span_make(payload, size), false, error);
    host_drain(node->network, node->host);
    return sent;
}

TEST(local_messages_are_rejected_when_the_queue_is_half_full)
{
    struct serf_config config = serf_node_config();
    struct serf_query_parameters load = {.name = span_text("load")};
    struct buffer error;
    buffer_init(&error, 512);
    config.max_queue_depth = QUEUE_DEPTH;
    struct serf_node *node = overlay_node(&config, LAST);
    for (int i = 0; i < QUEUE_DEPTH / 2; i++)
        assert_true(send_event(node, "own", 1, &error));
    assert_false(send_event(node, "refused", 1, &error));
    assert_string_equal(buffer_text(&error),
                        "user event not sent: 100 events and queries (4000 bytes) are queued on "
                        "this member, and the limit is 100 (2097152 bytes); lower the send rate, "
                        "or raise event_bandwidth (1000000 bytes per second)");
    /* It is not delivered locally either. */
    assert_null(strstr(buffer_text(&node->host->events), "refused"));
    buffer_reset(&error);
    assert_int_equal(serf_query(node->serf, node->network->now, &load, &error), 0);
    assert_memory_equal(buffer_text(&error), "query not sent: ", 16);
    serf_node_run(node, SECONDS(1));
    assert_true(send_event(node, "again", 1, &error));
    assert_int_equal(copies_to(node, "own", nth_successor(1, 0, LAST)), QUEUE_DEPTH / 2);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(refusal_names_the_limit_that_binds)
{
    static const struct {
        uint64_t bandwidth, late;
        bool has_serf_agent;
        const char *advice;
    } rows[] = {
        {10000, 0, false, "or raise event_bandwidth"},
        {10000, 0, true, "or raise event_bandwidth"},
        {100000000, SECONDS(1) / 10, false, "limited by this member's CPU"},
        {100000000, 0, true, "limited by the Serf agents"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct serf_node *node = with_bandwidth(rows[i].bandwidth);
        BUFFER(error, 512);
        node->peers_in_overlay = !rows[i].has_serf_agent;
        serf_node_receive_alive(node, LAST + 1, 1);
        serf_node_run(node, SECONDS(20));
        receive_burst(node, 100);
        node->network->now += rows[i].late;
        serf_node_run(node, 1);
        while (send_event(node, "own", 1, &error))
            continue;
        assert_non_null(strstr(buffer_text(&error), rows[i].advice));
        serf_node_free(node);
    }
}

TEST(remote_messages_are_not_forwarded_when_the_queue_is_full)
{
    struct serf_config config = serf_node_config();
    config.max_queue_depth = QUEUE_DEPTH;
    struct serf_node *node = overlay_node(&config, LAST);
    for (uint64_t ltime = 1; ltime <= QUEUE_DEPTH + 1; ltime++)
        serf_node_receive_event(node, ltime <= QUEUE_DEPTH ? "e" : "late", "", ltime);
    assert_int_equal(serf_node_count_events(node, "user late "), 1);
    serf_node_run(node, SECONDS(5));
    assert_int_equal(copies_to(node, "e", nth_successor(1, 0, LAST)), QUEUE_DEPTH);
    assert_int_equal(serf_node_count_sent(node, SERF_USER_EVENT, "late"), 0);
    serf_node_free(node);
}

TEST(queue_is_also_limited_in_bytes)
{
    enum { SIZE = 9000 };
    struct serf_config config = serf_node_config();
    struct buffer error;
    size_t own = 0, others = 0;
    buffer_init(&error, 512);
    config.user_event_size_limit = USER_EVENT_SIZE_MAX;
    struct serf_node *node = overlay_node(&config, LAST);
    while (own < 1000 && send_event(node, "own", SIZE, &error))
        own++;
    assert_in_range(own * SIZE, (2 << 20) - 2 * SIZE, (2 << 20) + SIZE);
    for (uint64_t ltime = node->serf->clocks.event; others < 600; others++, ltime++) {
        static const uint8_t payload[SIZE];
        struct user_event_message event = {
            .ltime = ltime, .name = span_text("e"), .payload = span_make(payload, SIZE)};
        serf_node_receive(node, SERF_USER_EVENT, &user_event_structure, &event);
    }
    serf_node_run(node, SECONDS(60));
    size_t forwarded = own + copies_to(node, "e", nth_successor(1, 0, LAST));
    assert_in_range(forwarded * SIZE, (4 << 20) - 3 * SIZE, (4 << 20) + SIZE);
    buffer_fini(&error);
    serf_node_free(node);
}

TEST(shutdown_flushes_all_queued_events)
{
    struct serf_node *node = with_bandwidth(1000);
    receive_burst(node, 40);
    serf_flush_events(node->serf, node->network->now);
    host_drain(node->network, node->host);
    assert_int_equal(copies_to(node, "e", nth_successor(0, 0, LAST)), 40);
    serf_node_free(node);
}
