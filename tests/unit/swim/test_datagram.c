/* Tests how a member packs messages into datagrams, and how it logs malformed ones. */
#include "unit_test.h"

#include "swim_node.h"
#include "datagram.h"
#include "swim_internal.h"

#include <string.h>

#define S(n) ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Returns a node that sends only gossip, in datagrams of at most `bytes`. */
static struct swim_node *with_datagrams_of(uint32_t bytes)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    config.udp_buffer_size = bytes;
    return swim_node_new(1, &config);
}

static uint32_t largest(const struct swim_node *node)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < node->sent_count; i++)
        if (node->sent[i].datagram_size > size)
            size = node->sent[i].datagram_size;
    return size;
}

TEST(gossip_fills_a_datagram_up_to_the_size_limit)
{
    static const char tags[] = "0123456789012345678901234567890123456789";
    uint32_t unused = UINT32_MAX;
    for (uint32_t limit = 600; limit < 640; limit++) {
        struct swim_node *node = with_datagrams_of(limit);
        for (uint32_t member = 2; member <= 40; member++) /* with tags of many sizes */
            swim_node_receive_alive_with(node, member, 1, 5, tags + member);
        swim_node_run(node, S(5));
        assert_true(largest(node) <= limit);
        if (limit - largest(node) < unused)
            unused = limit - largest(node);
        swim_node_free(node);
    }
    assert_int_equal(unused, SEAL_OVERHEAD_V1 - CRC_HEADER_SIZE); /* reserved for encryption */
}

TEST(datagram_carries_at_most_255_messages)
{
    struct swim_node *node = with_datagrams_of(60000);
    for (uint32_t member = 2; member <= 600; member++)
        swim_node_receive_alive(node, member, 1);
    swim_node_run(node, S(1));
    uint32_t count = 0, most = 0;
    for (uint32_t i = 0; i < node->sent_count; i++) {
        count = i > 0 && node->sent[i].datagram == node->sent[i - 1].datagram ? count + 1 : 1;
        most = count > most ? count : most;
    }
    assert_int_equal(most, 255);
    swim_node_free(node);
}

TEST(same_datagram_is_sent_to_each_target)
{
    struct swim_node *node = with_datagrams_of(1400);
    struct ping_message ping = {.sequence = 7, .node = span_text("m9")};
    uint32_t members[3];
    swim_node_add_peers(node, 4);
    for (uint32_t i = 0; i < 3; i++)
        members[i] = (uint32_t)(swim_node_record(node, 2 + i) - node->core.table.records);
    assert_true(datagram_begin(node->swim, MESSAGE_PING, &ping_structure, &ping));
    size_t bytes = swim_send_compound(node->swim, &node->swim->compound, members, 3);
    swim_node_drain(node);
    assert_int_equal(node->sent_count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(node->sent[i].to, 2 + i);
        assert_int_equal(node->sent[i].sequence, 7);
        assert_true(node->sent[i].checked);
        assert_int_equal(3 * node->sent[i].datagram_size, bytes);
    }
    swim_node_free(node);
}

/* A peer must not be able to flood the log. */
TEST(log_lines_caused_by_peers_are_limited_to_ten_in_ten_seconds)
{
    static const uint8_t wrong[] = {99};
    struct swim_node *node = with_datagrams_of(1400);
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 7946);
    for (int i = 0; i < 26; i++) {
        if (i == 25)
            swim_node_run(node, S(10));
        swim_packet(node->swim, &from, span_make(wrong, 1));
        swim_node_drain(node);
    }
    uint32_t lines = 0;
    const char *text = buffer_text(&node->log);
    for (const char *at = text; (at = strstr(at, "(99) not supported")); at++)
        lines++;
    assert_int_equal(lines, 11);
    assert_non_null(strstr(text, "15 similar lines were suppressed"));
    swim_node_free(node);
}

/* Delivers a compound message of twenty unexpected acks, optionally with the last one truncated.
 * Returns the number of bytes logged. */
static size_t log_size_after_twenty_acks(bool truncated)
{
    struct swim_node *node = with_datagrams_of(1400);
    struct ack_message ack = {.sequence = 9999};
    struct endpoint from;
    struct buffer message, datagram;
    buffer_init(&message, 64);
    buffer_init(&datagram, 1400);
    message_write(&message, MESSAGE_ACK, &ack_structure, &ack);
    buffer_append_u8(&datagram, MESSAGE_COMPOUND);
    buffer_append_u8(&datagram, 20);
    for (int i = 0; i < 20; i++) {
        buffer_append_u8(&datagram, 0);
        buffer_append_u8(&datagram, (uint8_t)message.size);
    }
    for (int i = 0; i < 20; i++)
        buffer_append_span(&datagram, buffer_span(&message));
    endpoint_from_text(&from, "10.0.0.9", 7946);
    buffer_reset(&node->log);
    swim_packet(node->swim, &from, span_make(datagram.data, datagram.size - truncated));
    swim_node_drain(node);
    size_t size = node->log.size;
    buffer_fini(&message);
    buffer_fini(&datagram);
    swim_node_free(node);
    return size;
}

TEST(compound_message_is_logged_only_if_truncated)
{
    assert_int_equal(log_size_after_twenty_acks(false), 0);
    assert_true(log_size_after_twenty_acks(true) > 0);
}
