/* Tests messages from members with protocol version 1, which omit the port and the versions. Such
 * members are assumed to use this member's bind port. */
#include "unit_test.h"

#include "swim_node.h"

static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
static const uint8_t address[4] = {10, 0, 0, 2};

static void assert_port(const struct swim_node *node)
{
    assert_int_equal(swim_node_state_of(node, 2), NODE_ALIVE);
    assert_int_equal(identity_of(swim_node_record(node, 2)->identity)->port, 7950);
}

static struct swim_node *on_port_7950(void)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.bind_port = 7950;
    return swim_node_new(1, &config);
}

TEST(alive_message_without_a_port_uses_the_bind_port)
{
    struct swim_node *node = on_port_7950();
    struct alive_message alive = {.incarnation = 1,
                                  .node = span_text("m2"),
                                  .address = span_make(address, 4),
                                  .versions = span_make(versions, VERSIONS_SIZE)};
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
    assert_port(node);
    swim_node_free(node);
}

TEST(push_pull_state_without_a_port_uses_the_bind_port)
{
    struct swim_node *node = on_port_7950();
    struct endpoint from;
    struct buffer bytes;
    struct push_pull_header header = {.nodes = 1};
    struct push_node_state entry = {.name = span_text("m2"),
                                    .address = span_make(address, 4),
                                    .incarnation = 1,
                                    .state = NODE_ALIVE,
                                    .versions = span_make(versions, VERSIONS_SIZE)};
    buffer_init(&bytes, 1024);
    message_write(&bytes, MESSAGE_PUSH_PULL, &push_pull_header_structure, &header);
    msgpack_write_structure(&bytes, &push_node_state_structure, MSGPACK_GOSSIP, &entry);
    endpoint_from_text(&from, "10.0.0.2", 7950);
    swim_stream_data(node->swim, swim_stream_accepted(node->swim, &from), buffer_span(&bytes));
    swim_node_drain(node);
    buffer_fini(&bytes);
    assert_port(node);
    swim_node_free(node);
}

TEST(alive_message_without_versions_keeps_the_known_versions)
{
    struct swim_node *node = swim_node_new(1, NULL);
    struct alive_message alive = {.incarnation = 2,
                                  .node = span_text("m2"),
                                  .address = span_make(address, 4),
                                  .port = 7946,
                                  .meta = span_text("new")};
    swim_node_receive_alive(node, 2, 1);
    swim_node_receive(node, 2, MESSAGE_ALIVE, &alive_structure, &alive);
    const struct identity *identity = identity_of(swim_node_record(node, 2)->identity);
    assert_true(span_equal_text(identity_meta(identity), "new"));
    assert_memory_equal(identity->versions, versions, VERSIONS_SIZE);
    swim_node_free(node);
}
