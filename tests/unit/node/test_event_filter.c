/* Parsing event filters, and which events they match. */
#include "event_filter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include "unit_test.h"

enum { WORDS_MAX = 64 };

static enum event_filters_status read_list(struct event_filters *filters, const char *list)
{
    struct span unknown;
    return event_filters_read(filters, span_text(list), WORDS_MAX, &unknown);
}

static size_t matches(const char *list, const struct event_key *event)
{
    struct event_filters filters;
    assert_int_equal(read_list(&filters, list), EVENT_FILTERS_OK);
    size_t count = event_filters_match(&filters, event);
    free(filters.items);
    return count;
}

static size_t matches_member(const char *list, enum member_event_type type)
{
    return matches(list, &(struct event_key){.subject = EVENT_MEMBER, .type = type});
}

static size_t matches_named(const char *list, enum event_subject subject, const char *name)
{
    return matches(list, &(struct event_key){.subject = subject, .name = span_text(name)});
}

TEST(an_asterisk_or_an_empty_list_matches_all_events)
{
    assert_int_equal(matches_member("*", MEMBER_EVENT_REAP), 1);
    assert_int_equal(matches_named("", EVENT_USER, "x"), 1);
    assert_int_equal(matches_named("user:a,*", EVENT_QUERY, "x"), 1);
}

TEST(a_filter_matches_only_its_event_type)
{
    assert_int_equal(matches_member("member-join,member-failed", MEMBER_EVENT_FAILED), 1);
    assert_int_equal(matches_member("member-join,member-failed", MEMBER_EVENT_LEAVE), 0);
    assert_int_equal(matches_named("user", EVENT_QUERY, "x"), 0);
    assert_int_equal(matches_named("user:", EVENT_USER, "anything"), 1);
}

TEST(each_member_event_type_has_its_own_filter)
{
    static const char *const words[] = {"member-join", "member-leave", "member-failed",
                                        "member-update", "member-reap"};
    for (unsigned i = 0; i < 5; i++) {
        char named[32];
        struct event_filters filters;
        for (unsigned k = 0; k < 5; k++)
            assert_int_equal(matches_member(words[i], (enum member_event_type)k), i == k);
        snprintf(named, sizeof named, "%s:n1", words[i]);
        assert_int_equal(read_list(&filters, named), EVENT_FILTERS_UNKNOWN);
    }
}

TEST(names_match_exactly)
{
    assert_int_equal(matches_named("user:deploy", EVENT_USER, "deploy"), 1);
    assert_int_equal(matches_named("user:deploy", EVENT_USER, "deploys"), 0);
    assert_int_equal(matches_named("user:deploy", EVENT_QUERY, "deploy"), 0);
    assert_int_equal(matches_named("query:a,user:b", EVENT_USER, "b"), 1);
    assert_int_equal(matches_named("user:a:b", EVENT_USER, "a:b"), 1);
    assert_int_equal(matches_named("user,user:a,user:b,*", EVENT_USER, "a"), 3);
}

TEST(an_unknown_event_type_is_reported)
{
    static const char *const bad[][2] = {{"member-join:x", "member-join:x"},
                                         {" user", " user"},
                                         {"user, query", " query"},
                                         {"bogus", "bogus"},
                                         {"user,", ""},
                                         {",", ""},
                                         {"*:x", "*:x"},
                                         {"users", "users"},
                                         {"User", "User"}};
    struct event_filters filters;
    struct span unknown;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(event_filters_read(&filters, span_text(bad[i][0]), WORDS_MAX, &unknown),
                         EVENT_FILTERS_UNKNOWN);
        assert_true(span_equal_text(unknown, bad[i][1]));
    }
    char many[2 * WORDS_MAX + 2];
    memset(many, ',', sizeof many);
    for (size_t i = 0; i < sizeof many; i += 2)
        many[i] = '*';
    many[sizeof many - 1] = '\0';
    assert_int_equal(read_list(&filters, many), EVENT_FILTERS_TOO_MANY);
    assert_int_equal(filters.count, WORDS_MAX + 1);
}
