/* Patterns mean what they mean in Go. The table of expected results was generated with Go's regexp
 * package (1.19). It covers each RE2 construct, and the PCRE2 constructs that must be rejected. */
#include "support.h"

#include "expression.h"

static const char *const texts[] = {
    "",         "a",
    "ab",       "aa",
    "aaa",      "s",
    "S",        "\xc5\xbf",
    "k",        "\xe2\x84\xaa",
    "1",        "a{,1}",
    "a{ 1 }",   "a\n",
    "\na",      "a\nb",
    "\xc3\xa9", "\xc2\xb5",
    "\x80",     "\x0b",
    " ",        "_",
    "-",        "\xf0\x9f\x98\x80",
    "\xcd\xb8",
};

struct meaning {
    const char *pattern;
    const char *matched; /* "y" or "." for each text; NULL if RE2 rejects the pattern */
};

static const struct meaning meanings[] = {
    {"a{,1}", "...........y............."},
    {"a{ 1 }", "............y............"},
    {"^a{2}$", "...y....................."},
    {"^a{1,}$", ".y.yy...................."},
    {"^a{,2}b?$", "........................."},
    {"^a{1, 2}$", "........................."},
    {"a{01}", "........................."},
    {"a{2,1}", NULL},
    {"a{1000}", "........................."},
    {"a{1001}", NULL},
    {"(a{500}){2}", "........................."},
    {"(a{500}){3}", NULL},
    {"a{", "...........yy............"},
    {"a{1", "........................."},
    {"a{a}", "........................."},
    {"^a{0}$", "y........................"},
    {"^a{2}?$", "...y....................."},
    {"a**", NULL},
    {"a*+", NULL},
    {"a{2}{1}", NULL},
    {"a+?", ".yyyy......yyyyy........."},
    {"a???", NULL},
    {"*", NULL},
    {"a|*", NULL},
    {"(*)", NULL},
    {"(*UCP)a", NULL},
    {"(*a)", NULL},
    {"^*a", ".yyyy......yyyyy........."},
    {"a$?", ".yyyy......yyyyy........."},
    {"^{2}a", ".yyyy......yyy.y........."},
    {"\\b*a", ".yyyy......yyyyy........."},
    {"\\B+", "y.yyy..y.y.yyyy.yyyyy.yyy"},
    {"^a(?i)*$", "yy.yy...................."},
    {"^(?i)S", ".....yyy................."},
    {"s(?i)S", "........................."},
    {"(?i:s)", ".....yyy................."},
    {"(?i)k", "........yy..............."},
    {"(?-i)k", "........y................"},
    {"(?i-i)S", "......y.................."},
    {"(?im-s:^A$)", ".y...........yyy........."},
    {"(?s)^a.b", "...............y........."},
    {"^a.b", "........................."},
    {"(?m)^b$", "...............y........."},
    {"(?m)a$", ".y.yy........yyy........."},
    {"(?m)^$", "y............yy.........."},
    {"a$", ".y.yy.........y.........."},
    {"^$", "y........................"},
    {"a\\z", ".y.yy.........y.........."},
    {"a\\Z", NULL},
    {"\\Aa", ".yyyy......yyy.y........."},
    {"(?U)^a*$", "yy.yy...................."},
    {"(?x) a", NULL},
    {"(?a)a", NULL},
    {"(?r)a", NULL},
    {"(?^)a", NULL},
    {"(?xx)a", NULL},
    {"(?n)a", NULL},
    {"(?-)a", NULL},
    {"(?)a", ".yyyy......yyyyy........."},
    {"(?", NULL},
    {"(?:a", NULL},
    {"(?#a)", NULL},
    {"(?=a)", NULL},
    {"(?!a)", NULL},
    {"(?<=a)a", NULL},
    {"(?<!a)a", NULL},
    {"(?>a)", NULL},
    {"(?P<n>a)", ".yyyy......yyyyy........."},
    {"(?P<n>a)(?P<n>b)", "..y......................"},
    {"(?P<1>a)", ".yyyy......yyyyy........."},
    {"(?P<>a)", NULL},
    {"(?P<n>a)(?P=n)", NULL},
    {"(?P>n)", NULL},
    {"(?R)", NULL},
    {"(?1)", NULL},
    {"(?C)", NULL},
    {"(?[a])", NULL},
    {"()", "yyyyyyyyyyyyyyyyyyyyyyyyy"},
    {"(", NULL},
    {")", NULL},
    {"(a|b)+", ".yyyy......yyyyy........."},
    {"()+", "yyyyyyyyyyyyyyyyyyyyyyyyy"},
    {".", ".yyyyyyyyyyyyyyyyyyyyyyyy"},
    {"^.$", ".y...yyyyyy.....yyyyyyyyy"},
    {"\\d", "..........yyy............"},
    {"\\D", ".yyyyyyyyy.yyyyyyyyyyyyyy"},
    {"\\s", "............yyyy....y...."},
    {"\\S", ".yyyyyyyyyyyyyyyyyyy.yyyy"},
    {"^\\S$", ".y...yyyyyy.....yyyy.yyyy"},
    {"\\w", ".yyyyyy.y.yyyyyy.....y..."},
    {"\\W", ".......y.y.yyyyyyyyyy.yyy"},
    {"(?i)\\w", ".yyyyyyyyyyyyyyy.....y..."},
    {"(?i)^\\W", "..............y.yyyyy.yyy"},
    {"(?i)^[\\W]", "..............y.yyyyy.yyy"},
    {"(?i)[^\\W]", ".yyyyyyyyyyyyyyy.....y..."},
    {"[\\d-z]", "..........yyy.........y.."},
    {"[a-\\d]", NULL},
    {"[^\\D]", "..........yyy............"},
    {"[^\\S]", "............yyyy....y...."},
    {"\\pL", ".yyyyyyyyy.yyyyyyy......."},
    {"\\PL", "..........yyyyyy..yyyyyyy"},
    {"^\\PL$", "..........y.......yyyyyyy"},
    {"\\p{L}", ".yyyyyyyyy.yyyyyyy......."},
    {"\\p{^L}", "..........yyyyyy..yyyyyyy"},
    {"\\P{^L}", ".yyyyyyyyy.yyyyyyy......."},
    {"\\p{Lu}", "......y..y..............."},
    {"(?i)\\p{Lu}", ".yyyyyyyyy.yyyyyyy......."},
    {"(?i)^\\P{Lu}$", "..........y.......yyyyyyy"},
    {"\\p{Greek}", "........................."},
    {"\\p{Common}", "..........yyyyyy.yyyyyyy."},
    {"\\p{greek}", NULL},
    {"\\p{Grek}", NULL},
    {"\\p{Script=Greek}", NULL},
    {"\\p{ Lu }", NULL},
    {"\\p{lu}", NULL},
    {"\\p{L&}", NULL},
    {"\\p{L_}", NULL},
    {"\\p{Lc}", NULL},
    {"\\p{Alphabetic}", NULL},
    {"\\p{Xan}", NULL},
    {"\\p{Any}", ".yyyyyyyyyyyyyyyyyyyyyyyy"},
    {"\\P{Any}", "........................."},
    {"\\p{C}", ".............yyy...y....."},
    {"^\\P{C}$", ".y...yyyyyy.....yyy.yyyyy"},
    {"\\p{", NULL},
    {"\\p", NULL},
    {"\\pX", NULL},
    {"\\p{}", NULL},
    {"\\x61", ".yyyy......yyyyy........."},
    {"\\x{61}", ".yyyy......yyyyy........."},
    {"\\x{ 61 }", NULL},
    {"\\x{}", NULL},
    {"\\x{110000}", NULL},
    {"\\x{1f600}", ".......................y."},
    {"\\x6", NULL},
    {"\\x", NULL},
    {"\\141", ".yyyy......yyyyy........."},
    {"\\41", "........................."},
    {"\\1", NULL},
    {"\\8", NULL},
    {"\\0", "........................."},
    {"\\00061", "........................."},
    {"\\o{141}", NULL},
    {"\\N", NULL},
    {"\\N{U+61}", NULL},
    {"\\R", NULL},
    {"\\h", NULL},
    {"\\H", NULL},
    {"\\V", NULL},
    {"\\v", "...................y....."},
    {"\\X", NULL},
    {"\\K", NULL},
    {"\\G", NULL},
    {"\\E", NULL},
    {"\\Z", NULL},
    {"\\C", NULL},
    {"\\e", NULL},
    {"\\cA", NULL},
    {"\\g1", NULL},
    {"\\g{1}", NULL},
    {"\\k{n}", NULL},
    {"\\a", "........................."},
    {"\\f", "........................."},
    {"\\t", "........................."},
    {"\\n", ".............yyy........."},
    {"\\r", "........................."},
    {"\\_", ".....................y..."},
    {"\\-", "......................y.."},
    {"\\{", "...........yy............"},
    {"\\ ", "............y.......y...."},
    {"\\\xc3\xa9", NULL},
    {"\\Qa{,1}", "...........y............."},
    {"\\Qa{,1}\\E", "...........y............."},
    {"^\\Qa\\E*$", "yy.yy...................."},
    {"a\\Q\\Eb", "..y......................"},
    {"\\\\", "........................."},
    {"\\", NULL},
    {"[a]", ".yyyy......yyyyy........."},
    {"[^a]", "..y..yyyyyyyyyyyyyyyyyyyy"},
    {"[]a]", ".yyyy......yyyyy........."},
    {"[^]a]", "..y..yyyyyyyyyyyyyyyyyyyy"},
    {"[]", NULL},
    {"[", NULL},
    {"[a", NULL},
    {"[-a]", ".yyyy......yyyyy......y.."},
    {"[a-]", ".yyyy......yyyyy......y.."},
    {"[a-c-]", ".yyyy......yyyyy......y.."},
    {"[b-a]", NULL},
    {"[a-", NULL},
    {"[\\b]", NULL},
    {"[\\A]", NULL},
    {"[\\Qa\\E]", NULL},
    {"[\\Qa]", NULL},
    {"[\\x{ 61 }]", NULL},
    {"[\\x61-\\x62]", ".yyyy......yyyyy........."},
    {"[[:alpha:]]", ".yyyyyy.y..yyyyy........."},
    {"[^[:alpha:]]", ".......y.yyyyyyyyyyyyyyyy"},
    {"[[:^alpha:]]", ".......y.yyyyyyyyyyyyyyyy"},
    {"(?i)[[:^lower:]]", "..........yyyyyyyyyyyyyyy"},
    {"(?i)[^[:^upper:]]", ".yyyyyyyyy.yyyyy........."},
    {"[[:space:]]", "............yyyy...yy...."},
    {"[[:word:]]", ".yyyyyy.y.yyyyyy.....y..."},
    {"[[:ascii:]]", ".yyyyyy.y.yyyyyy...yyyy.."},
    {"[[:^ascii:]]", ".......y.y......yyy....yy"},
    {"[[:cntrl:]]", ".............yyy...y....."},
    {"[[:punct:]]", "...........yy........yy.."},
    {"[[:graph:]]", ".yyyyyy.y.yyyyyy.....yy.."},
    {"[[:print:]]", ".yyyyyy.y.yyyyyy....yyy.."},
    {"[[:blank:]]", "............y.......y...."},
    {"[[:xdigit:]]", ".yyyy.....yyyyyy........."},
    {"[[:alnum:]]", ".yyyyyy.y.yyyyyy........."},
    {"[[:digit:]]", "..........yyy............"},
    {"[[:foo:]]", NULL},
    {"[[:d:]]", NULL},
    {"[[:alpha]", ".yyyy......yyyyy........."},
    {"[[.a.]]", "........................."},
    {"[[=a=]]", "........................."},
    {"[[:<:]]", NULL},
    {"[a&&b]", ".yyyy......yyyyy........."},
    {"[a--b]", NULL},
    {"[a~~b]", ".yyyy......yyyyy........."},
    {"[[a]b]", "........................."},
    {"[\xc3\xa9-\xc3\xbc]", "................y........"},
    {"(?i)[\xc3\xa9-\xc3\xbc]", "................y........"},
    {"(?i)\xc3\x89", "................y........"},
    {"^\xc3\xa9?$", "y...............y........"},
    {"\xc3\xa9{2}", "........................."},
    {"a)", NULL},
    {"a|", "yyyyyyyyyyyyyyyyyyyyyyyyy"},
    {"|a", "yyyyyyyyyyyyyyyyyyyyyyyyy"},
    {"a # b", "........................."},
    {" ", "............y.......y...."},
    {"\x80", NULL},
    {"[\xc3]", NULL},
};

