/* Tests TCP streams in the membership layer: the replies to each kind of request, timeouts and
 * limits. */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#include <string.h>

#define S(n) ((uint64_t)(n) * NANOSECONDS_PER_S)

/* Returns a node that opens no streams unprompted. */
static struct swim_node *quiet_node(uint32_t streams)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    if (streams > 0)
        config.streams_max = streams;
    return swim_node_new(1, &config);
}

static uint32_t accept_stream(struct swim_node *node)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 40000);
    uint32_t stream = swim_stream_accepted(node->swim, &from);
    swim_node_drain(node);
    return stream;
}

static uint32_t open_join(struct swim_node *node)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.2", 7946);
    uint32_t stream = swim_join(node->swim, &to, S(3), node->swim->config.tcp_timeout);
    swim_node_drain(node);
    return stream;
}

static void receive_bytes(struct swim_node *node, uint32_t stream, struct buffer *bytes)
{
    swim_stream_data(node->swim, stream, buffer_span(bytes));
    buffer_fini(bytes);
    swim_node_drain(node);
}

static void receive_ping(struct swim_node *node, uint32_t stream, const char *name)
{
    struct ping_message ping = {.sequence = 77, .node = span_text(name)};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_PING, &ping_structure, &ping);
    receive_bytes(node, stream, &bytes);
}

/* --- incoming requests --- */

TEST(tcp_ping_is_acked_only_for_the_own_name_or_no_name)
{
    static const struct {
        const char *name;
        bool is_answered;
    } pings[] = {{"m1", true}, {"", true}, {"m2", false}};
    struct swim_node *node = quiet_node(0);
    for (size_t i = 0; i < 3; i++) {
        uint32_t stream = accept_stream(node);
        swim_node_clear(node);
        receive_ping(node, stream, pings[i].name);
        assert_int_equal(node->written.size > 0, pings[i].is_answered);
        if (pings[i].is_answered) {
            struct ack_message ack;
            struct span answer = buffer_span(&node->written);
            assert_int_equal(answer.data[0], MESSAGE_ACK);
            assert_true(message_read(span_from(answer, 1), &ack_structure, &ack));
            assert_int_equal(ack.sequence, 77);
        }
        assert_int_equal(node->closed, stream);
        assert_int_equal(node->swim->stream_table.by_id.count, 0);
    }
    swim_node_free(node);
}

TEST(user_message_on_a_stream_is_passed_to_the_serf_layer)
{
    for (int64_t size = 0; size <= 3; size += 3) {
        struct swim_node *node = quiet_node(0);
        struct user_header header = {.size = size};
        struct buffer bytes;
        uint32_t stream = accept_stream(node);
        buffer_init(&bytes, 256);
        message_write(&bytes, MESSAGE_USER, &user_header_structure, &header);
        buffer_append_span(&bytes, span_make("news", (size_t)size));
        receive_bytes(node, stream, &bytes);
        assert_int_equal(node->reports[EFFECT_SWIM_USER_MESSAGE].count, size > 0);
        if (size > 0)
            assert_int_equal(swim_node_report(node, EFFECT_SWIM_USER_MESSAGE)->payload.bytes.size,
                             3);
        assert_int_equal(node->closed, stream);
        swim_node_free(node);
    }
}

TEST(only_an_http_request_gets_an_http_response)
{
    static const struct {
        const char *sent, *answer;
    } clients[] = {{"GET / HTTP/1.1\r\n\r\n", "HTTP/1."}, {"\x63what is this", ""}};
    for (size_t i = 0; i < 2; i++) {
        struct swim_node *node = quiet_node(0);
        uint32_t stream = accept_stream(node);
        swim_stream_data(node->swim, stream, span_text(clients[i].sent));
        swim_node_drain(node);
        size_t size = strlen(clients[i].answer);
        assert_int_equal(node->written.size > 0, size > 0);
        if (size > 0)
            assert_memory_equal(node->written.data, clients[i].answer, size);
        assert_int_equal(node->closed, stream);
        swim_node_free(node);
    }
}

