/* The limit of -agent-timeout, on a clock that the test moves. */
#include "agent_outage.h"

#include "later_clock.h"
#include "time_units.h"
#include "unit_test.h"

TEST(failed_attempts_do_not_extend_an_outage)
{
    struct agent_outage outage = {.timeout = 10 * NANOSECONDS_PER_S};
    clock_stop();
    assert_true(agent_outage_begin(&outage));
    clock_stands_at += 10 * NANOSECONDS_PER_S - 1;
    assert_false(agent_outage_begin(&outage));
    assert_false(agent_outage_is_expired(&outage));
    clock_stands_at++;
    assert_true(agent_outage_is_expired(&outage));
}

TEST(each_outage_gets_the_full_timeout)
{
    struct agent_outage outage = {.timeout = 10 * NANOSECONDS_PER_S};
    clock_stop();
    for (int i = 0; i < 3; i++) {
        assert_true(agent_outage_begin(&outage));
        clock_stands_at += 9 * NANOSECONDS_PER_S;
        assert_false(agent_outage_is_expired(&outage));
        agent_outage_end(&outage);
    }
}

TEST(zero_expires_at_once_and_the_default_never_does)
{
    struct agent_outage zero = {.timeout = 0}, unlimited = {.timeout = AGENT_TIMEOUT_NONE};
    clock_stop();
    assert_false(agent_outage_is_expired(&zero));
    agent_outage_begin(&zero);
    agent_outage_begin(&unlimited);
    assert_true(agent_outage_is_expired(&zero));
    clock_stands_at += 100000 * NANOSECONDS_PER_HOUR;
    assert_false(agent_outage_is_expired(&unlimited));
}
