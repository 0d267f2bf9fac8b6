/* Counts the failures of a job (see job_health.h). */
#include "job_health.h"

void job_health_running(struct job_health *health, uint64_t run_time)
{
    if (run_time >= JOB_STABLE_NS)
        *health = (struct job_health){};
    else if (run_time >= JOB_RECOVERY_NS && run_time >= 2 * health->last_run)
        health->is_failing = false;
}

static uint64_t next_stand_aside(uint64_t last)
{
    if (last == 0)
        return JOB_STAND_ASIDE_MIN_NS;
    return 2 * last < JOB_STAND_ASIDE_MAX_NS ? 2 * last : JOB_STAND_ASIDE_MAX_NS;
}

void job_health_exited(struct job_health *health, bool failed, uint64_t run_time, uint64_t now)
{
    if (!failed || run_time >= JOB_STABLE_NS)
        *health = (struct job_health){};
    if (!failed)
        return;
    health->last_run = run_time;
    health->failures += health->failures < JOB_FAILURES_MAX;
    if (health->failures < JOB_FAILURES_MAX)
        return;
    if (!health->is_failing)
        health->stand_aside = next_stand_aside(health->stand_aside);
    health->is_failing = true;
    health->retry_at = now + health->stand_aside;
}

/* The count stays, so that one more failure ends the try. */
void job_health_idle(struct job_health *health, uint64_t now)
{
    if (now >= health->retry_at)
        health->is_failing = false;
}

uint64_t job_restart_backoff(uint64_t last, uint64_t run_time)
{
    if (last == 0 || run_time >= JOB_BACKOFF_MAX_NS)
        return JOB_BACKOFF_MIN_NS;
    return 2 * last < JOB_BACKOFF_MAX_NS ? 2 * last : JOB_BACKOFF_MAX_NS;
}
