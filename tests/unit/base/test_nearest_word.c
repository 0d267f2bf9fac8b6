/* Suggestions for mistyped words. */
#include "nearest_word.h"

#include "unit_test.h"

static const char *const commands[] = {"agent", "event",        "force-leave", "info",
                                       "join",  "keys",         "leave",       "members",
                                       "query", "reachability", "rtt",         "tags"};

static void expect(const char *typed, const char *meant)
{
    struct nearest_word nearest;
    nearest_word_init(&nearest, span_text(typed));
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        nearest_word_try(&nearest, span_text(commands[i]));
    assert_true(span_equal_text(nearest.found, meant));
}

TEST(a_typo_suggests_the_intended_word)
{
    expect("memebrs", "members");
    expect("member", "members");
    expect("MEMBERS", "members");
    expect("mebmres", "members");
    expect("jion", "join");
    expect("tag", "tags");
    expect("forceleave", "force-leave");
    expect("reach", "reachability");
}

TEST(an_unrelated_word_has_no_suggestion)
{
    expect("", "");
    expect("x", "");
    expect("bogus", "");
    expect("list", "");
    expect("a-word-that-is-longer-than-any-command-or-option-which-this-program-has", "");
}
