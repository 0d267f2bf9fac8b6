#include "unit_test.h"

#include "buffer.h"
#include "event_feed.h"

#define START "data: {\"time\":\"1970-01-01T00:01:00Z\","

static void collect(void *out, struct span message)
{
    buffer_append_span(out, message);
    buffer_append_u8(out, '|');
}

static void assert_messages(const struct effect *event, bool payloads, const char *expected)
{
    BUFFER(out, 4096);
    event_feed_format(event, 60, payloads, collect, &out);
    assert_string_equal(buffer_text(&out), expected);
}

TEST(a_member_event_gives_one_message_per_member)
{
    const struct endpoint address = {.address = {10, 0, 0, 1}, .address_size = 4, .port = 1};
    struct member_view members[] = {
        {.name = span_text("a"), .endpoint = address, .status = STATUS_FAILED},
        {.name = span_text("b"), .endpoint = address, .status = STATUS_FAILED},
    };
    const struct effect event = {
        .kind = EFFECT_MEMBER_EVENT,
        .members = {.type = MEMBER_EVENT_FAILED, .members = members, .count = 2}};
#define FAILED(name)                                                                               \
    START "\"event\":\"member-failed\",\"name\":\"" name "\",\"addr\":\"10.0.0.1:1\","             \
          "\"port\":1,\"tags\":{\"role\":\"\"},\"status\":\"failed\"}\n\n|"
    assert_messages(&event, false, FAILED("a") FAILED("b"));
}

TEST(payloads_are_included_only_on_request)
{
    const struct effect event = {
        .kind = EFFECT_USER_EVENT,
        .user = {.name = span_text("deploy"), .payload = span_text("v\n"), .ltime = 7}};
    assert_messages(&event, false,
                    START "\"event\":\"user\",\"name\":\"deploy\",\"ltime\":7,"
                          "\"coalesce\":false}\n\n|");
    assert_messages(&event, true,
                    START "\"event\":\"user\",\"name\":\"deploy\",\"ltime\":7,"
                          "\"payload\":\"v\\n\",\"coalesce\":false}\n\n|");
}

TEST(a_query_has_no_coalesce_field)
{
    const struct effect event = {.kind = EFFECT_QUERY,
                                 .query = {.name = span_text("up"), .ltime = 3}};
    assert_messages(&event, false, START "\"event\":\"query\",\"name\":\"up\",\"ltime\":3}\n\n|");
}
