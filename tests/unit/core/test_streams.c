/* What a member says on streams, and how long it waits there (src/swim/sync.c). */
#include "unit_test.h"

#include "lone_member.h"
#include "swim_internal.h"

#include <string.h>

#define S(n) ((uint64_t)(n)*NANOSECONDS_PER_S)

/* It calls nobody by itself. */
static struct lone *quiet_member(uint32_t streams)
{
    struct swim_config config;
    swim_config_lan(&config);
    config.probe_interval = config.push_pull_interval = 0;
    if (streams > 0)
        config.streams_max = streams;
    return lone_new(1, &config);
}

static uint32_t is_called(struct lone *lone)
{
    struct endpoint from;
    endpoint_from_text(&from, "10.0.0.9", 40000);
    uint32_t stream = swim_stream_accepted(&lone->swim, &from);
    lone_drain(lone);
    return stream;
}

static uint32_t calls(struct lone *lone)
{
    struct endpoint to;
    endpoint_from_text(&to, "10.0.0.2", 7946);
    uint32_t stream = swim_join(&lone->swim, &to, S(3), lone->swim.config.tcp_timeout);
    lone_drain(lone);
    return stream;
}

static void hears(struct lone *lone, uint32_t stream, struct buffer *bytes)
{
    swim_stream_data(&lone->swim, stream, buffer_span(bytes));
    buffer_fini(bytes);
    lone_drain(lone);
}

static void hears_ping(struct lone *lone, uint32_t stream, const char *name)
{
    struct ping_message ping = {.sequence = 77, .node = span_text(name)};
    struct buffer bytes;
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_PING, &ping_structure, &ping);
    hears(lone, stream, &bytes);
}

/* --- what others ask --- */

TEST(a_ping_on_a_stream_is_answered_under_the_own_name_or_none)
{
    static const struct {
        const char *name;
        bool is_answered;
    } pings[] = {{"m1", true}, {"", true}, {"m2", false}};
    struct lone *lone = quiet_member(0);
    for (size_t i = 0; i < 3; i++) {
        uint32_t stream = is_called(lone);
        lone_forget(lone);
        hears_ping(lone, stream, pings[i].name);
        assert_int_equal(lone->written.size > 0, pings[i].is_answered);
        if (pings[i].is_answered) {
            struct ack_message ack;
            struct span answer = buffer_span(&lone->written);
            assert_int_equal(answer.data[0], MESSAGE_ACK);
            assert_true(message_read(span_from(answer, 1), &ack_structure, &ack));
            assert_int_equal(ack.sequence, 77);
        }
        assert_int_equal(lone->closed, stream);
        assert_int_equal(lone->swim.streams.count, 0);
    }
    lone_free(lone);
}

TEST(a_user_message_on_a_stream_is_for_the_layer_above)
{
    for (int64_t size = 0; size <= 3; size += 3) {
        struct lone *lone = quiet_member(0);
        struct user_header header = {.size = size};
        struct buffer bytes;
        uint32_t stream = is_called(lone);
        buffer_init(&bytes, 256);
        message_write(&bytes, MESSAGE_USER, &user_header_structure, &header);
        buffer_append_span(&bytes, span_make("news", (size_t)size));
        hears(lone, stream, &bytes);
        assert_int_equal(lone->reports[EFFECT_SWIM_USER_MESSAGE].count, size > 0);
        if (size > 0)
            assert_int_equal(lone_report(lone, EFFECT_SWIM_USER_MESSAGE)->payload.bytes.size, 3);
        assert_int_equal(lone->closed, stream);
        lone_free(lone);
    }
}

TEST(a_browser_is_answered_in_http_and_nobody_else)
{
    static const struct {
        const char *said, *answer;
    } callers[] = {{"GET / HTTP/1.1\r\n\r\n", "HTTP/1."}, {"\x63what is this", ""}};
    for (size_t i = 0; i < 2; i++) {
        struct lone *lone = quiet_member(0);
        uint32_t stream = is_called(lone);
        swim_stream_data(&lone->swim, stream, span_text(callers[i].said));
        lone_drain(lone);
        size_t size = strlen(callers[i].answer);
        assert_int_equal(lone->written.size > 0, size > 0);
        if (size > 0)
            assert_memory_equal(lone->written.data, callers[i].answer, size);
        assert_int_equal(lone->closed, stream);
        lone_free(lone);
    }
}

