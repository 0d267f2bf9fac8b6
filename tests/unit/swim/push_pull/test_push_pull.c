/* Tests push/pull in the membership layer: when it runs, what a member sends, and how it merges the
 * remote state. */
#include "unit_test.h"

#include "swim_node.h"
#include "message.h"
#include "stream.h"

#include <stdio.h>

#define S(n) ((uint64_t)(n) * NANOSECONDS_PER_S)

/* --- remote member lists --- */

static void begin_list(struct buffer *list, uint32_t members, bool join)
{
    struct push_pull_header header = {.nodes = members, .user_state_size = 1, .join = join};
    buffer_init(list, 16 * 1024 * 1024);
    message_write(list, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
}

static void add_member_at(struct buffer *list, uint32_t member, uint32_t host_number,
                          enum node_state state, uint8_t protocol_min)
{
    char name[16];
    uint8_t address[4] = {10, 0, (uint8_t)(host_number >> 8), (uint8_t)host_number};
    uint8_t versions[VERSIONS_SIZE] = {
        protocol_min, 5, protocol_min < 2 ? 2 : protocol_min, 2, 5, 5};
    snprintf(name, sizeof name, "m%u", member);
    struct push_node_state entry = {.name = span_text(name),
                                    .address = span_make(address, 4),
                                    .port = 7946,
                                    .incarnation = 1,
                                    .state = state,
                                    .versions = span_make(versions, VERSIONS_SIZE)};
    msgpack_write_structure(list, &push_node_state_structure, MSGPACK_GOSSIP, &entry);
}

static void add_member(struct buffer *list, uint32_t member, enum node_state state,
                       uint8_t protocol_min)
{
    add_member_at(list, member, member, state, protocol_min);
}

/* Appends a one-byte user state, and delivers the list on `stream`. */
static void end_list(struct swim_node *node, struct buffer *list, uint32_t stream)
{
    buffer_append_u8(list, 's');
    swim_stream_data(node->swim, stream, buffer_span(list));
    buffer_fini(list);
    swim_node_drain(node);
}

static void receive_list(struct swim_node *node, uint32_t stream, uint32_t first, uint32_t last,
                         bool join)
{
    struct buffer list;
    begin_list(&list, last - first + 1, join);
    for (uint32_t member = first; member <= last; member++)
        add_member(&list, member, NODE_ALIVE, 1);
    end_list(node, &list, stream);
}

static uint32_t open_join(struct swim_node *node)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.2", 7946);
    uint32_t stream = swim_join(node->swim, &to, S(1), node->swim->config.tcp_timeout);
    swim_stream_opened(node->swim, stream);
    swim_node_drain(node);
    return stream;
}

static uint32_t accept_stream(struct swim_node *node)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.2", 7946);
    return swim_stream_accepted(node->swim, &from);
}

/* --- joins --- */

TEST(join_reports_the_number_of_new_live_members)
{
    struct swim_node *node = swim_node_new(1, NULL);
    struct buffer list;
    swim_node_receive_alive(node, 3, 1);
    uint32_t stream = open_join(node);
    begin_list(&list, 5, false);
    for (uint32_t member = 1; member <= 4; member++)
        add_member(&list, member, NODE_ALIVE, 1);
    add_member(&list, 5, NODE_DEAD, 1);
    end_list(node, &list, stream);
    const struct effect *done = swim_node_report(node, EFFECT_SWIM_JOIN_DONE);
    assert_int_equal(done->join.stream, stream);
    assert_true(done->join.ok && !done->join.self);
    assert_int_equal(done->join.new_members, 2);
    swim_node_free(node);
}

TEST(join_fails_if_protocol_versions_are_incompatible)
{
    /* The node speaks version 2. */
    for (uint8_t protocol_min = 2; protocol_min <= 3; protocol_min++) {
        struct swim_node *node = swim_node_new(1, NULL);
        struct buffer list;
        uint32_t stream = open_join(node);
        begin_list(&list, 1, false);
        add_member(&list, 2, NODE_ALIVE, protocol_min);
        end_list(node, &list, stream);
        assert_int_equal(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.ok, protocol_min == 2);
        swim_node_free(node);
    }
}

