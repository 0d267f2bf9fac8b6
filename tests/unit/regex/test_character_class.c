/* Case-insensitive classes: what they cost, counted in steps, and that they have the same characters
 * as if PCRE2 had folded all of them. */
#include "support.h"

#include "re2.h"
#include "utf8.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { AMPLE = 1 << 30, PLANE_1_LAST = 0x1ffff };

static int64_t steps_to_compile(const char *flags, const char *class)
{
    int64_t budget = AMPLE;
    SCOPED(nfa_fini) struct nfa nfa = {.budget = &budget};
    BUFFER(pattern, 2048);
    buffer_printf(&pattern, "%s%s", flags, class);
    assert_null(re2_compile(buffer_span(&pattern), &nfa));
    return AMPLE - budget;
}

static int64_t steps_to_fold(const char *class)
{
    return steps_to_compile("(?i)", class) - steps_to_compile("", class);
}

TEST(ignoring_case_costs_nothing_for_named_sets_ascii_and_scripts_without_case)
{
    assert_int_equal(steps_to_fold("\\S\\W\\D[^\\S][\\W\\d_]"), 0);
    assert_int_equal(steps_to_fold("[[:^alpha:]][[:^ascii:]][^[:^space:]]"), 0);
    assert_int_equal(steps_to_fold("[a-z][^ -~]\\PL"), 0);
    assert_int_equal(steps_to_fold("[\\x{4e00}-\\x{9fff}][\\x{20000}-\\x{10ffff}]"), 0);
}

TEST(a_wide_range_costs_only_its_characters_with_case_however_often_it_is_listed)
{
    int64_t once = steps_to_fold("[!-\\x{10ffff}]");
    assert_in_range(once, 2000, 5000);
    BUFFER(class, 1024);
    buffer_append_text(&class, "[");
    for (int i = 0; i < 169; i++)
        buffer_append_text(&class, "!-\xf4\x8f\xbf\xbf");
    buffer_append_text(&class, "]");
    assert_int_equal(steps_to_fold(buffer_text(&class)), once);
}

static bool is_surrogate(uint32_t code)
{
    return code >= 0xd800 && code <= 0xdfff;
}

/* Compares a class with `reference`, the same in PCRE2's syntax, on the characters up to `last`. */
static void compare(const char *class, const char *reference, uint32_t last)
{
    int failure;
    PCRE2_SIZE offset;
    pcre2_code *compiled = pcre2_compile((PCRE2_SPTR)reference, PCRE2_ZERO_TERMINATED, PCRE2_UTF,
                                         &failure, &offset, NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    SCOPED(nfa_fini) struct nfa nfa = {};
    assert_non_null(compiled);
    assert_null(re2_compile(span_text(class), &nfa));
    for (uint32_t code = 0; code <= last; code++) {
        if (is_surrogate(code))
            continue;
        char bytes[4];
        int64_t budget = AMPLE;
        struct span text = span_make(bytes, utf8_write(bytes, code));
        bool expected = pcre2_match(compiled, text.data, text.size, 0, 0, data, NULL) >= 0;
        if ((nfa_search(&nfa, text, &budget) == NFA_MATCH) != expected)
            fail_msg("`%s` %s U+%04X", class, expected ? "lacks" : "has", code);
    }
    pcre2_match_data_free(data);
    pcre2_code_free(compiled);
}

TEST(a_class_has_the_other_cases_of_its_characters)
{
    static const char *const classes[] = {
        "(?i)[J-l]",
        "(?i)[^r-t]",
        "(?i)[\\x{17f}\\x{212a}\\x{b5}\\x{3c2}]",
        "(?i)[\\x{400}-\\x{40f}\\x{402}-\\x{404}\\x{40f}-\\x{411}\\pN]",
        "(?i)[\\x{2000}-\\x{10410}]",
        "(?i)[^\\x{ab80}-\\x{10ffff}]",
    };
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
        compare(classes[i], classes[i], PLANE_1_LAST);
}

TEST(a_negated_set_has_no_case_of_the_characters_of_the_set)
{
    compare("(?i)\\W", "(?i)[^0-9a-z_]", CODE_POINT_MAX);
    compare("(?i)\\S", "[^\t\n\f\r ]", PLANE_1_LAST);
    compare("(?i)[^\\Wk]", "(?i)[0-9a-jl-z_]", PLANE_1_LAST);
    compare("(?i)[[:^xdigit:]]", "[^0-9a-fA-F]", PLANE_1_LAST);
}

/* Returns whether PCRE2 knows another case of the character. If it does, it compiles a class with
 * that character to something larger when it ignores case. U+10FFFF only keeps it a class. */
static bool has_other_case(uint32_t code)
{
    size_t sizes[2];
    BUFFER(class, 64);
    buffer_printf(&class, "[\\x{%x}\\x{10ffff}]", code);
    for (int fold = 0; fold < 2; fold++) {
        int failure;
        PCRE2_SIZE offset;
        uint32_t options = PCRE2_UTF | PCRE2_NO_START_OPTIMIZE | (fold ? PCRE2_CASELESS : 0);
        pcre2_code *compiled =
            pcre2_compile(class.data, class.size, options, &failure, &offset, NULL);
        assert_int_equal(pcre2_pattern_info(compiled, PCRE2_INFO_SIZE, &sizes[fold]), 0);
        pcre2_code_free(compiled);
    }
    return sizes[0] != sizes[1];
}

/* A new version of Unicode can add letters. The higher planes are not meant for alphabets. */
TEST(every_character_with_another_case_is_folded)
{
    unsigned count = 0;
    for (uint32_t code = ASCII_MAX + 1; code <= PLANE_1_LAST; code++) {
        if (is_surrogate(code) || !has_other_case(code))
            continue;
        SCOPED(class_draft_fini) struct class_draft draft;
        class_draft_init(&draft, false);
        class_draft_add_range(&draft, code, code, true);
        if (draft.folded.count == 0)
            fail_msg("add U+%04X to cased_ranges in character_class.c", code);
        count++;
    }
    assert_true(count > 2500);
}
