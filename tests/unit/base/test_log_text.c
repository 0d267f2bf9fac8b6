#include "log_text.h"

#include "span.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include "unit_test.h"

enum { CAPACITY = 256 };

static char text[CAPACITY], wanted[CAPACITY];

__attribute__((format(printf, 2, 3))) static size_t format_into(size_t size, const char *format,
                                                                ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t written = log_text_format(text, size, format, arguments);
    va_end(arguments);
    return written;
}

TEST(a_string_with_a_precision_may_contain_nul)
{
    const struct span name = span_make("a\0b", 3);
    size_t size =
        format_into(CAPACITY, "join: %.*s %s%.*s", SPAN_PRINT(name), "here", SPAN_PRINT(name));
    assert_int_equal(size, 17);
    assert_memory_equal(text, "join: a\0b herea\0b", 18);
}

#define EXPECT_LIKE_PRINTF(...)                                                                    \
    do {                                                                                           \
        int size = snprintf(wanted, CAPACITY, __VA_ARGS__);                                        \
        assert_int_equal(format_into(CAPACITY, __VA_ARGS__), size);                                \
        assert_string_equal(text, wanted);                                                         \
    } while (0)

TEST(other_conversions_match_printf)
{
    EXPECT_LIKE_PRINTF("%s", "");
    EXPECT_LIKE_PRINTF("100%% of %s, %.2s, %5s, %-5s|, %-*s|", "all", "abc", "r", "l", 7, "star");
    EXPECT_LIKE_PRINTF("%d %i %u %x %08X %c %+d", -1, 2, UINT32_MAX, 255u, 48879u, 'c', 3);
    EXPECT_LIKE_PRINTF("%hhu %hd %ld %lu %lld %llu", (unsigned char)200, (short)-3, -4L, 5UL,
                       -6000000000000LL, 18446744073709551615ULL);
    EXPECT_LIKE_PRINTF("%zu %zx %td %jd %" PRIu64 " %" PRIx32, (size_t)7, (size_t)8, (ptrdiff_t)-9,
                       (intmax_t)-10, UINT64_MAX, UINT32_C(11));
    EXPECT_LIKE_PRINTF("%.1f %g %.17g %6.2f %.*f", 0.25, 1e9, 0.1, 3.14159, 3, 2.0);
}

TEST(output_is_truncated_to_the_buffer)
{
    const struct span name = span_text("name");
    for (size_t size = 1; size < 16; size++) {
        size_t written = format_into(size, "%s %.*s %d", "join", SPAN_PRINT(name), 12345);
        assert_int_equal(written, size - 1 < 15 ? size - 1 : 15);
        assert_memory_equal(text, "join name 12345", written);
        assert_int_equal(text[written], '\0');
    }
}
