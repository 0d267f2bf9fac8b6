/* Tests what a member compresses: messages to other machines, and large push/pull states to any
 * peer. */
#include "unit_test.h"

#include "swim_node.h"
#include "datagram.h"
#include "swim_internal.h"

enum { LARGE_STATE_SIZE = 2 * 1024 * 1024 };

static void large_state(void *context, const struct swim_state_request *request, struct buffer *out)
{
    (void)context;
    (void)request;
    uint8_t *bytes = buffer_extend(out, LARGE_STATE_SIZE);
    assert_non_null(bytes);
    memset(bytes, 'a', LARGE_STATE_SIZE);
}

static struct swim_node *compressing_node(void)
{
    struct swim_node *node = swim_node_new(1, NULL);
    node->swim->config.compress = true;
    return node;
}

static struct endpoint endpoint_at(const char *address)
{
    struct endpoint endpoint;
    assert_true(endpoint_from_text(&endpoint, address, 7946));
    return endpoint;
}

/* Joins `address`, and returns the message type of what the node writes to the stream. */
static uint8_t type_of_state(struct swim_node *node, const char *address)
{
    struct endpoint to = endpoint_at(address);
    struct effect effect;
    uint32_t stream = swim_join(node->swim, &to, NANOSECONDS_PER_S, node->swim->config.tcp_timeout);
    swim_stream_opened(node->swim, stream);
    uint8_t type = 0xff;
    while (outbox_next(&node->core.outbox, &effect))
        if (effect.kind == EFFECT_STREAM_WRITE)
            type = effect.write.bytes.data[0];
    return type;
}

static uint8_t type_of_datagram(struct swim_node *node, const char *address)
{
    uint8_t text[400];
    memset(text, 'a', sizeof text);
    struct endpoint to = endpoint_at(address);
    struct suspect_message suspect = {
        .incarnation = 1, .node = span_make(text, sizeof text), .from = span_text("m2")};
    struct effect effect = {.kind = EFFECT_LOG};
    assert_true(datagram_begin(node->swim, MESSAGE_SUSPECT, &suspect_structure, &suspect));
    datagram_send(node->swim, &to);
    while (effect.kind != EFFECT_PACKET)
        assert_true(outbox_next(&node->core.outbox, &effect));
    return effect.packet.datagram.data[0];
}

TEST(push_pull_is_compressed_only_for_remote_peers)
{
    struct swim_node *node = compressing_node();
    assert_int_equal(type_of_state(node, "10.0.0.2"), MESSAGE_COMPRESS);
    assert_int_equal(type_of_state(node, "127.0.0.2"), MESSAGE_PUSH_PULL);
    assert_int_equal(type_of_state(node, "::1"), MESSAGE_PUSH_PULL);
    /* The node's own address. */
    assert_int_equal(type_of_state(node, "10.0.0.1"), MESSAGE_PUSH_PULL);
    swim_node_free(node);
}

TEST(datagrams_are_compressed_only_for_remote_peers)
{
    struct swim_node *node = compressing_node();
    assert_int_equal(type_of_datagram(node, "10.0.0.2"), MESSAGE_COMPRESS);
    assert_int_equal(type_of_datagram(node, "127.0.0.2"), MESSAGE_SUSPECT);
    swim_node_free(node);
}

TEST(large_push_pull_is_always_compressed)
{
    struct swim_node *node = compressing_node();
    node->swim->hooks.local_state = large_state;
    assert_int_equal(type_of_state(node, "127.0.0.2"), MESSAGE_COMPRESS);
    swim_node_free(node);
}

TEST(nothing_is_compressed_when_compression_is_disabled)
{
    struct swim_node *node = swim_node_new(1, NULL);
    assert_int_equal(type_of_state(node, "10.0.0.2"), MESSAGE_PUSH_PULL);
    assert_int_equal(type_of_datagram(node, "10.0.0.2"), MESSAGE_SUSPECT);
    swim_node_free(node);
}
