#include "utf8.h"

#include "unit_test.h"

TEST(every_code_point_but_a_surrogate_survives_a_round_trip)
{
    for (uint32_t code = 0; code <= 0x10ffff; code++) {
        char bytes[4];
        const uint8_t *p = (const uint8_t *)bytes;
        size_t size = utf8_write(bytes, code);
        bool surrogate = code >= 0xd800 && code <= 0xdfff;
        assert_int_equal(utf8_size(p, size), surrogate ? 0 : size);
        assert_int_equal(utf8_code(p, size), code);
        if (size > 1)
            assert_int_equal(utf8_size(p, size - 1), 0);
    }
}

TEST(overlong_and_out_of_range_forms_are_invalid)
{
    static const char *const invalid[] = {
        "\xc1\xbf", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "a\x80",
        "\xc3(",    "\xf8",
    };
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_false(is_utf8(span_text(invalid[i])));
    assert_true(is_utf8(SPAN_EMPTY));
    assert_true(is_utf8(span_make("a\0\xc3\xa9", 4)));
}
