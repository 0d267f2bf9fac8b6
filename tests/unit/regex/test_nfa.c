/* The cost of a search, counted in steps, and the operators that the automaton is built from. */
#include "support.h"

#include "buffer.h"
#include "re2.h"

enum { AMPLE = 1 << 30 };

/* Searches `unit` repeated `count` times, which must not match. Returns the steps taken. */
static int64_t steps_to_reject(const char *pattern, const char *unit, size_t count)
{
    struct nfa nfa = {};
    BUFFER(text, SIZE_MAX);
    for (size_t i = 0; i < count; i++)
        buffer_append_text(&text, unit);
    int64_t budget = AMPLE;
    assert_null(re2_compile(span_text(pattern), &nfa));
    assert_int_equal(nfa_search(&nfa, buffer_span(&text), &budget), NFA_NO_MATCH);
    assert_true(AMPLE - budget <= (int64_t)(nfa.count * (text.size + 1)));
    nfa_fini(&nfa);
    return AMPLE - budget;
}

static bool matches(const char *pattern, const char *text)
{
    struct nfa nfa = {};
    int64_t budget = AMPLE;
    assert_null(re2_compile(span_text(pattern), &nfa));
    enum nfa_result result = nfa_search(&nfa, span_text(text), &budget);
    nfa_fini(&nfa);
    assert_int_not_equal(result, NFA_GAVE_UP);
    return result == NFA_MATCH;
}

TEST(steps_grow_linearly_with_the_text)
{
    static const char *const patterns[] = {
        ".*web.*",        "^(?s:.*)(?:.*web.*)(?s:.*)$",
        "(a|aa|a?)*b",    "(a*)*b",
        "(.*a){12}b",     "(\\w+)+\\d",
        "(?i)(\\pL|.)*B",
    };
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        int64_t small = steps_to_reject(patterns[i], "a\xc3\xa9", 200);
        assert_in_range(steps_to_reject(patterns[i], "a\xc3\xa9", 2000), small, 11 * small);
    }
}

TEST(a_search_gives_up_when_its_budget_is_spent)
{
    struct nfa nfa = {};
    int64_t budget = 10;
    assert_null(re2_compile(span_text("a*b"), &nfa));
    assert_int_equal(nfa_search(&nfa, span_text("aaaaaaaab"), &budget), NFA_GAVE_UP);
    budget = AMPLE;
    assert_int_equal(nfa_search(&nfa, span_text("aaaaaaaab"), &budget), NFA_MATCH);
    nfa_fini(&nfa);
}

TEST(counted_repeats_match_exactly_their_range)
{
    for (unsigned least = 0; least <= 3; least++)
        for (unsigned most = least; most <= 4; most++) {
            char bounded[32], unbounded[32];
            snprintf(bounded, sizeof bounded, "^(ab|c){%u,%u}$", least, most);
            snprintf(unbounded, sizeof unbounded, "^(ab|c){%u,}$", least);
            BUFFER(text, 64);
            for (unsigned count = 0; count <= 6; count++) {
                assert_int_equal(matches(bounded, buffer_text(&text)),
                                 count >= least && count <= most);
                assert_int_equal(matches(unbounded, buffer_text(&text)), count >= least);
                buffer_append_text(&text, count % 2 ? "ab" : "c");
            }
        }
}

TEST(nested_alternatives_continue_after_their_own_group)
{
    const char *pattern = "^(a|(b|c+|)d|e*f)(g|h)$";
    assert_true(matches(pattern, "ag") && matches(pattern, "bdh") && matches(pattern, "ccdg"));
    assert_true(matches(pattern, "dg") && matches(pattern, "eefh") && matches(pattern, "fg"));
    assert_false(matches(pattern, "adg") || matches(pattern, "bg") || matches(pattern, "bd"));
}

TEST(an_automaton_beyond_the_state_limit_is_rejected)
{
    struct nfa nfa = {};
    assert_string_equal(
        re2_compile(span_text("(abcdefghijklmnopqrstuvwxyz0123456789){1000}"), &nfa),
        "expression too large");
    nfa_fini(&nfa);
}
