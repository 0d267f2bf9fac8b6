/* Tests of the member history: time of the last status change, and failure counts. */
#include "unit_test.h"
#include <stdio.h>

#include "metrics.h"

static struct member_history history;

static int begin(void **state)
{
    (void)state;
    history = (struct member_history){};
    return 0;
}

static int end(void **state)
{
    (void)state;
    member_history_fini(&history);
    return 0;
}

static void tell(enum member_event_type type, const char *name, uint32_t now)
{
    const struct member_view member = {.name = span_text(name)};
    member_history_event(&history, type, &member, 1, now);
}

static void check(const char *name, uint32_t since, uint32_t failures)
{
    const struct member_history_entry *entry = member_history_find(&history, span_text(name));
    assert_non_null(entry);
    assert_int_equal(entry->since, since);
    assert_int_equal(entry->failures, failures);
}

TEST_F(status_changes_set_the_time_and_failures_accumulate, begin, end)
{
    assert_null(member_history_find(&history, span_text("a")));
    tell(MEMBER_EVENT_JOIN, "a", 10);
    tell(MEMBER_EVENT_UPDATE, "a", 11); /* a tag update is not a status change */
    check("a", 10, 0);
    tell(MEMBER_EVENT_FAILED, "a", 12);
    check("a", 12, 1);
    tell(MEMBER_EVENT_JOIN, "a", 13);
    tell(MEMBER_EVENT_FAILED, "a", 14);
    tell(MEMBER_EVENT_LEAVE, "a", 15);
    check("a", 15, 2);
}

TEST_F(reaping_a_member_frees_its_entry, begin, end)
{
    enum { LIVES = 5000, AT_ONCE = 50 };
    char name[16];
    for (uint32_t i = 0; i < LIVES; i++) {
        snprintf(name, sizeof name, "m%u", i);
        tell(MEMBER_EVENT_FAILED, name, i);
        if (i < AT_ONCE)
            continue;
        snprintf(name, sizeof name, "m%u", i - AT_ONCE);
        tell(MEMBER_EVENT_REAP, name, i);
        assert_null(member_history_find(&history, span_text(name)));
    }
    assert_int_equal(history.count, AT_ONCE);
    assert_in_range(history.capacity, AT_ONCE, 2 * AT_ONCE);
    for (uint32_t i = LIVES - AT_ONCE; i < LIVES; i++) {
        snprintf(name, sizeof name, "m%u", i);
        check(name, i, 1);
    }
    tell(MEMBER_EVENT_REAP, "nobody", 1);
}

TEST_F(times_follow_a_step_of_the_system_clock, begin, end)
{
    member_history_adjust_clock(&history, 1000, 10);
    tell(MEMBER_EVENT_FAILED, "a", 1000);
    tell(MEMBER_EVENT_JOIN, "b", 1005);
    /* Both clocks advanced, within a second of each other. */
    member_history_adjust_clock(&history, 1051, 60);
    check("a", 1000, 1);
    member_history_adjust_clock(&history, 5001060, 70);
    check("a", 5001000, 1);
    check("b", 5001005, 0);
    member_history_adjust_clock(&history, 1070, 80);
    check("a", 1000, 1);
}

TEST_F(restarts_are_counted_once_and_start_over_after_a_pause, begin, end)
{
    const struct span name = span_text("a");
    assert_false(member_history_restart(&history, name, 5, 10));
    tell(MEMBER_EVENT_JOIN, "a", 10);
    assert_true(member_history_restart(&history, name, 5, 20));
    assert_true(member_history_restart(&history, name, 7, 20 + RESTART_PERIOD_S));
    assert_false(member_history_restart(&history, name, 7, 21 + RESTART_PERIOD_S));
    assert_false(member_history_restart(&history, name, 5, 21 + RESTART_PERIOD_S));
    assert_int_equal(member_history_find(&history, name)->restarts, 2);
    assert_int_equal(member_history_find(&history, name)->first_restart, 20);
    assert_true(member_history_restart(&history, name, 8, 21 + 2 * RESTART_PERIOD_S));
    assert_int_equal(member_history_find(&history, name)->restarts, 1);
}

static uint32_t since_with_status(const char *name, enum member_status status)
{
    const struct member_view member = {.name = span_text(name), .status = status};
    struct member_history_entry copy;
    return member_history_current(&history, &member, &copy)->since;
}

TEST_F(status_change_whose_event_is_still_being_coalesced_is_dated_now, begin, end)
{
    member_history_adjust_clock(&history, 50, 50);
    tell(MEMBER_EVENT_JOIN, "a", 10);
    assert_int_equal(since_with_status("a", STATUS_ALIVE), 10);
    assert_int_equal(since_with_status("a", STATUS_LEAVING), 10);
    assert_int_equal(since_with_status("a", STATUS_FAILED), 50);
    assert_int_equal(since_with_status("a", STATUS_LEFT), 50);
    tell(MEMBER_EVENT_FAILED, "a", 20);
    assert_int_equal(since_with_status("a", STATUS_FAILED), 20);
    assert_int_equal(since_with_status("a", STATUS_ALIVE), 50);
}

TEST_F(failure_that_was_learned_from_a_peer_is_dated_by_its_age, begin, end)
{
    struct member_view member = {
        .name = span_text("a"), .status = STATUS_FAILED, .age = 40 * NANOSECONDS_PER_S};
    struct member_history_entry copy;
    member_history_adjust_clock(&history, 50, 50);
    assert_int_equal(member_history_current(&history, &member, &copy)->since, 10);
    assert_int_equal(copy.failures, 1);
    member.status = STATUS_ALIVE;
    assert_null(member_history_current(&history, &member, &copy));
}