/* A Kubernetes Service can route a join back to its sender, which then receives its own request and
 * its own reply. */
TEST(join_detects_a_connection_to_itself)
{
    for (int led_back = 0; led_back < 2; led_back++) {
        struct swim_node *node = swim_node_new(1, NULL);
        struct buffer sent;
        uint32_t stream = open_join(node);
        buffer_init(&sent, 4096);
        buffer_append_span(&sent, buffer_span(&node->written));
        if (led_back) {
            swim_stream_data(node->swim, accept_stream(node), buffer_span(&sent));
            swim_node_drain(node);
            buffer_reset(&sent);
            buffer_append_span(&sent, buffer_span(&node->written));
        }
        swim_stream_data(node->swim, stream, buffer_span(&sent));
        swim_node_drain(node);
        assert_int_equal(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.self, led_back);
        buffer_fini(&sent);
        swim_node_free(node);
    }
}

/* --- the local member list --- */

TEST(local_state_starts_with_self_and_lists_all_known_members)
{
    static const enum node_state states[] = {NODE_ALIVE, NODE_ALIVE, NODE_SUSPECT, NODE_DEAD,
                                             NODE_LEFT};
    struct swim_node *node = swim_node_new(1, NULL);
    struct push_pull_reader reader;
    struct push_node_state entry;
    swim_node_add_peers(node, 5);
    swim_node_receive_suspect(node, 3, 1, 2);
    swim_node_receive_dead(node, 4, 1, 2);
    swim_node_receive_dead(node, 5, 1, 5);
    open_join(node);
    assert_true(push_pull_open(&reader, buffer_span(&node->written)));
    assert_true(reader.header.join);
    assert_int_equal(reader.header.nodes, 5);
    for (uint32_t member = 1; member <= 5; member++) {
        char name[16];
        snprintf(name, sizeof name, "m%u", member);
        assert_true(push_pull_next(&reader, &entry));
        assert_true(span_equal_text(entry.name, name));
        assert_int_equal(entry.state, states[member - 1]);
        assert_int_equal(entry.incarnation, 1);
    }
    assert_false(push_pull_next(&reader, &entry));
    swim_node_free(node);
}

/* --- merging --- */

static void receive_member(struct swim_node *node, uint32_t member, uint32_t host_number,
                           enum node_state state)
{
    struct buffer list;
    begin_list(&list, 1, false);
    add_member_at(&list, member, host_number, state, 1);
    end_list(node, &list, accept_stream(node));
}

TEST(death_at_a_previous_address_does_not_affect_the_current_instance)
{
    static const enum node_state ends[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT};
    for (size_t i = 0; i < 3; i++) {
        struct swim_node *node = swim_node_new(1, NULL);
        swim_node_add_peers(node, 3);
        receive_member(node, 2, 102, ends[i]);
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        assert_int_equal(node->swim->departure_check.count, 0);
        receive_member(node, 2, 2, ends[i]);
        if (ends[i] == NODE_LEFT)
            assert_int_equal(node->swim->departure_check.count, 1);
        else
            assert_int_equal(swim_node_state_of(node, 2), NODE_SUSPECT);
        swim_node_free(node);
    }
}

TEST(dead_entry_for_self_at_another_address_is_refuted_and_probed)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_add_peers(node, 3);
    receive_member(node, 1, 101, NODE_DEAD);
    assert_int_equal(local_incarnation(node->swim), 2);
    assert_true(timer_armed(&node->swim->address_conflict.local.probe.timer));
    swim_node_free(node);
}

/* The member died during a partition and the cluster has reaped it, but this peer has not detected
 * the failure yet. */
