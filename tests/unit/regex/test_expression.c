/* Expressions of peers: what they match, what is refused, and how many stay compiled. The language
 * itself is tested with the filters of members. */
#include "support.h"

#include "expression.h"

static void matches(const char *pattern, const char *text, bool wanted)
{
    struct buffer error;
    buffer_init(&error, 4096);
    if (expression_matches(span_text(pattern), span_text(text), &error) != wanted)
        fail_msg("'%s' %s '%s'", pattern, wanted ? "does not match" : "matches", text);
    assert_int_equal(error.size, 0);
    buffer_fini(&error);
}

static void refuses(const char *pattern, const char *reason)
{
    struct buffer error;
    buffer_init(&error, 4096);
    assert_false(expression_matches(span_text(pattern), span_text("aaaa"), &error));
    assert_string_equal(buffer_text(&error), reason);
    buffer_fini(&error);
}

TEST(an_expression_matches_where_it_is_found)
{
    matches("eb", "web", true);
    matches("^eb", "web", false);
    matches("^w|x$", "web", true);
    matches("^$", "", true);
    matches("^$", "web", false);
    matches("", "web", true);
    matches("web$", "web\n", false);
    expression_cache_clear();
}

TEST(a_place_may_be_repeated_as_in_re2)
{
    matches("^*web", "a web", true);
    matches("^+web", "a web", false);
    matches("^+web", "web", true);
    matches("web$?", "webs", true);
    matches("\\b{2}eb", "web", false);
    matches("\\B*eb", "web", true);
    matches("[$]*^{x", "^{x", false);
    matches("\\Q^*\\E", "a^*", true);
    refuses("^**", "error parsing regexp: invalid nested repetition operator: `^**`");
    refuses("*a", "error parsing regexp: missing argument to repetition operator: `*a`");
    expression_cache_clear();
}

TEST(a_character_code_is_no_repeat_count)
{
    matches("^\\x{2013}.*|a.*", "\xe2\x80\x93", true);
    matches("^\\x{2013}.*|a.*", "web", false);
    matches("^\\x{61}+$", "aaa", true);
    matches("^\\x{61}{2}$", "aa", true);
    matches("^[\\x{61}]{2}$", "aa", true);
    refuses("a\\x{61}**", "error parsing regexp: invalid nested repetition operator: `a\\x{61}**`");
    expression_cache_clear();
}

TEST(what_is_no_expression_is_refused_each_time_it_comes)
{
    for (int i = 0; i < 2; i++) {
        refuses("(", "error parsing regexp: missing closing parenthesis: `(`");
        refuses("(a)\\1", "error parsing regexp: backreferences are not supported: `(a)\\1`");
        refuses("a(?=b)", "error parsing regexp: invalid or unsupported Perl syntax: `a(?=b)`");
    }
    char large[EXPRESSION_SIZE_MAX + 2];
    memset(large, 'a', sizeof large - 1);
    large[sizeof large - 1] = '\0';
    refuses(large, "longer than 1024 bytes");
    expression_cache_clear();
}

TEST(ordinary_patterns_are_answered_on_the_longest_tag_value)
{
    char value[512 + 1] = "";
    memset(value, 'a', sizeof value - 1);
    matches(".*web.*", value, false);
    matches("^(?s:.*)(?:.*web.*)(?s:.*)$", value, false);
    matches("^(a|aa|a?)*b$", value, false);
    matches(".{0,1000}a.{0,1000}b", value, false);
    memcpy(value + 400, "web", 3);
    matches("^(?s:.*)(?:.*web.*)(?s:.*)$", value, true);
    expression_cache_clear();
}

TEST(a_match_beyond_the_step_limit_fails_with_an_error)
{
    BUFFER(error, 4096);
    char value[512 + 1] = "";
    memset(value, 'a', sizeof value - 1);
    assert_false(
        expression_matches(span_text("(a?a?a?a?a?a?a?a?a?a?){1000}b"), span_text(value), &error));
    assert_string_equal(buffer_text(&error), "it takes too many steps to match");
    expression_cache_clear();
}

/* More than stay compiled, twice over: each is matched by its own expression. */
TEST(however_many_come_each_is_matched_by_its_own)
{
    for (int turn = 0; turn < 2; turn++)
        for (int i = 0; i < 3 * EXPRESSION_CACHE_SIZE; i++) {
            char pattern[32], text[32], other[32];
            snprintf(pattern, sizeof pattern, "^n%d$", i);
            snprintf(text, sizeof text, "n%d", i);
            snprintf(other, sizeof other, "n%d", i + 1);
            matches(pattern, text, true);
            matches(pattern, other, false);
        }
    expression_cache_clear();
}