enum { TEXTS = sizeof texts / sizeof *texts, MEANINGS = sizeof meanings / sizeof *meanings };

/* Wraps the pattern in `before` and `after`, and compares its matches with the table. */
static void check(const struct meaning *meaning, const char *before, const char *after)
{
    char pattern[64], matched[TEXTS + 1] = "";
    struct buffer error;
    buffer_init(&error, 4096);
    snprintf(pattern, sizeof pattern, "%s%s%s", before, meaning->pattern, after);
    struct expression *expression = expression_new(span_text(pattern), EXPRESSION_ANYWHERE, &error);
    for (size_t i = 0; expression && i < TEXTS; i++)
        matched[i] =
            expression_match(expression, span_text(texts[i])) == EXPRESSION_YES ? 'y' : '.';
    if (!expression != !meaning->matched)
        fail_msg("`%s` is %s", pattern, expression ? "accepted" : buffer_text(&error));
    if (expression && strcmp(matched, meaning->matched) != 0)
        fail_msg("`%s` matches %s, and not %s", pattern, matched, meaning->matched);
    expression_free(expression);
    buffer_fini(&error);
}

TEST(a_pattern_means_what_it_means_to_re2)
{
    for (size_t i = 0; i < MEANINGS; i++)
        check(&meanings[i], "", "");
}

TEST(a_pattern_means_the_same_in_a_group_and_beside_another)
{
    for (size_t i = 0; i < MEANINGS; i++) {
        const char *quoted = strstr(meanings[i].pattern, "\\Q");
        if (quoted && !strstr(quoted, "\\E"))
            continue; /* an unterminated \Q would quote the wrapping too */
        check(&meanings[i], "(?:", ")");
        check(&meanings[i], "(zz|(", "))");
        check(&meanings[i], "(?P<all>", "){1}");
        check(&meanings[i], "zz{ 1 }|", "");
    }
}

TEST(a_class_may_list_the_same_set_many_times)
{
    BUFFER(pattern, EXPRESSION_SIZE_MAX);
    buffer_append_text(&pattern, "(?i)[");
    for (int i = 0; i < 40; i++)
        buffer_append_text(&pattern, "\\W");
    buffer_append_text(&pattern, "]");
    struct expression *expression =
        expression_new(buffer_span(&pattern), EXPRESSION_ANYWHERE, IGNORED_ERROR);
    assert_non_null(expression);
    assert_int_equal(expression_match(expression, span_text("a-b")), EXPRESSION_YES);
    expression_free(expression);
}