TEST(unknown_suspect_is_added_only_by_a_member_that_is_new_or_without_peers)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_receive_state(node, 5, 1, NODE_SUSPECT);
    assert_int_equal(swim_node_state_of(node, 5), NODE_SUSPECT);
    swim_node_receive_state(node, 7, 1, NODE_SUSPECT);
    assert_int_equal(swim_node_state_of(node, 7), NODE_SUSPECT);
    swim_node_run(node, 30 * NANOSECONDS_PER_S);
    swim_node_receive_state(node, 8, 1, NODE_ALIVE);
    swim_node_receive_state(node, 6, 1, NODE_SUSPECT);
    assert_int_equal(member_table_find(&node->core.table, span_text("m6")), MEMBER_NONE);
    swim_node_free(node);
}

TEST(long_member_list_is_merged_in_slices)
{
    enum { MEMBERS = 3000 };
    struct swim_node *node = swim_node_new(1, NULL);
    uint32_t stream = open_join(node), known = node->core.table.swim_count;
    receive_list(node, stream, 2, MEMBERS + 1, false);
    /* Harmless, since the whole list has arrived. */
    swim_stream_failed(node->swim, stream, ERROR_UNSPECIFIED, "connection reset by peer");
    while (node->reports[EFFECT_SWIM_JOIN_DONE].count == 0) {
        assert_true(node->core.table.swim_count - known <= MERGE_SLICE);
        known = node->core.table.swim_count;
        assert_true(timer_heap_next(&node->core.timers) <= node->core.now);
        swim_fire(node->swim, timer_heap_expire(&node->core.timers, node->core.now));
        swim_node_drain(node);
    }
    assert_int_equal(node->core.table.swim_count, 1 + MEMBERS);
    assert_int_equal(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.new_members, MEMBERS);
    swim_node_free(node);
}

TEST(at_most_127_member_lists_are_merged_concurrently)
{
    struct swim_node *node = swim_node_new(1, NULL);
    for (uint32_t i = 1; i <= 128; i++) {
        swim_node_clear(node);
        uint32_t stream = accept_stream(node);
        receive_list(node, stream, 2, 1100, false);
        assert_int_equal(node->written.size > 0, i < 128); /* the reply */
        assert_int_equal(node->closed, stream);
    }
    swim_node_run(node, S(1));
    receive_list(node, accept_stream(node), 2, 3, false);
    assert_true(node->written.size > 0);
    swim_node_free(node);
}

/* --- triggers --- */

TEST(leaving_member_starts_no_push_pull)
{
    for (int leaves = 0; leaves < 2; leaves++) {
        struct swim_node *node = swim_node_new(1, NULL);
        swim_node_add_peers(node, 3);
        node->auto_ack = true;
        if (leaves)
            swim_leave(node->swim, S(5));
        swim_node_run(node, S(60));
        assert_int_equal(node->opened_count > 0, !leaves);
        swim_node_free(node);
    }
}

TEST(zero_push_pull_interval_disables_anti_entropy)
{
    for (uint64_t interval = 0; interval <= S(30); interval += S(30)) {
        struct swim_config config;
        swim_config_lan(&config);
        config.push_pull_interval = interval;
        struct swim_node *node = swim_node_new(1, &config);
        node->auto_ack = true;
        for (uint32_t member = 2; member <= 7; member++)
            swim_node_receive_alive(node, member, 1);
        swim_node_run(node, S(10));
        assert_int_equal(node->opened_count, interval ? 1 : 0);
        swim_node_free(node);
    }
}

TEST(joins_trigger_no_push_pull_while_gossip_reaches_every_member_directly)
{
    struct swim_node *node = swim_node_new(1, NULL);
    node->auto_ack = true;
    for (uint32_t member = 2; member <= 4; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_run(node, S(10));
    assert_int_equal(node->opened_count, 0);
    swim_node_free(node);
}

/* A member without live peers does not rebroadcast what it merges, but the merge must still
 * invalidate its queued broadcasts. */
TEST(alive_state_from_push_pull_cancels_a_queued_dead_message)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_receive_alive(node, 2, 1);
    swim_node_receive_dead(node, 2, 1, 3);
    swim_node_receive_state(node, 2, 2, NODE_ALIVE);
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    swim_node_clear(node);
    swim_node_run(node, S(5));
    assert_int_equal(swim_node_count_sent(node, MESSAGE_DEAD, 2), 0);
    swim_node_free(node);
}
