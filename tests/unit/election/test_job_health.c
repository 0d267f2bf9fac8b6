/* When a job counts as failing, and when its member gets another try. */
#include "job_health.h"

#include "unit_test.h"

#define S NANOSECONDS_PER_S

static struct job_health failing_after(uint64_t run_time)
{
    struct job_health health = {};
    for (int i = 0; i < JOB_FAILURES_MAX; i++) {
        assert_false(health.is_failing);
        job_health_running(&health, run_time);
        job_health_exited(&health, true, run_time, 0);
    }
    assert_true(health.is_failing);
    return health;
}

TEST(a_success_or_a_long_run_ends_the_series_of_failures)
{
    struct job_health health = {};
    for (int i = 0; i < 4 * JOB_FAILURES_MAX; i++) {
        job_health_exited(&health, i % JOB_FAILURES_MAX != 0, S, 0);
        assert_false(health.is_failing);
    }
    for (int i = 0; i < 4 * JOB_FAILURES_MAX; i++) {
        job_health_exited(&health, true, JOB_STABLE_NS, 0);
        assert_false(health.is_failing);
    }
}

TEST(a_job_recovers_only_by_running_clearly_longer_than_before)
{
    struct job_health quick = failing_after(0), slow = failing_after(40 * S);
    job_health_running(&quick, JOB_RECOVERY_NS - 1);
    job_health_running(&slow, 79 * S);
    assert_true(quick.is_failing && slow.is_failing);
    job_health_running(&quick, JOB_RECOVERY_NS);
    job_health_running(&slow, 80 * S);
    assert_false(quick.is_failing || slow.is_failing);
}

TEST(a_member_that_stands_aside_gets_single_tries_ever_more_rarely)
{
    static const uint64_t minutes[] = {2, 4, 8, 16, 32, 60, 60};
    struct job_health health = failing_after(0);
    uint64_t now = 0;
    for (size_t i = 0; i < sizeof minutes / sizeof minutes[0]; i++) {
        now += minutes[i] * NANOSECONDS_PER_MINUTE;
        job_health_idle(&health, now - 1);
        assert_true(health.is_failing);
        job_health_idle(&health, now);
        assert_false(health.is_failing);
        job_health_exited(&health, true, 0, now);
    }
}
