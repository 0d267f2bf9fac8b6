/* Decides whether a job keeps failing on this member, and when the member gets another try.
 *
 * A failing member leaves the job to any other candidate. It cannot know that it has been repaired
 * without running the job, which takes the job from a member where it works. So its tries become
 * rarer. This module does no I/O, and times are nanoseconds. */
#ifndef ELECTION_JOB_HEALTH_H
#define ELECTION_JOB_HEALTH_H

#include "time_units.h"

#include <stdint.h>

enum { JOB_FAILURES_MAX = 3 }; /* in a row, after which the job counts as failing */

/* A run this long ends the series of failures, as an exit with status 0 does. */
#define JOB_STABLE_NS (5 * NANOSECONDS_PER_MINUTE)
/* A job no longer counts as failing after running this long, and twice as long as its last run. */
#define JOB_RECOVERY_NS (30 * NANOSECONDS_PER_S)

#define JOB_BACKOFF_MIN_NS NANOSECONDS_PER_S
#define JOB_BACKOFF_MAX_NS (30 * NANOSECONDS_PER_S) /* a run this long also resets the backoff */

#define JOB_STAND_ASIDE_MIN_NS (2 * NANOSECONDS_PER_MINUTE)
#define JOB_STAND_ASIDE_MAX_NS (60 * NANOSECONDS_PER_MINUTE)

/* A zeroed struct is a healthy job. */
struct job_health {
    bool is_failing;
    unsigned failures; /* in a row, up to JOB_FAILURES_MAX */
    uint64_t last_run; /* how long the last failed run took */
    uint64_t stand_aside, retry_at;
};

/* Records that the job has exited by itself, or could not be started. */
void job_health_exited(struct job_health *health, bool failed, uint64_t run_time, uint64_t now);

/* Records that the current run has lasted this long. */
void job_health_running(struct job_health *health, uint64_t run_time);

/* Records that this member is not the runner. */
void job_health_idle(struct job_health *health, uint64_t now);

/* Returns how long to wait before restarting a job that has run for `run_time`. `last` is the
 * previous result, or 0 before the first restart. */
uint64_t job_restart_backoff(uint64_t last, uint64_t run_time);

#endif
