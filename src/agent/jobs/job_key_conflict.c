/* Halts the jobs of a member that is on the wrong side of a split by keys (key_conflict.h). */
#include "jobs_internal.h"

#include "serf_message.h"

/* A newcomer can make a claim before it is first refused, but has given it up by this age. */
#define CLAIMANT_AGE_MIN_NS (10 * NANOSECONDS_PER_S)

/* A job that is not sticky has no incumbent, so its claim is all the evidence there is. */
void job_key_conflict_note_member(struct local_jobs *jobs, const struct member_view *member)
{
    struct tag_reader tags;
    if (jobs->has_seen_runner || member->status != STATUS_ALIVE ||
        !tag_reader_open(&tags, member->meta))
        return;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (!span_starts_with(key, JOB_TAG_PREFIX))
            continue;
        const struct job_state state = job_state_parse(value);
        jobs->has_seen_runner |=
            state.is_incumbent || state.has_started ||
            (state.role == JOB_ROLE_RUNNER && member->age >= CLAIMANT_AGE_MIN_NS);
    }
}

void job_key_conflict_review_members(struct local_jobs *jobs, uint64_t now)
{
    struct member_view member;
    if (jobs->has_seen_runner || now < jobs->claims_review_at ||
        serf_key_conflict(jobs->serf, &(uint64_t){}) != KEY_CONFLICT_NEWCOMER)
        return;
    jobs->claims_review_at = now + NANOSECONDS_PER_S;
    for (uint32_t position = 0; serf_next_member(jobs->serf, &position, &member);)
        job_key_conflict_note_member(jobs, &member);
}

/* A newcomer that has met a runner is on the right side, and a stray pod must not hold it up. */
bool jobs_have_wrong_key(const struct local_jobs *jobs)
{
    enum key_conflict conflict = serf_key_conflict(jobs->serf, &(uint64_t){});
    return conflict == KEY_CONFLICT_LOCKED_OUT ||
           (conflict == KEY_CONFLICT_NEWCOMER && !jobs->has_seen_runner);
}

/* When the conflict ends, the list may not show yet that another member runs a job. */
void job_key_conflict_step(struct local_jobs *jobs, uint64_t now)
{
    if (jobs->has_wrong_key == jobs_have_wrong_key(jobs))
        return;
    jobs->has_wrong_key = !jobs->has_wrong_key;
    if (jobs->has_wrong_key)
        jobs->driver.log(jobs->driver.context, LOG_LEVEL_WARN,
                         "agent: Running no jobs, because " WRONG_KEY_TEXT);
    else
        local_jobs_quarantine(jobs, JOB_REASON_HANDOVER, now);
}