/* Load balancers check ports this way. */
TEST(tcp_health_check_is_not_logged)
{
    struct swim_node *node = quiet_node(0);
    node->core.log_level = LOG_LEVEL_INFO;
    buffer_reset(&node->log);
    swim_stream_ended(node->swim, accept_stream(node));
    swim_stream_failed(node->swim, accept_stream(node), ERROR_UNSPECIFIED,
                       "connection reset by peer");
    swim_node_drain(node);
    assert_int_equal(node->swim->stream_table.by_id.count, 0);
    assert_int_equal(node->log.size, 0);
    swim_node_free(node);
}

TEST(join_reports_the_remote_error)
{
    struct swim_node *node = quiet_node(0);
    struct error_message error = {.error = span_text("remote state is encrypted")};
    struct buffer bytes;
    uint32_t stream = open_join(node);
    swim_stream_opened(node->swim, stream);
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_ERROR, &error_structure, &error);
    receive_bytes(node, stream, &bytes);
    assert_false(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.ok);
    assert_string_equal(buffer_text(&node->join_error), "remote error: remote state is encrypted");
    swim_node_free(node);
}

/* --- timeouts and limits --- */

TEST(incoming_stream_times_out_after_ten_seconds)
{
    struct swim_node *node = quiet_node(0);
    uint32_t stream = accept_stream(node);
    swim_node_run(node, S(10) - 1);
    assert_int_equal(node->closed, 0);
    swim_node_run(node, 1);
    assert_int_equal(node->closed, stream);
    swim_node_free(node);
}

TEST(join_has_separate_connect_and_response_timeouts)
{
    for (int opened = 0; opened < 2; opened++) {
        struct swim_node *node = quiet_node(0);
        uint32_t stream = open_join(node);
        swim_node_run(node, S(2));
        if (opened)
            swim_stream_opened(node->swim, stream);
        swim_node_run(node, opened ? S(10) - 1 : S(1) - 1);
        assert_int_equal(node->reports[EFFECT_SWIM_JOIN_DONE].count, 0);
        swim_node_run(node, 1);
        assert_false(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.ok);
        assert_int_equal(node->closed, stream);
        swim_node_free(node);
    }
}

TEST(join_can_be_canceled_until_it_connects)
{
    struct swim_node *node = quiet_node(0);
    uint32_t first = open_join(node), second = open_join(node);
    swim_stream_opened(node->swim, second);
    assert_true(swim_cancel_join(node->swim, first));
    assert_false(swim_cancel_join(node->swim, second));
    swim_node_drain(node);
    assert_int_equal(node->closed, first);
    assert_int_equal(node->swim->stream_table.by_id.count, 1);
    assert_int_equal(node->reports[EFFECT_SWIM_JOIN_DONE].count, 0);
    swim_node_free(node);
}

TEST(quarter_of_the_streams_is_reserved_for_outgoing_connections)
{
    struct swim_node *node = quiet_node(8);
    for (int i = 0; i < 20; i++)
        accept_stream(node);
    assert_int_equal(node->swim->stream_table.by_id.count, 6);
    assert_true(open_join(node) != 0 && open_join(node) != 0);
    assert_int_equal(open_join(node), 0);
    swim_node_free(node);
}

static uint32_t lines_with(struct swim_node *node, const char *text)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(&node->log); (at = strstr(at, text)); at++)
        count++;
    return count;
}

TEST(large_state_is_logged_once_even_if_it_arrives_in_pieces)
{
    static const uint8_t frame[] = {MESSAGE_ENCRYPT, 0x00, 0xc0, 0x00, 0x01};
    struct keyring *keyring = keyring_new();
    struct swim_config config;
    keyring_add(keyring, span_text("0123456789abcdef"));
    swim_config_lan(&config);
    config.keyring = keyring;
    struct swim_node *node = swim_node_new(1, &config);
    uint32_t stream = accept_stream(node);
    swim_stream_data(node->swim, stream, span_make(frame, sizeof frame));
    for (int i = 0; i < 5; i++)
        swim_stream_data(node->swim, stream, span_text("more"));
    swim_node_drain(node);
    assert_int_equal(lines_with(node, "Remote node state size is"), 1);
    swim_node_free(node);
    keyring_free(keyring);
}
