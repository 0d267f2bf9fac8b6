/* Collects all tags of jobs in one array and sorts it by job (see job_census.h). */
#include "job_census.h"

#include "array.h"
#include "service_tags.h"
#include "siphash.h"

#include <stdlib.h>

/* It has a hash of the job's name, because the name itself is borrowed. */
struct job_vacancy {
    uint64_t key, since;
};

/* Returns false if memory runs out. */
static bool add_member(struct job_census *census, const struct member_view *member)
{
    struct tag_reader tags;
    struct job_member entry = {.member = member->name, .is_alive = member->status == STATUS_ALIVE};
    if (!tag_reader_open(&tags, member->meta) ||
        (!entry.is_alive && member_health_of_meta(true, member->meta).state == HEALTH_MAINTENANCE))
        return true;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (!span_cut_start(key, JOB_TAG_PREFIX, &entry.job) || entry.job.size == 0)
            continue;
        entry.state = job_state_parse(value);
        if (entry.state.is_waiting)
            entry.state.role = JOB_ROLE_CANDIDATE;
        bool was_exiting = !entry.is_alive && entry.state.role == JOB_ROLE_STOPPED;
        if (entry.state.role != JOB_ROLE_NONE && !was_exiting &&
            !array_append(&census->members, &census->member_count, &entry, sizeof entry))
            return false;
    }
    return true;
}

static int by_job_and_member(const void *left, const void *right)
{
    const struct job_member *a = left, *b = right;
    int order = span_compare(a->job, b->job);
    return order != 0 ? order : span_compare(a->member, b->member);
}

static int by_status_and_name(const void *left, const void *right)
{
    const struct job_count *a = left, *b = right;
    int order = (int)a->status - (int)b->status;
    return order != 0 ? order : span_compare(a->name, b->name);
}

static int by_key(const void *left, const void *right)
{
    const struct job_vacancy *a = left, *b = right;
    return (a->key > b->key) - (a->key < b->key);
}

static enum job_status status_of(const struct job_count *job)
{
    if (job->runners == 0)
        return JOB_STATUS_NO_RUNNER;
    if (job->failing == 0)
        return JOB_STATUS_RUNNING;
    for (size_t i = 0; i < job->member_count; i++) {
        const struct job_member *each = &job->members[i];
        if (each->is_alive && each->state.role == JOB_ROLE_RUNNER &&
            each->state.condition != JOB_FAILING)
            return JOB_STATUS_DEGRADED;
    }
    return JOB_STATUS_FAILING;
}

/* Counts the job that begins at `first`, and ends no later than `end`. */
static struct job_count count_job(const struct job_member *first, const struct job_member *end)
{
    struct job_count job = {.name = first->job, .members = first};
    for (const struct job_member *each = first; each < end && span_equal(each->job, job.name);
         each++) {
        job.member_count++;
        job.departed += !each->is_alive;
        job.candidates += each->is_alive && each->state.role >= JOB_ROLE_CANDIDATE;
        job.runners += each->is_alive && each->state.role == JOB_ROLE_RUNNER;
        job.failing += each->is_alive && each->state.condition == JOB_FAILING;
    }
    job.status = status_of(&job);
    return job;
}

/* Members that have departed do not matter here, since a rollout leaves many of them behind. */
static bool is_drained_everywhere(const struct job_count *job)
{
    for (size_t i = 0; i < job->member_count; i++)
        if (job->members[i].is_alive && job->members[i].state.condition != JOB_DRAINED)
            return false;
    return job->candidates > 0;
}

/* Returns false if memory runs out. */
static bool note_vacancy(struct job_census *next, const struct job_census *previous,
                         struct job_count *job, uint64_t now)
{
    if (job->runners > 0 || is_drained_everywhere(job))
        return true;
    struct job_vacancy vacancy = {siphash(&(struct siphash_key){0}, job->name), now};
    const struct job_vacancy *known =
        previous->vacancy_count == 0 ? NULL
                                     : bsearch(&vacancy, previous->vacancies,
                                               previous->vacancy_count, sizeof vacancy, by_key);
    if (known)
        vacancy.since = known->since;
    job->vacant_since = vacancy.since;
    job->is_abandoned = now - vacancy.since >= JOB_VACANCY_NS;
    return array_append(&next->vacancies, &next->vacancy_count, &vacancy, sizeof vacancy);
}

static bool build(struct job_census *next, const struct job_census *previous,
                  const struct serf *serf, uint64_t now)
{
    struct member_view member;
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);)
        if (!add_member(next, &member))
            return false;
    if (next->member_count == 0)
        return true;
    qsort(next->members, next->member_count, sizeof *next->members, by_job_and_member);
    for (size_t i = 0; i < next->member_count;) {
        struct job_count job = count_job(next->members + i, next->members + next->member_count);
        i += job.member_count;
        if (!note_vacancy(next, previous, &job, now) ||
            !array_append(&next->jobs, &next->job_count, &job, sizeof job))
            return false;
    }
    qsort(next->jobs, next->job_count, sizeof *next->jobs, by_status_and_name);
    if (next->vacancy_count > 1)
        qsort(next->vacancies, next->vacancy_count, sizeof *next->vacancies, by_key);
    return true;
}

bool job_census_take(struct job_census *census, const struct serf *serf, uint64_t now)
{
    struct job_census next = {0};
    bool complete = build(&next, census, serf, now);
    job_census_fini(census);
    *census = next;
    if (!complete)
        job_census_fini(census);
    return complete;
}

void job_census_fini(struct job_census *census)
{
    free(census->jobs);
    free(census->members);
    free(census->vacancies);
    *census = (struct job_census){0};
}
