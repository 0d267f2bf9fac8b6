/* Column alignment, including the quirks that scripts know from Serf. */
#include "table.h"

#include "unit_test.h"

static void assert_table(const char *const *rows, size_t count, const char *wanted)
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

#define ASSERT_TABLE(wanted, ...)                                                                  \
    assert_table((const char *const[]){__VA_ARGS__},                                               \
                 sizeof(const char *const[]){__VA_ARGS__} / sizeof(char *), (wanted))

TEST(columns_are_as_wide_as_their_longest_field)
{
    ASSERT_TABLE("n1   127.0.0.1:7946   alive\nn10  127.0.0.10:7946  left",
                 "n1|127.0.0.1:7946|alive", "n10|127.0.0.10:7946|left");
}

TEST(empty_last_field_keeps_its_padding_except_in_the_last_row)
{
    ASSERT_TABLE("n1  127.0.0.1:7946  alive  \nn2  127.0.0.2:7946  alive",
                 "n1|127.0.0.1:7946|alive|", "n2|127.0.0.2:7946|alive|");
}

TEST(rows_may_have_different_numbers_of_fields)
{
    ASSERT_TABLE("a                b\nlonger than all\nab               x  y", "a|b",
                 "longer than all", "ab|x|y");
}

TEST(fields_are_trimmed_and_measured_in_columns)
{
    ASSERT_TABLE("\xc3\xa9\xc3\xa9   x\nabc  y", " \xc3\xa9\xc3\xa9 | x", "abc\t|y ");
    ASSERT_TABLE("世界  x\nabcd  y", "世界|x", "abcd|y");
}

TEST(empty_table_produces_no_output)
{
    assert_table(NULL, 0, "");
    ASSERT_TABLE("", "");
}
