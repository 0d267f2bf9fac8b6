/* Makes the agent's shutdown wait until the jobs of its member have been handed over.
 *
 * That includes those of `serf run`, which learns of the shutdown from the agent's stats. If the member
 * left first, the others would give such a job only its stop timeout. */
#include "jobs_internal.h"

#include "serf_message.h"

/* `serf run` has this long to show that it is stopping. One with -stop-timeout never does. */
#define NOTICE_NS (3 * RUNNER_HEARTBEAT_NS)
#define POLL_NS   (100 * NANOSECONDS_PER_MS)

static bool is_awaited(const struct local_jobs *jobs, struct job_state claim, uint64_t now)
{
    if (claim.is_stopping)
        return now < jobs->shutdown_at + SHUTDOWN_STOP_MAX_NS;
    return claim.role == JOB_ROLE_RUNNER && now < jobs->shutdown_at + NOTICE_NS &&
           claim.stop_seconds == election_stop_seconds(STOP_TIMEOUT_DEFAULT_NS);
}

void job_shutdown_step(struct local_jobs *jobs, uint64_t now)
{
    struct member_view self;
    struct tag_reader tags;
    if (!jobs->is_shutting_down)
        return;
    serf_local_member(jobs->serf, &self);
    bool has_tags = tag_reader_open(&tags, self.meta);
    for (struct span key, value; has_tags && tag_reader_next(&tags, &key, &value);)
        if (span_starts_with(key, JOB_TAG_PREFIX) && !local_jobs_hold_tag(jobs, key) &&
            is_awaited(jobs, job_state_parse(value), now))
            jobs->serf_run_until = now + RELEASE_HEAD_START_NS;
    jobs->shutdown_step = now < jobs->serf_run_until ? now + POLL_NS : UINT64_MAX;
}

void local_jobs_set_shutdown(struct local_jobs *jobs, bool is_shutting_down, uint64_t now)
{
    if (is_shutting_down == jobs->is_shutting_down)
        return;
    jobs->is_shutting_down = is_shutting_down;
    jobs->shutdown_at = now;
    jobs->shutdown_step = UINT64_MAX;
    job_shutdown_step(jobs, now);
}

bool local_jobs_are_handed_over(const struct local_jobs *jobs, uint64_t now)
{
    for (size_t i = 0; i < jobs->count; i++)
        if (!local_job_is_handed_over(jobs->jobs[i], now))
            return false;
    return now >= jobs->serf_run_until;
}
