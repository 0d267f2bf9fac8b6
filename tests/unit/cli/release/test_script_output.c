/* Tests of what a deploy shows of a release script's output. */
#include "unit_test.h"

#include "script_output.h"
#include "utf8.h"

#define OUTPUT(name) SCOPED(script_output_fini) struct script_output name = script_output_make()

static void assert_shown(const char *text, const char *expected)
{
    OUTPUT(output);
    for (const char *c = text; *c; c++)
        script_output_add(&output, span_make(c, 1));
    assert_string_equal(buffer_text(&output.last_lines), expected);
}

TEST(the_last_ten_lines_that_are_not_blank_are_kept)
{
    assert_shown("a\nb\n0\n1\n2\n3\n4\n5\n6\n7\n\n8\n9\n \t\n",
                 "| 0\n| 1\n| 2\n| 3\n| 4\n| 5\n| 6\n| 7\n| 8\n| 9\n");
}

TEST(colors_are_dropped_and_other_control_characters_escaped)
{
    assert_shown("\x1b[1;31mred\x1b[m \x1b[2J\xff\n", "| red \\x1b[2J\\xff\n");
}

TEST(a_carriage_return_overwrites_a_line_unless_it_ends_it)
{
    assert_shown("10%\r100%\r\ndone\r\r\n", "| 100%\n| done\n");
}

TEST(credentials_in_urls_are_masked)
{
    assert_shown("get https://ci:secret@host/a?token=secret failed\n",
                 "| get https://********@host/a?******** failed\n");
}

TEST(long_lines_keep_both_ends_within_the_limit)
{
    OUTPUT(output);
    for (int length = 100000; length >= 1000; length /= 10) {
        script_output_add(&output, span_text("start"));
        for (int i = 0; i < length; i++)
            script_output_add(&output, span_text("\xe2\x82\xac"));
        script_output_add(&output, span_text("last\n"));
    }
    struct span lines = buffer_span(&output.last_lines);
    assert_true(lines.size <= SCRIPT_EXCERPT_SIZE_MAX && is_utf8(lines));
    assert_true(span_starts_with(lines, "| start") && span_ends_with(lines, "last\n"));
}

TEST(a_notice_outlasts_later_lines)
{
    OUTPUT(output);
    script_output_add(&output, span_text("serf-notice: kept\n"));
    for (int i = 0; i < 100; i++)
        script_output_add(&output, span_text("+ echo serf-notice: other\n"));
    assert_string_equal(buffer_text(&output.notices), "Notice: kept\n");
}
