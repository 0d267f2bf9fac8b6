/* Tests how ping results are summarized. */
#include "unit_test.h"

#include "ping_window.h"

/* Adds one ping for each character, oldest first, and answers those marked with '.'. */
static struct ping_summary play(struct ping_window *window, const char *results)
{
    for (; *results; results++) {
        uint32_t sequence = (uint32_t)window->sent + 1;
        ping_window_add(window, sequence);
        if (*results == '.')
            assert_true(ping_window_ack(window, sequence));
    }
    return ping_window_summary(window);
}

TEST(a_ping_is_lost_only_once_a_later_one_is_answered)
{
    struct ping_window window = {};
    struct ping_summary summary = play(&window, "..xxx");
    assert_int_equal(summary.silent, 3);
    assert_int_equal(summary.lost, 0);
    summary = play(&window, ".");
    assert_int_equal(summary.silent, 0);
    assert_int_equal(summary.lost, 3);
}

TEST(consecutive_losses_are_one_gap)
{
    struct ping_window window = {};
    struct ping_summary summary = play(&window, "x.xxxx..x...");
    assert_int_equal(summary.settled, 12);
    assert_int_equal(summary.lost, 6);
    assert_int_equal(summary.gaps, 3);
    assert_int_equal(summary.answered, 3);
}

TEST(a_late_ack_counts_once)
{
    struct ping_window window = {};
    play(&window, "x...");
    assert_true(ping_window_ack(&window, 1));
    assert_false(ping_window_ack(&window, 1));
    assert_false(ping_window_ack(&window, 0));
    assert_int_equal(ping_window_summary(&window).lost, 0);
}

TEST(old_pings_leave_the_window)
{
    struct ping_window window = {};
    play(&window, "x");
    for (int i = 1; i < PING_WINDOW_SIZE; i++)
        assert_int_equal(play(&window, ".").lost, 1);
    struct ping_summary summary = play(&window, ".");
    assert_int_equal(summary.lost, 0);
    assert_int_equal(summary.settled, PING_WINDOW_SIZE);
}
