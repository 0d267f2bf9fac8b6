/* The display width of text in various scripts. */
#include "text_width.h"

#include "unit_test.h"

TEST(wide_characters_take_two_columns_and_combining_ones_none)
{
    assert_int_equal(readable_width(span_text("")), 0);
    assert_int_equal(readable_width(span_text("grüße")), 5);
    assert_int_equal(readable_width(span_text("gru\xcc\x88\xc3\x9f"
                                              "e")),
                     5); /* u with a combining diaeresis */
    assert_int_equal(readable_width(span_text("世界")), 4);
    assert_int_equal(readable_width(span_text("서버-1")), 6);
    assert_int_equal(readable_width(span_text("🚀")), 2);
    assert_int_equal(readable_width(span_text("⏰cron")), 6);
    assert_int_equal(readable_width(span_text("हिंदी")), 4);
    assert_int_equal(readable_width(span_text("தமிழ்")), 4);
    assert_int_equal(readable_width(span_text("עִבְרִית")), 5);
    assert_int_equal(readable_width(span_text("\u1112\u1161\u11ab")), 2); /* decomposed Hangul */
}
