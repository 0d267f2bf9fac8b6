/* Notices the troubles of a job that its tags do not show, for the log, the clients and the status.
 *
 * Neither changes the election. A job without a runner is waiting for a reason, and the agent cannot
 * tell a worker that has died from a client that closes after each short task. */
#include "jobs_internal.h"

#include "duration.h"

/* Beyond the delay. With the default stop timeout, a failover or a first start ends sooner. */
#define VACANCY_NS (8 * NANOSECONDS_PER_S)

/* In a row, each shorter than JOB_STABLE_NS, and ended by a client that was not told to stop. */
enum { SHORT_RUNS_MAX = 5 };

enum { WARNING_SIZE_MAX = 1024 };

#define SHORT_RUNS_TEXT                                                                            \
    "keeps restarting, because its client closes the connection soon after each start; unless "    \
    "that is intended, look for worker processes that crash or run out of memory"

/* --- a job without a runner --- */

/* A job that backs off after a failure has had its warning. A `serf run` on this member is missing
 * from the election's claims. */
static bool is_attended(const struct local_job *job)
{
    bool runs_under_serf_run = job->tag_result == JOB_TAG_TAKEN &&
                               job->shown.role == JOB_ROLE_RUNNER && !job->shown.is_waiting;
    return job->run.runner || job->phase == JOB_PHASE_BACKING_OFF || runs_under_serf_run ||
           election_sees_runner(&job->election);
}

/* Adds to the reason what a user would otherwise have to look up. */
static void explain_vacancy(const struct local_job *job, enum job_reason reason,
                            struct buffer *text)
{
    const struct peer_selection *selection = &job->terms->selection;
    buffer_append_text(text, job_reason_message(reason));
    if (reason == JOB_REASON_OTHER_MEMBER)
        buffer_append_text(text, "; serf status -all shows why it waits");
    else if (reason == JOB_REASON_HANDOVER || reason == JOB_REASON_AGENT_STARTING)
        buffer_printf(text, " (stop_timeout=%s)", DURATION_TEXT((int64_t)job->terms->stop_timeout));
    else if (reason == JOB_REASON_UNSELECTED && selection->service.size > 0)
        buffer_printf(text, " (service=%.*s)", SPAN_PRINT(selection->service));
}

static void follow_vacancy(struct local_job *job, enum job_reason reason, uint64_t now)
{
    struct job_warnings *warnings = &job->warnings;
    if (is_attended(job) || !job_is_candidate(job, now))
        warnings->vacant_since = 0;
    else if (warnings->vacant_since == 0)
        warnings->vacant_since = now;
    uint64_t limit = job->terms->delay + VACANCY_NS;
    if (warnings->vacant_since == 0 || now - warnings->vacant_since < limit)
        reason = JOB_REASON_NONE;
    if (reason != JOB_REASON_NONE && reason != warnings->vacancy_reason) {
        BUFFER(text, WARNING_SIZE_MAX);
        explain_vacancy(job, reason, &text);
        local_job_log(job, LOG_LEVEL_WARN, "has had no runner for over %s: %s",
                      DURATION_TEXT((int64_t)limit), buffer_text(&text));
    }
    warnings->vacancy_reason = reason;
}

/* --- a job that keeps losing its client --- */

void job_warnings_note_close(struct local_job *job, uint64_t now)
{
    struct job_warnings *warnings = &job->warnings;
    warnings->closed_at = now;
    if (now - job->run.started_at >= JOB_STABLE_NS)
        warnings->short_runs = 0;
    else if (warnings->short_runs < SHORT_RUNS_MAX && ++warnings->short_runs == SHORT_RUNS_MAX)
        local_job_log(job, LOG_LEVEL_WARN, SHORT_RUNS_TEXT);
}

/* --- both --- */

void job_warnings_update(struct local_job *job, enum job_reason reason, uint64_t now)
{
    follow_vacancy(job, reason, now);
    if (now - job->warnings.closed_at >= JOB_STABLE_NS)
        job->warnings.short_runs = 0;
}

/* If another member is the preferred candidate, that one knows the cause. */
static bool describe(const struct local_job *job, struct buffer *text)
{
    enum job_reason reason = job->warnings.vacancy_reason;
    /* The status lists a member as the runner until its claim is overdue. */
    bool seems_to_run = job->published.role == JOB_ROLE_RUNNER && !job->published.is_waiting;
    if (reason != JOB_REASON_NONE && reason != JOB_REASON_OTHER_MEMBER) {
        buffer_append_text(text,
                           seems_to_run ? "is claimed, but has not started: " : "has no runner: ");
        explain_vacancy(job, reason, text);
    } else if (job->warnings.short_runs == SHORT_RUNS_MAX) {
        buffer_append_text(text, SHORT_RUNS_TEXT);
    }
    return text->size > 0 && !text->failed;
}

void local_jobs_list_warnings(const struct local_jobs *jobs, struct text_map *warnings)
{
    text_map_fini(warnings);
    for (size_t i = 0; i < jobs->count; i++) {
        BUFFER(text, WARNING_SIZE_MAX);
        if (describe(jobs->jobs[i], &text))
            text_map_set(warnings, span_text(jobs->jobs[i]->key), buffer_span(&text));
    }
}
