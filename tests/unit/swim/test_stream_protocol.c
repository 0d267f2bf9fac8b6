/* What a member says on streams, and how long it waits there (src/swim/sync.c). */
#include "unit_test.h"

#include "swim_node.h"
#include "swim_internal.h"

#include <string.h>

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* It calls nobody by itself. */
static struct swim_node *quiet_member(uint32_t streams)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    if (streams > 0)
        config.streams_max = streams;
    return swim_node_new(1, &config);
}

static uint32_t is_called(struct swim_node *node)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 40000);
    uint32_t stream = swim_stream_accepted(node->swim, &from);
    swim_node_drain(node);
    return stream;
}

static uint32_t calls(struct swim_node *node)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.2", 7946);
    uint32_t stream = swim_join(node->swim, &to, S(3), node->swim->config.tcp_timeout);
    swim_node_drain(node);
    return stream;
}

static void hears(struct swim_node *node, uint32_t stream, struct buffer *bytes)
{
    swim_stream_data(node->swim, stream, buffer_span(bytes));
    buffer_fini(bytes);
    swim_node_drain(node);
}

static void hears_ping(struct swim_node *node, uint32_t stream, const char *name)
{
    struct ping_message ping = {.sequence = 77, .node = span_text(name)};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_PING, &ping_structure, &ping);
    hears(node, stream, &bytes);
}

/* --- what others ask --- */

TEST(a_ping_on_a_stream_is_answered_under_the_own_name_or_none)
{
    static const struct {
        const char *name;
        bool is_answered;
    } pings[] = {{"m1", true}, {"", true}, {"m2", false}};
    struct swim_node *node = quiet_member(0);
    for (size_t i = 0; i < 3; i++) {
        uint32_t stream = is_called(node);
        swim_node_clear(node);
        hears_ping(node, stream, pings[i].name);
        assert_int_equal(node->written.size > 0, pings[i].is_answered);
        if (pings[i].is_answered) {
            struct ack_message ack;
            struct span answer = buffer_span(&node->written);
            assert_int_equal(answer.data[0], MESSAGE_ACK);
            assert_true(message_read(span_from(answer, 1), &ack_structure, &ack));
            assert_int_equal(ack.sequence, 77);
        }
        assert_int_equal(node->closed, stream);
        assert_int_equal(node->swim->streams.count, 0);
    }
    swim_node_free(node);
}

TEST(a_user_message_on_a_stream_is_for_the_layer_above)
{
    for (int64_t size = 0; size <= 3; size += 3) {
        struct swim_node *node = quiet_member(0);
        struct user_header header = {.size = size};
        struct buffer bytes;
        uint32_t stream = is_called(node);
        buffer_init(&bytes, 256);
        message_write(&bytes, MESSAGE_USER, &user_header_structure, &header);
        buffer_append_span(&bytes, span_make("news", (size_t)size));
        hears(node, stream, &bytes);
        assert_int_equal(node->reports[EFFECT_SWIM_USER_MESSAGE].count, size > 0);
        if (size > 0)
            assert_int_equal(swim_node_report(node, EFFECT_SWIM_USER_MESSAGE)->payload.bytes.size,
                             3);
        assert_int_equal(node->closed, stream);
        swim_node_free(node);
    }
}

TEST(a_browser_is_answered_in_http_and_nobody_else)
{
    static const struct {
        const char *sent, *answer;
    } callers[] = {{"GET / HTTP/1.1\r\n\r\n", "HTTP/1."}, {"\x63what is this", ""}};
    for (size_t i = 0; i < 2; i++) {
        struct swim_node *node = quiet_member(0);
        uint32_t stream = is_called(node);
        swim_stream_data(node->swim, stream, span_text(callers[i].sent));
        swim_node_drain(node);
        size_t size = strlen(callers[i].answer);
        assert_int_equal(node->written.size > 0, size > 0);
        if (size > 0)
            assert_memory_equal(node->written.data, callers[i].answer, size);
        assert_int_equal(node->closed, stream);
        swim_node_free(node);
    }
}