/* As load balancers do. */
TEST(who_only_looks_whether_the_port_is_open_causes_no_line)
{
    struct lone *lone = quiet_member(0);
    lone->swim.config.log_level = LOG_LEVEL_INFO;
    buffer_reset(&lone->log);
    swim_stream_ended(&lone->swim, is_called(lone));
    swim_stream_failed(&lone->swim, is_called(lone), "connection reset by peer");
    lone_drain(lone);
    assert_int_equal(lone->swim.streams.count, 0);
    assert_int_equal(lone->log.size, 0);
    lone_free(lone);
}

TEST(a_join_reports_what_the_other_side_objects_to)
{
    struct lone *lone = quiet_member(0);
    struct error_message error = {.error = span_text("remote state is encrypted")};
    struct buffer bytes;
    uint32_t stream = calls(lone);
    swim_stream_opened(&lone->swim, stream);
    buffer_init(&bytes, 256);
    message_write(&bytes, MESSAGE_ERROR, &error_structure, &error);
    hears(lone, stream, &bytes);
    assert_false(lone_report(lone, EFFECT_SWIM_SYNC_DONE)->sync.ok);
    assert_string_equal(buffer_text(&lone->join_error), "remote error: remote state is encrypted");
    lone_free(lone);
}

/* --- how long, and how many --- */

TEST(a_caller_has_ten_seconds_to_say_what_it_wants)
{
    struct lone *lone = quiet_member(0);
    uint32_t stream = is_called(lone);
    lone_run(lone, S(10) - 1);
    assert_int_equal(lone->closed, 0);
    lone_run(lone, 1);
    assert_int_equal(lone->closed, stream);
    lone_free(lone);
}

TEST(a_join_waits_for_the_connection_and_then_for_the_answer)
{
    for (int opened = 0; opened < 2; opened++) {
        struct lone *lone = quiet_member(0);
        uint32_t stream = calls(lone);
        lone_run(lone, S(2));
        if (opened)
            swim_stream_opened(&lone->swim, stream);
        lone_run(lone, opened ? S(10) - 1 : S(1) - 1);
        assert_int_equal(lone->reports[EFFECT_SWIM_SYNC_DONE].count, 0);
        lone_run(lone, 1);
        assert_false(lone_report(lone, EFFECT_SWIM_SYNC_DONE)->sync.ok);
        assert_int_equal(lone->closed, stream);
        lone_free(lone);
    }
}

TEST(a_join_can_be_called_off_until_it_is_connected)
{
    struct lone *lone = quiet_member(0);
    uint32_t first = calls(lone), second = calls(lone);
    swim_stream_opened(&lone->swim, second);
    assert_true(swim_cancel_join(&lone->swim, first));
    assert_false(swim_cancel_join(&lone->swim, second));
    lone_drain(lone);
    assert_int_equal(lone->closed, first);
    assert_int_equal(lone->swim.streams.count, 1);
    assert_int_equal(lone->reports[EFFECT_SWIM_SYNC_DONE].count, 0);
    lone_free(lone);
}

TEST(a_quarter_of_the_streams_is_kept_for_the_members_own_calls)
{
    struct lone *lone = quiet_member(8);
    for (int i = 0; i < 20; i++)
        is_called(lone);
    assert_int_equal(lone->swim.streams.count, 6);
    assert_true(calls(lone) != 0 && calls(lone) != 0);
    assert_int_equal(calls(lone), 0);
    lone_free(lone);
}

static uint32_t lines_with(struct lone *lone, const char *text)
{
    uint32_t count = 0;
    for (const char *at = buffer_text(&lone->log); (at = strstr(at, text)); at++)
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
    struct lone *lone = lone_new(1, &config);
    uint32_t stream = is_called(lone);
    swim_stream_data(&lone->swim, stream, span_make(frame, sizeof frame));
    for (int i = 0; i < 5; i++)
        swim_stream_data(&lone->swim, stream, span_text("more"));
    lone_drain(lone);
    assert_int_equal(lines_with(lone, "Remote node state size is"), 1);
    lone_free(lone);
    keyring_free(keyring);
}
