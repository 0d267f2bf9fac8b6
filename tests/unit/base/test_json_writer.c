#include "json_writer.h"

#include "unit_test.h"

#include <math.h>

static void write_sample(struct buffer *out, enum json_style style)
{
    struct json_writer json = json_writer_make(out, style);
    json_begin_object(&json);
    json_key(&json, "empty");
    json_begin_object(&json);
    json_end_object(&json);
    json_key_span(&json, span_make("a\0b", 3));
    json_begin_array(&json);
    json_write_text(&json, "a");
    json_begin_array(&json);
    json_end_array(&json);
    json_begin_object(&json);
    json_field_uint(&json, "port", 7946);
    json_end_object(&json);
    json_end_array(&json);
    json_field_null(&json, "none");
    json_field_bool(&json, "last", true);
    json_end_object(&json);
}

static void assert_encodes(const char *text, const char *expected)
{
    BUFFER(out, 4096);
    json_append_string(&out, span_text(text));
    assert_string_equal(buffer_text(&out), expected);
}

TEST(compact_style_has_no_whitespace)
{
    BUFFER(out, 4096);
    write_sample(&out, JSON_STYLE_COMPACT);
    assert_string_equal(
        buffer_text(&out),
        "{\"empty\":{},\"a\\u0000b\":[\"a\",[],{\"port\":7946}],\"none\":null,\"last\":true}");
}

TEST(indented_style_matches_marshal_indent)
{
    BUFFER(out, 4096);
    write_sample(&out, JSON_STYLE_INDENTED);
    assert_string_equal(buffer_text(&out),
                        "{\n  \"empty\": {},\n  \"a\\u0000b\": [\n    \"a\",\n    [],\n    {\n"
                        "      \"port\": 7946\n    }\n  ],\n  \"none\": null,\n"
                        "  \"last\": true\n}");
}

TEST(numbers_keep_their_full_range)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    json_write_uint(&json, UINT64_MAX);
    json_write_int(&json, INT64_MIN);
    json_write_double(&json, 0.1);
    json_write_double(&json, NAN);
    json_write_double(&json, -INFINITY);
    assert_string_equal(buffer_text(&out),
                        "18446744073709551615,-9223372036854775808,0.10000000000000001,null,null");
}

TEST(times_are_rfc_3339_in_utc_also_after_2038)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    json_write_time(&json, 0);
    json_write_time(&json, INT64_C(4102444800));
    json_write_time(&json, INT64_MAX);
    assert_string_equal(buffer_text(&out),
                        "\"1970-01-01T00:00:00Z\",\"2100-01-01T00:00:00Z\",null");
}

TEST(strings_are_escaped_as_in_go)
{
    assert_encodes("<a&b>\"\\/", "\"\\u003ca\\u0026b\\u003e\\\"\\\\/\"");
    assert_encodes("\n\r\t\b\x01", "\"\\n\\r\\t\\u0008\\u0001\"");
    assert_encodes("\xe2\x80\xa8\xe2\x80\xa9", "\"\\u2028\\u2029\"");
    assert_encodes("\u00e9\u20ac\U0001f600\u200d", "\"\u00e9\u20ac\U0001f600\u200d\"");
}

TEST(characters_that_affect_a_terminal_are_escaped)
{
    assert_encodes("\x7f\xc2\x80\xc2\x9b\xc2\x9f", "\"\\u007f\\u0080\\u009b\\u009f\"");
    assert_encodes("\xe2\x80\xae\xe2\x80\xac", "\"\\u202e\\u202c\"");
    assert_encodes("\xe2\x81\xa6\xe2\x81\xa9\xef\xbb\xbf", "\"\\u2066\\u2069\\ufeff\"");
    assert_encodes("\U000e0041", "\"\\udb40\\udc41\"");
}

TEST(each_byte_of_invalid_utf8_is_replaced)
{
    assert_encodes("x\xffy", "\"x\\ufffdy\"");
    assert_encodes("\xc0\x80", "\"\\ufffd\\ufffd\"");            /* overlong */
    assert_encodes("\xed\xa0\x80", "\"\\ufffd\\ufffd\\ufffd\""); /* surrogate */
    assert_encodes("\xe2\x82", "\"\\ufffd\\ufffd\"");            /* truncated */
    assert_encodes("\xf4\x90\x80\x80", "\"\\ufffd\\ufffd\\ufffd\\ufffd\"");
}

TEST(only_a_binary_payload_is_repeated_in_base64)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    json_field_payload(&json, span_text("ok"));
    json_field_payload(&json, span_text("\xff"));
    assert_string_equal(buffer_text(&out),
                        "\"payload\":\"ok\",\"payload\":\"\\ufffd\",\"payload_base64\":\"/w==\"");
}

TEST(an_empty_fragment_adds_no_comma)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, JSON_STYLE_COMPACT);
    json_begin_array(&json);
    json_write_raw(&json, SPAN_EMPTY);
    json_write_raw(&json, span_text("1,2"));
    json_write_raw(&json, SPAN_EMPTY);
    json_write_int(&json, 3);
    json_end_array(&json);
    assert_string_equal(buffer_text(&out), "[1,2,3]");
}

TEST(overflow_sets_the_failed_flag)
{
    BUFFER(out, 16);
    write_sample(&out, JSON_STYLE_COMPACT);
    assert_true(out.failed);
}