/* As load balancers do. */
TEST(who_only_looks_whether_the_port_is_open_causes_no_line)
{
    struct swim_node *node = quiet_member(0);
    node->core.log_level = LOG_LEVEL_INFO;
    buffer_reset(&node->log);
    swim_stream_ended(node->swim, is_called(node));
    swim_stream_failed(node->swim, is_called(node), "connection reset by peer");
    swim_node_drain(node);
    assert_int_equal(node->swim->streams.count, 0);
    assert_int_equal(node->log.size, 0);
    swim_node_free(node);
}

TEST(a_join_reports_what_the_other_side_objects_to)
{
    struct swim_node *node = quiet_member(0);
    struct error_message error = {.error = span_text("remote state is encrypted")};
    struct buffer bytes;
    uint32_t stream = calls(node);
    swim_stream_opened(node->swim, stream);
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_ERROR, &error_structure, &error);
    hears(node, stream, &bytes);
    assert_false(swim_node_report(node, EFFECT_SWIM_JOIN_DONE)->join.ok);
    assert_string_equal(buffer_text(&node->join_error), "remote error: remote state is encrypted");
    swim_node_free(node);
}

/* --- how long, and how many --- */

TEST(a_caller_has_ten_seconds_to_say_what_it_wants)
{
    struct swim_node *node = quiet_member(0);
    uint32_t stream = is_called(node);
    swim_node_run(node, S(10) - 1);
    assert_int_equal(node->closed, 0);
    swim_node_run(node, 1);
    assert_int_equal(node->closed, stream);
    swim_node_free(node);
}

TEST(a_join_waits_for_the_connection_and_then_for_the_answer)
{
    for (int opened = 0; opened < 2; opened++) {
        struct swim_node *node = quiet_member(0);
        uint32_t stream = calls(node);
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

TEST(a_join_can_be_called_off_until_it_is_connected)
{
    struct swim_node *node = quiet_member(0);
    uint32_t first = calls(node), second = calls(node);
    swim_stream_opened(node->swim, second);
    assert_true(swim_cancel_join(node->swim, first));
    assert_false(swim_cancel_join(node->swim, second));
    swim_node_drain(node);
    assert_int_equal(node->closed, first);
    assert_int_equal(node->swim->streams.count, 1);
    assert_int_equal(node->reports[EFFECT_SWIM_JOIN_DONE].count, 0);
    swim_node_free(node);
}

TEST(a_quarter_of_the_streams_is_kept_for_the_members_own_calls)
{
    struct swim_node *node = quiet_member(8);
    for (int i = 0; i < 20; i++)
        is_called(node);
    assert_int_equal(node->swim->streams.count, 6);
    assert_true(calls(node) != 0 && calls(node) != 0);
    assert_int_equal(calls(node), 0);
    swim_node_free(node);
}

static uint32_t lines_with(struct swim_node *node, const char *text)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(&node->log); (at = strstr(at, text)); at++)
        count++;
    return count;
}

TEST(a_large_state_causes_one_warning_however_it_comes)
{
    static const uint8_t frame[] = {MESSAGE_ENCRYPT, 0x00, 0xc0, 0x00, 0x01};
    struct keyring *keyring = keyring_new();
    struct swim_config config;
    keyring_add(keyring, span_text("0123456789abcdef"));
    swim_config_lan(&config);
    config.keyring = keyring;
    struct swim_node *node = swim_node_new(1, &config);
    uint32_t stream = is_called(node);
    swim_stream_data(node->swim, stream, span_make(frame, sizeof frame));
    for (int i = 0; i < 5; i++)
        swim_stream_data(node->swim, stream, span_text("more"));
    swim_node_drain(node);
    assert_int_equal(lines_with(node, "Remote node state size is"), 1);
    swim_node_free(node);
    keyring_free(keyring);
}
