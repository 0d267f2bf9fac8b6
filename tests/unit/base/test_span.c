#include "span.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include "unit_test.h"

TEST(strings_are_equal_when_all_their_bytes_are)
{
    uint8_t a[40], b[40];
    for (size_t size = 0; size <= sizeof a; size++) {
        for (size_t i = 0; i < size; i++)
            a[i] = b[i] = (uint8_t)(i + 1);
        assert_true(span_equal(span_make(a, size), span_make(b, size)));
        for (size_t i = 0; i < size; i++) {
            b[i] ^= 0x80;
            assert_false(span_equal(span_make(a, size), span_make(b, size)));
            b[i] ^= 0x80;
        }
        assert_false(size > 0 && span_equal(span_make(a, size), span_make(b, size - 1)));
    }
    assert_true(span_equal(SPAN_EMPTY, span_make("", 0)));
}

TEST(texts_are_ordered_by_their_bytes_and_then_by_their_length)
{
    static const char *const ordered[] = {"", "a", "ab", "a\x7f", "b", "b\xff"};
    enum { COUNT = sizeof ordered / sizeof ordered[0] };
    for (int i = 0; i < COUNT; i++)
        for (int k = 0; k < COUNT; k++) {
            int order = span_compare(span_text(ordered[i]), span_text(ordered[k]));
            assert_int_equal((order > 0) - (order < 0), (i > k) - (i < k));
        }
}

TEST(only_the_ends_are_trimmed)
{
    struct span text = span_text("- a - b -");
    assert_true(span_equal_text(span_trim(text, " -"), "a - b"));
    assert_true(span_equal_text(span_trim_start(text, " -"), "a - b -"));
    assert_true(span_equal_text(span_trim_end(text, " -"), "- a - b"));
    assert_true(span_equal_text(span_trim(text, ""), "- a - b -"));
    assert_int_equal(span_trim(span_text("- -"), " -").size, 0);
    assert_int_equal(span_trim_start(span_text("- -"), " -").size, 0);
    assert_int_equal(span_trim_end(span_text("- -"), " -").size, 0);
    assert_int_equal(span_trim(span_make("", 1), " ").size, 1);
}

TEST(a_text_starts_with_all_of_its_start)
{
    assert_true(span_starts_with(span_text("member-join"), "member-"));
    assert_true(span_starts_with(span_text("member-"), "member-"));
    assert_false(span_starts_with(span_text("member"), "member-"));
    assert_false(span_starts_with(SPAN_EMPTY, "m"));
}

TEST(a_copied_text_ends_where_the_span_does)
{
    static const char *const texts[] = {"", "m", "member"};
    for (size_t i = 0; i < 3; i++) {
        char *copy = span_copy_text(span_make("member", strlen(texts[i])));
        assert_string_equal(copy, texts[i]);
        free(copy);
    }
    char *empty = span_copy_text(SPAN_EMPTY);
    assert_string_equal(empty, "");
    free(empty);
}
