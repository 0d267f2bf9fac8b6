/* Computes display widths like wcwidth(3).
 *
 * wcwidth itself needs a locale, whose files are often missing in a container. PCRE2 is linked
 * anyway and has the Unicode properties, so the classes are written as patterns. */
#include "text_width.h"

#include "utf8.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

/* The pattern for each class of character. Skin tone modifiers count as combining, because they
 * only change the emoji before them. */
enum width_class { COMBINING, WIDE };
static const char *const class_patterns[] = {
    [COMBINING] = "[\\p{Mn}\\p{Me}\\x{1160}-\\x{11ff}\\x{d7b0}-\\x{d7fb}\\x{200c}\\x{200d}"
                  "\\x{1f3fb}-\\x{1f3ff}]",
    [WIDE] =
        "(?!\\p{Regional_Indicator})[\\p{Emoji_Presentation}\\x{1100}-\\x{115f}\\x{2329}\\x{232a}"
        "\\x{2e80}-\\x{303e}\\x{3041}-\\x{a4cf}\\x{a960}-\\x{a97c}\\x{ac00}-\\x{d7a3}"
        "\\x{f900}-\\x{faff}\\x{fe10}-\\x{fe19}\\x{fe30}-\\x{fe6b}\\x{ff01}-\\x{ff60}"
        "\\x{ffe0}-\\x{ffe6}\\x{16fe0}-\\x{1b2fb}\\x{1f200}-\\x{1f265}\\x{20000}-\\x{3fffd}]",
};

/* Returns true if `character` is in the class. Returns false if memory runs out. */
static bool is_in_class(enum width_class width_class, struct span character)
{
    static pcre2_code *codes[2];
    static pcre2_match_data *found;
    int error;
    size_t offset;
    if (!codes[width_class])
        codes[width_class] = pcre2_compile((PCRE2_SPTR)class_patterns[width_class],
                                           PCRE2_ZERO_TERMINATED, PCRE2_UTF, &error, &offset, NULL);
    if (!found)
        found = pcre2_match_data_create(1, NULL);
    return codes[width_class] && found &&
           pcre2_match(codes[width_class], character.data, character.size, 0, 0, found, NULL) > 0;
}

size_t readable_width(struct span text)
{
    size_t width = 0;
    while (text.size > 0) {
        size_t size = utf8_size(text.data, text.size);
        struct span character = span_make(text.data, size);
        if (size < 2 || !is_in_class(COMBINING, character))
            width += size > 2 && is_in_class(WIDE, character) ? 2 : 1;
        text = span_from(text, size > 0 ? size : 1);
    }
    return width;
}
