/* Tests when a finding counts as new, changed or ended. */
#include "unit_test.h"

#include "finding_changes.h"

static struct findings previous, next;

static int tear_down(void **state)
{
    (void)state;
    findings_fini(&previous);
    return 0;
}

/* Each letter of `members` is a member. */
static struct finding *add(enum finding_kind kind, const char *members, const char *what)
{
    struct span names[8];
    uint32_t count = (uint32_t)strlen(members);
    for (uint32_t i = 0; i < count; i++)
        names[i] = span_make(members + i, 1);
    return findings_add(&next, kind, false, 0, (struct finding_members){names, count, count}, "%s",
                        what);
}

static void note(void *out, enum history_kind change, const struct finding *finding)
{
    const char *mark = change == HISTORY_FINDING_START ? "+"
                       : change == HISTORY_FINDING_END ? "-"
                                                       : "~";
    buffer_printf(out, "%s%s@%u;", mark, finding->what, finding->first_seen);
}

static void assert_changes(uint32_t now, const char *expected)
{
    BUFFER(out, 1024);
    finding_changes_compare(&previous, &next, now, note, &out);
    findings_fini(&previous);
    previous = next;
    next = (struct findings){};
    assert_string_equal(buffer_text(&out), expected);
}

TEST_F(another_number_is_no_change_and_the_end_has_the_last_wording, NULL, tear_down)
{
    add(FINDING_RESTARTING, "a", "5 times");
    assert_changes(1, "+5 times@1;");
    add(FINDING_RESTARTING, "a", "10 times");
    assert_changes(2, "");
    add(FINDING_RESTARTING, "b", "5 times");
    assert_changes(3, "-10 times@1;+5 times@3;");
}

TEST_F(the_time_of_a_finding_is_that_of_a_member_that_it_still_names, NULL, tear_down)
{
    const struct {
        const char *members;
        int64_t since;
    } steps[] = {{"a", 1}, {"ab", 1}, {"bc", 2}, {"ac", 3}, {"a", 4}};
    for (uint32_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        add(FINDING_SERVICE_FAILING, steps[i].members, "failing");
        assert_changes(i + 1, i == 0 ? "+failing@1;" : "~failing@1;");
        finding_changes_set_since(&previous, 0);
        assert_int_equal(previous.items[0].since, steps[i].since);
    }
}

TEST_F(failures_that_merge_into_a_group_have_not_ended, NULL, tear_down)
{
    add(FINDING_FAILED, "a", "a failed");
    add(FINDING_FAILED, "b", "b failed");
    assert_changes(1, "+a failed@1;+b failed@1;");
    add(FINDING_FAILED_TOGETHER, "abc", "rack");
    assert_changes(2, "~rack@1;");
    assert_changes(3, "-rack@1;");
}

TEST_F(a_member_that_takes_the_place_of_another_is_a_change, NULL, tear_down)
{
    add(FINDING_SERVICE_FAILING, "ab", "on 2");
    assert_changes(1, "+on 2@1;");
    add(FINDING_SERVICE_FAILING, "ba", "on 2");
    assert_changes(2, "");
    add(FINDING_SERVICE_FAILING, "ac", "on 2");
    assert_changes(3, "~on 2@1;");
}

TEST_F(services_on_one_member_are_followed_separately, NULL, tear_down)
{
    finding_set_subject(add(FINDING_SERVICE_FAILING, "a", "db"), span_text("db"));
    assert_changes(1, "+db@1;");
    finding_set_subject(add(FINDING_SERVICE_FAILING, "a", "web"), span_text("web"));
    assert_changes(2, "-db@1;+web@2;");
}

TEST_F(the_right_one_of_two_local_findings_ends, NULL, tear_down)
{
    add(FINDING_FILE_UNSAVED, "", "tags");
    add(FINDING_FILE_UNSAVED, "", "snapshot");
    assert_changes(1, "+tags@1;+snapshot@1;");
    add(FINDING_FILE_UNSAVED, "", "snapshot");
    assert_changes(2, "-tags@1;");
}

TEST_F(only_findings_with_a_single_start_get_the_time_at_which_they_were_first_seen, NULL,
       tear_down)
{
    add(FINDING_SLOW, "", "slow");
    add(FINDING_FAILED, "ab", "over time");
    assert_changes(5, "+slow@5;+over time@5;");
    finding_changes_set_since(&previous, 1000);
    assert_int_equal(previous.items[0].since, 1005);
    assert_int_equal(previous.items[1].since, 0);
}
