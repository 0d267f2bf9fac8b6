#include "text_width.h"

#include "json_reader.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

/* What one character must match. Emoji modifiers combine, since they colour the emoji before them. */
enum kind { COMBINING, WIDE };
static const char *const kinds[] = {
    [COMBINING] = "[\\p{Mn}\\p{Me}\\x{1160}-\\x{11ff}\\x{d7b0}-\\x{d7fb}\\x{200c}\\x{200d}"
                  "\\x{1f3fb}-\\x{1f3ff}]",
    [WIDE] =
        "(?!\\p{Regional_Indicator})[\\p{Emoji_Presentation}\\x{1100}-\\x{115f}\\x{2329}\\x{232a}"
        "\\x{2e80}-\\x{303e}\\x{3041}-\\x{a4cf}\\x{a960}-\\x{a97c}\\x{ac00}-\\x{d7a3}"
        "\\x{f900}-\\x{faff}\\x{fe10}-\\x{fe19}\\x{fe30}-\\x{fe6b}\\x{ff01}-\\x{ff60}"
        "\\x{ffe0}-\\x{ffe6}\\x{16fe0}-\\x{1b2fb}\\x{1f200}-\\x{1f265}\\x{20000}-\\x{3fffd}]",
};

/* False also if memory is out. */
static bool is(enum kind kind, struct span character)
{
    static pcre2_code *codes[2];
    static pcre2_match_data *found;
    int error;
    size_t offset;
    if (!codes[kind])
        codes[kind] = pcre2_compile((PCRE2_SPTR)kinds[kind], PCRE2_ZERO_TERMINATED, PCRE2_UTF,
                                    &error, &offset, NULL);
    if (!found)
        found = pcre2_match_data_create(1, NULL);
    return codes[kind] && found &&
           pcre2_match(codes[kind], character.data, character.size, 0, 0, found, NULL) > 0;
}

size_t readable_width(struct span text)
{
    size_t width = 0;
    while (text.size > 0) {
        size_t size = utf8_size(text.data, text.size);
        struct span character = span_make(text.data, size);
        if (size < 2 || !is(COMBINING, character))
            width += size > 2 && is(WIDE, character) ? 2 : 1;
        text = span_from(text, size > 0 ? size : 1);
    }
    return width;
}
