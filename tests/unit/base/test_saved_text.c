#include "saved_text.h"

#include "unit_test.h"

static void assert_decoded(const char *bytes, size_t size, const char *expected)
{
    struct buffer text;
    buffer_init(&text, 64);
    buffer_append(&text, bytes, size);
    assert_true(saved_text_decode(&text));
    assert_string_equal(buffer_text(&text), expected);
    buffer_fini(&text);
}

TEST(byte_order_marks_and_utf16_are_converted_to_plain_utf8)
{
    assert_decoded("plain", 5, "plain");
    assert_decoded("", 0, "");
    assert_decoded("\xef\xbb\xbf{}", 5, "{}");
    assert_decoded("\xff\xfe{\0}\0", 6, "{}");
    assert_decoded("\xfe\xff\0{\0}", 6, "{}");
    assert_decoded("{\0}\0", 4, "{}");
    assert_decoded("\0{\0}", 4, "{}");
    assert_decoded("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x00\xde", 10,
                   "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80");
}

TEST(an_incomplete_character_becomes_the_replacement_character)
{
    assert_decoded("\xff\xfe\x3d\xd8", 4, "\xef\xbf\xbd");
    assert_decoded("\xff\xfe\x3d\xd8{\0", 6, "\xef\xbf\xbd{");
    assert_decoded("\xff\xfe{\0}", 5, "{\xef\xbf\xbd");
}

TEST(text_is_unchanged_if_the_result_does_not_fit)
{
    struct buffer text;
    buffer_init(&text, 4);
    buffer_append(&text, "\xff\xfe\xac\x20", 4);
    assert_true(saved_text_decode(&text));
    assert_int_equal(text.size, 3);
    buffer_fini(&text);
    buffer_init(&text, 8);
    buffer_append(&text, "\xff\xfe\xac\x20\xac\x20\xac\x20", 8);
    assert_false(saved_text_decode(&text));
    assert_int_equal(text.size, 8);
    buffer_fini(&text);
}

static void assert_secret(const char *saved, const char *expected)
{
    assert_true(span_equal_text(secret_text(span_text(saved)), expected));
}

TEST(a_secret_is_stripped_of_byte_order_marks_whitespace_and_quotes)
{
    assert_secret("token1", "token1");
    assert_secret("token1\n", "token1");
    assert_secret("token1\r\n\t \v\f", "token1");
    assert_secret("token1\xc2\xa0\n", "token1");
    assert_secret("\xef\xbb\xbftoken1", "token1");
    assert_secret(" two words ", "two words");
    assert_secret("\"token1\"\r\n", "token1");
    assert_secret(" 'token1\n'", "token1");
    assert_secret("\"token1'", "\"token1'");
    assert_secret("\"\"", "");
    assert_secret("\"", "\"");
    assert_secret("\xef\xbb\xbf\r\n", "");
    assert_secret("", "");
}
