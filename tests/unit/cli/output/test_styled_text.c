#include "styled_text.h"

#include "unit_test.h"

static void shows(bool color, size_t width, const char *words, const char *wanted)
{
    struct buffer out;
    buffer_init(&out, 4096);
    struct styled_text text = {.out = &out, .color = color, .width = width};
    styled_put(&text, STYLE_BAD, span_text(words));
    assert_string_equal(buffer_text(&out), wanted);
    buffer_fini(&out);
}

TEST(a_name_brings_no_colour_of_its_own)
{
    shows(false, 0, "a\x1b[31m\nb", "a\\x1b[31m\\nb");
    shows(true, 0, "\x1b[0m", "\x1b[31m\\x1b[0m\x1b[0m");
}

TEST(a_line_ends_at_the_width_of_the_terminal)
{
    shows(false, 4, "abcdef", "abcd");
    shows(false, 3, "\u65e5\u672c", "\u65e5"); /* two columns each */
    shows(true, 2, "abc", "\x1b[31mab\x1b[0m");
}

TEST(columns_are_at_least_two_blanks_apart)
{
    struct buffer out;
    buffer_init(&out, 4096);
    struct styled_text text = {.out = &out};
    styled_put(&text, STYLE_PLAIN, span_text("ab"));
    styled_column(&text, 5);
    styled_put(&text, STYLE_PLAIN, span_text("cdefg"));
    styled_column(&text, 6);
    styled_put(&text, STYLE_PLAIN, span_text("h"));
    styled_column(&text, 20);
    styled_end_line(&text);
    assert_string_equal(buffer_text(&out), "ab   cdefg  h\n");
    buffer_fini(&out);
}
