#include "json_output.h"

#include "unit_test.h"

static void prints(json_t *value, int depth, const char *wanted)
{
    BUFFER(out, 4096);
    json_print_new(&out, value, depth);
    assert_string_equal(buffer_text(&out), wanted);
}

static void writes_string(struct span text, const char *wanted)
{
    prints(json_text(text), 0, wanted);
}

TEST(objects_and_lists_are_indented_by_two)
{
    prints(json_pack("{s:{}, s:[s, i], s:n, s:b}", "empty", "list", "a", 7946, "none", "last", 1),
           0,
           "{\n  \"empty\": {},\n  \"list\": [\n    \"a\",\n"
           "    7946\n  ],\n  \"none\": null,\n  \"last\": true\n}");
}

TEST(a_line_has_no_blanks)
{
    prints(json_pack("{s:[i, i], s:{s:s}}", "a", 1, 2, "b", "c", "d"), JSON_IN_ONE_LINE,
           "{\"a\":[1,2],\"b\":{\"c\":\"d\"}}");
}

/* Lamport times have 64 bits. */
TEST(numbers_have_no_sign)
{
    prints(json_integer(-1), 0, "18446744073709551615");
}

TEST(strings_are_escaped_for_html_too)
{
    writes_string(span_text("<a&b>\"\\/"), "\"\\u003ca\\u0026b\\u003e\\\"\\\\/\"");
    writes_string(span_text("\n\r\t\b\x01\x7f"), "\"\\n\\r\\t\\u0008\\u0001\\u007f\"");
    writes_string(span_make("\0", 1), "\"\\u0000\"");
    writes_string(span_text("\xe2\x80\xa8\xe2\x80\xa9"), "\"\\u2028\\u2029\"");
}

TEST(valid_utf8_stays_and_the_rest_is_replaced)
{
    writes_string(span_text("\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"),
                  "\"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\"");
    writes_string(span_text("a\xff"
                            "b"),
                  "\"a\\ufffdb\"");
    writes_string(span_text("\xc0\x80"), "\"\\ufffd\\ufffd\"");            /* overlong */
    writes_string(span_text("\xed\xa0\x80"), "\"\\ufffd\\ufffd\\ufffd\""); /* a surrogate */
    writes_string(span_text("\xe2\x82"), "\"\\ufffd\\ufffd\"");            /* cut short */
    writes_string(span_text("\xf4\x90\x80\x80"), "\"\\ufffd\\ufffd\\ufffd\\ufffd\"");
}
