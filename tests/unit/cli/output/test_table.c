#include "table.h"
#include "text_width.h"

#include "unit_test.h"

static void formats(const char *const *rows, size_t count, const char *wanted)
{
    struct table table;
    struct buffer out;
    table_init(&table);
    buffer_init(&out, 4096);
    for (size_t i = 0; i < count; i++) {
        buffer_append_text(&table.text, rows[i]);
        table_end_row(&table);
    }
    assert_true(table_format(&table, &out));
    assert_string_equal(buffer_text(&out), wanted);
    buffer_fini(&out);
    table_fini(&table);
}

#define FORMATS(wanted, ...)                                                                       \
    formats((const char *const[]){__VA_ARGS__},                                                    \
            sizeof(const char *const[]){__VA_ARGS__} / sizeof(char *), (wanted))

TEST(columns_are_as_wide_as_their_longest_field)
{
    FORMATS("n1   127.0.0.1:7946   alive\nn10  127.0.0.10:7946  left", "n1|127.0.0.1:7946|alive",
            "n10|127.0.0.10:7946|left");
}

TEST(an_empty_last_field_leaves_two_spaces_but_not_at_the_end)
{
    FORMATS("n1  127.0.0.1:7946  alive  \nn2  127.0.0.2:7946  alive", "n1|127.0.0.1:7946|alive|",
            "n2|127.0.0.2:7946|alive|");
}

TEST(rows_may_differ_in_length_and_bars_split)
{
    FORMATS("a                b\nlonger than all\nab               x  y", "a|b", "longer than all",
            "ab|x|y");
}

TEST(fields_are_trimmed_and_measured_in_columns)
{
    FORMATS("\xc3\xa9\xc3\xa9   x\nabc  y", " \xc3\xa9\xc3\xa9 | x", "abc\t|y ");
    FORMATS("世界  x\nabcd  y", "世界|x", "abcd|y");
}

TEST(no_rows_are_no_text)
{
    formats(NULL, 0, "");
    FORMATS("", "");
}

TEST(width_is_that_on_a_terminal)
{
    assert_int_equal(readable_width(span_text("")), 0);
    assert_int_equal(readable_width(span_text("grüße")), 5);
    assert_int_equal(readable_width(span_text("gru\xcc\x88\xc3\x9f"
                                              "e")),
                     5); /* u, and two dots */
    assert_int_equal(readable_width(span_text("世界")), 4);
    assert_int_equal(readable_width(span_text("서버-1")), 6);
    assert_int_equal(readable_width(span_text("🚀")), 2);
    assert_int_equal(readable_width(span_text("⏰cron")), 6);
    assert_int_equal(readable_width(span_text("हिंदी")), 4);
    assert_int_equal(readable_width(span_text("தமிழ்")), 4);
    assert_int_equal(readable_width(span_text("עִבְרִית")), 5);
    assert_int_equal(readable_width(span_text("\u1112\u1161\u11ab")), 2); /* a syllable in parts */
}
