/* When a member exchanges states with others, and what it makes of what they hold
 * (src/swim/push_pull.c). */
#include "unit_test.h"

#include "swim_node.h"
#include "message.h"
#include "stream.h"

#include <stdio.h>

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* --- member lists of others --- */

static void begin_list(struct buffer *list, uint32_t members, bool join)
{
    struct push_pull_header header = {.nodes = members, .user_state_size = 1, .join = join};
    buffer_init(list, 16 * 1024 * 1024);
    message_write(list, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
}

static void add_member_at(struct buffer *list, uint32_t member, uint32_t place,
                          enum node_state state, uint8_t protocol_min)
{
    char name[16];
    uint8_t address[4] = {10, 0, (uint8_t)(place >> 8), (uint8_t)place};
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

/* The list and the state of the Serf layer, one byte, come on this stream. */
static void end_list(struct swim_node *node, struct buffer *list, uint32_t stream)
{
    buffer_append_u8(list, 's');
    swim_stream_data(node->swim, stream, buffer_span(list));
    buffer_fini(list);
    swim_node_drain(node);
}

static void hears_list(struct swim_node *node, uint32_t stream, uint32_t first, uint32_t last,
                       bool join)
{
    struct buffer list;
    begin_list(&list, last - first + 1, join);
    for (uint32_t member = first; member <= last; member++)
        add_member(&list, member, NODE_ALIVE, 1);
    end_list(node, &list, stream);
}

static uint32_t calls(struct swim_node *node)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.2", 7946);
    uint32_t stream = swim_join(node->swim, &to, S(1), node->swim->config.tcp_timeout);
    swim_stream_opened(node->swim, stream);
    swim_node_drain(node);
    return stream;
}

static uint32_t is_called(struct swim_node *node)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.2", 7946);
    return swim_stream_accepted(node->swim, &from);
}

/* --- joins --- */

TEST(a_join_reports_the_living_members_that_it_brought)
{
    struct swim_node *node = swim_node_new(1, NULL);
    struct buffer list;
    swim_node_receive_alive(node, 3, 1);
    uint32_t stream = calls(node);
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

TEST(a_join_to_members_that_cannot_speak_with_this_one_fails)
{
    for (uint8_t protocol_min = 2; protocol_min <= 3; protocol_min++) { /* this one speaks 2 */
        struct swim_node *node = swim_node_new(1, NULL);
        struct buffer list;
        uint32_t stream = calls(node);
        begin_list(&list, 1, false);
        add_member(&list, 2, NODE_ALIVE, protocol_min);
        end_list(node, &list, stream);
        assert_int_equal(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.ok, protocol_min == 2);
        swim_node_free(node);
    }
}

/* As through a Service: what it has said comes in again, and what it answers to that. */
TEST(a_join_that_leads_back_to_the_member_itself_says_so)
{
    for (int led_back = 0; led_back < 2; led_back++) {
        struct swim_node *node = swim_node_new(1, NULL);
        struct buffer sent;
        uint32_t stream = calls(node);
        buffer_init(&sent, 4096);
        buffer_append_span(&sent, buffer_span(&node->written));
        if (led_back) {
            swim_stream_data(node->swim, is_called(node), buffer_span(&sent));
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

/* --- the own list --- */

TEST(a_list_begins_with_the_member_itself_and_has_all_that_it_knows)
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
    calls(node);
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

static void hears_of(struct swim_node *node, uint32_t member, uint32_t place, enum node_state state)
{
    struct buffer list;
    begin_list(&list, 1, false);
    add_member_at(&list, member, place, state, 1);
    end_list(node, &list, is_called(node));
}

TEST(the_end_of_an_earlier_instance_is_not_that_of_the_present_one)
{
    static const enum node_state ends[] = {NODE_SUSPECT, NODE_DEAD, NODE_LEFT};
    for (size_t i = 0; i < 3; i++) {
        struct swim_node *node = swim_node_new(1, NULL);
        swim_node_add_peers(node, 3);
        hears_of(node, 2, 102, ends[i]);
        assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        hears_of(node, 2, 2, ends[i]);
        assert_int_not_equal(swim_node_state_of(node, 2), NODE_ALIVE);
        swim_node_free(node);
    }
}

TEST(a_member_that_is_listed_as_dead_elsewhere_refutes_and_asks_there)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_add_peers(node, 3);
    hears_of(node, 1, 101, NODE_DEAD);
    assert_int_equal(swim_incarnation(node->swim), 2);
    assert_true(timer_armed(&node->swim->move.inquiry.timer));
    swim_node_free(node);
}

/* Others have forgotten it by now: it died during a partition, which this peer has not noticed yet. */
TEST(an_unknown_suspect_is_taken_in_by_a_newcomer_only)
{
    struct swim_node *node = swim_node_new(1, NULL);
    swim_node_receive_state(node, 5, 1, NODE_SUSPECT);
    assert_int_equal(swim_node_state_of(node, 5), NODE_SUSPECT);
    swim_node_receive_state(node, 6, 1, NODE_SUSPECT);
    assert_int_equal(member_table_find(&node->core.table, span_text("m6")), MEMBER_NONE);
    swim_node_free(node);
}

TEST(a_long_list_leaves_time_for_other_work)
{
    enum { MEMBERS = 3000 };
    struct swim_node *node = swim_node_new(1, NULL);
    uint32_t stream = calls(node), known = node->core.table.swim_count;
    hears_list(node, stream, 2, MEMBERS + 1, false);
    swim_stream_failed(node->swim, stream, "connection reset by peer"); /* it has all */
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

TEST(a_hundred_and_twenty_seven_lists_are_merged_at_once)
{
    struct swim_node *node = swim_node_new(1, NULL);
    for (uint32_t i = 1; i <= 128; i++) {
        swim_node_clear(node);
        uint32_t stream = is_called(node);
        hears_list(node, stream, 2, 1100, false);
        assert_int_equal(node->written.size > 0, i < 128); /* the answer */
        assert_int_equal(node->closed, stream);
    }
    swim_node_run(node, S(1));
    hears_list(node, is_called(node), 2, 3, false);
    assert_true(node->written.size > 0);
    swim_node_free(node);
}

/* --- when states are exchanged --- */

TEST(who_leaves_exchanges_no_states)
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

TEST(without_exchanges_arrivals_cause_none)
{
    for (uint64_t interval = 0; interval <= S(30); interval += S(30)) {
        struct swim_config config;
        swim_config_lan(&config);
        config.push_pull_interval = interval;
        struct swim_node *node = swim_node_new(1, &config);
        node->auto_ack = true;
        for (uint32_t member = 2; member <= 5; member++)
            swim_node_receive_alive(node, member, 1);
        swim_node_run(node, S(10));
        assert_int_equal(node->opened_count, interval ? 1 : 0);
        swim_node_free(node);
    }
}

TEST(where_gossip_goes_to_all_others_arrivals_cause_no_exchange)
{
    struct swim_node *node = swim_node_new(1, NULL);
    node->auto_ack = true;
    for (uint32_t member = 2; member <= 4; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_run(node, S(10));
    assert_int_equal(node->opened_count, 0);
    swim_node_free(node);
}

/* What a member that had no others learns from a state is not passed on. What it was about to say
 * is void all the same. */
TEST(who_is_alive_again_by_a_state_is_no_longer_said_to_be_dead)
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
