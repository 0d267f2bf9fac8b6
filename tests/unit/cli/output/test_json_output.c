/* JSON that a command relays from an agent or another member. */
#include "json_output.h"

#include "json_writer.h"
#include "unit_test.h"

/* Takes ownership of `tree`. */
static void assert_tree(json_t *tree, enum json_style style, enum json_key_order order,
                        const char *expected)
{
    BUFFER(out, 4096);
    struct json_writer json = json_writer_make(&out, style);
    json_write_tree(&json, tree, order);
    json_decref(tree);
    assert_string_equal(buffer_text(&out), expected);
}

static void assert_string(struct span text, const char *expected)
{
    assert_tree(json_stringn_nocheck((const char *)text.data, text.size), JSON_STYLE_COMPACT,
                JSON_KEYS_AS_PARSED, expected);
}

TEST(objects_and_arrays_are_indented_by_two_spaces)
{
    assert_tree(
        json_pack("{s:{}, s:[s, i], s:n, s:b}", "empty", "list", "a", 7946, "none", "last", 1),
        JSON_STYLE_INDENTED, JSON_KEYS_AS_PARSED,
        "{\n  \"empty\": {},\n  \"list\": [\n    \"a\",\n"
        "    7946\n  ],\n  \"none\": null,\n  \"last\": true\n}");
}

TEST(compact_style_has_no_spaces)
{
    assert_tree(json_pack("{s:[i, i], s:{s:s}}", "a", 1, 2, "b", "c", "d"), JSON_STYLE_COMPACT,
                JSON_KEYS_AS_PARSED, "{\"a\":[1,2],\"b\":{\"c\":\"d\"}}");
}

TEST(keys_are_sorted_at_every_level_and_numbers_keep_their_sign)
{
    assert_tree(json_pack("{s:{s:i, s:f}, s:n}", "web", "z", -1, "y", 0.5, "db"),
                JSON_STYLE_COMPACT, JSON_KEYS_SORTED, "{\"db\":null,\"web\":{\"y\":0.5,\"z\":-1}}");
}

TEST(strings_are_escaped_for_html_and_terminals)
{
    assert_string(span_text("<a&b>\"\\/"), "\"\\u003ca\\u0026b\\u003e\\\"\\\\/\"");
    assert_string(span_text("\n\r\t\b\x01\x7f"), "\"\\n\\r\\t\\u0008\\u0001\\u007f\"");
    assert_string(span_make("\0", 1), "\"\\u0000\"");
    assert_string(span_text("\xe2\x80\xa8\xe2\x80\xa9"), "\"\\u2028\\u2029\"");
}

TEST(valid_utf8_is_kept_and_invalid_bytes_are_replaced)
{
    assert_string(span_text("\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"),
                  "\"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\"");
    assert_string(span_text("a\xffz"), "\"a\\ufffdz\"");
    assert_string(span_text("\xc0\x80"), "\"\\ufffd\\ufffd\"");            /* overlong */
    assert_string(span_text("\xed\xa0\x80"), "\"\\ufffd\\ufffd\\ufffd\""); /* a surrogate */
    assert_string(span_text("\xe2\x82"), "\"\\ufffd\\ufffd\"");            /* truncated */
    assert_string(span_text("\xf4\x90\x80\x80"), "\"\\ufffd\\ufffd\\ufffd\\ufffd\"");
}

TEST(relayed_text_keeps_its_layout_but_not_its_control_characters)
{
    BUFFER(out, 4096);
    json_append_relayed(&out, span_text("{ \"a\\n<\":\n\t\"\xc2\x9b\x7f\xc3\xa9\" }\r\n"));
    assert_string_equal(buffer_text(&out), "{ \"a\\n<\":\n\t\"\\u009b\\u007f\xc3\xa9\" }\n");
}
