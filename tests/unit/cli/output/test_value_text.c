/* msgpack values in Go syntax, as `serf monitor` prints them. */
#include "value_text.h"

#include "unit_test.h"

static void assert_literal(const char *bytes, size_t size, const char *wanted)
{
    struct buffer out;
    buffer_init(&out, 4096);
    assert_true(value_text(span_make(bytes, size), &out));
    assert_string_equal(buffer_text(&out), wanted);
    buffer_fini(&out);
}

#define ASSERT_LITERAL(bytes, wanted) assert_literal((bytes), sizeof(bytes) - 1, (wanted))

TEST(scalars_are_go_literals)
{
    ASSERT_LITERAL("\xa3"
                   "a\"b",
                   "\"a\\\"b\"");
    ASSERT_LITERAL("\xc4\x02pp", "[]byte{0x70, 0x70}");
    ASSERT_LITERAL("\xc3", "true");
    ASSERT_LITERAL("\x07", "7");
    ASSERT_LITERAL("\xff", "-1");
    ASSERT_LITERAL("\xcd\x1f\x0a", "0x1f0a");
    ASSERT_LITERAL("\xc0", "<nil>");
    ASSERT_LITERAL("\x91\xc0", "[]interface {}{interface {}(nil)}");
}

TEST(arrays_and_maps_nest)
{
    ASSERT_LITERAL("\x90", "[]interface {}{}");
    ASSERT_LITERAL("\x92\x82\xa4"
                   "Addr\xc4\x01\x7f\xa4Tags\x81\xa1x\xa1y\x01",
                   "[]interface {}{map[interface {}]interface {}{\"Addr\":[]uint8{0x7f}, "
                   "\"Tags\":map[interface {}]interface {}{\"x\":\"y\"}}, 1}");
}

TEST(malformed_or_too_deep_values_are_rejected)
{
    struct buffer out;
    uint8_t deep[40];
    buffer_init(&out, 4096);
    memset(deep, 0x91, sizeof deep);
    assert_false(value_text(span_make(deep, sizeof deep), &out));
    assert_false(value_text(span_text("\xc1"), &out));
    assert_false(value_text(span_text("\x92\x01"), &out));
    assert_false(value_text(SPAN_EMPTY, &out));
    buffer_fini(&out);
}
