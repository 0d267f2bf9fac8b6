/* Collects all tags of jobs in one array and sorts it by job (see job_census.h). */
#include "job_census.h"

#include "array.h"
#include "siphash.h"
#include "view_health.h"

#include <stdlib.h>

/* It has a hash of the job's name, because the name itself is borrowed. */
struct job_vacancy {
    uint64_t key, since;
};

/* Returns false if memory runs out. */
static bool add_member(struct job_census *census, const struct member_view *member)
{
    struct tag_reader tags;
    struct job_member entry = {
        .member = member->name, .is_alive = member->status == STATUS_ALIVE, .age = member->age};
    if (!tag_reader_open(&tags, member->meta))
        return true;
    entry.has_left = !entry.is_alive && member->status != STATUS_FAILED;
    entry.is_retired = !entry.is_alive && member_health_of_view(member).state == HEALTH_MAINTENANCE;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (!span_cut_start(key, JOB_TAG_PREFIX, &entry.job) || entry.job.size == 0)
            continue;
        entry.state = job_state_parse(value);
        if (entry.state.is_waiting)
            entry.state.role = JOB_ROLE_CANDIDATE;
        bool was_exiting =
            !entry.is_alive && !entry.is_retired && entry.state.role == JOB_ROLE_STOPPED;
        if (entry.state.role != JOB_ROLE_NONE && !was_exiting &&
            !array_append(&census->members, &census->member_count, &entry, sizeof entry))
            return false;
    }
    return true;
}

/* A job without a key can be listed only by its name, such as "#1a2b3c4d". */
static bool is_hashed_name(const char *text)
{
    return text[0] == '#' && strspn(text + 1, "0123456789abcdef") == 8 && text[9] == '\0';
}

/* Returns false if memory runs out. */
static bool add_expectations(struct job_census *census, const struct text_list *keys)
{
    census->expected_names = calloc(keys->count + 1, sizeof *census->expected_names);
    bool good = census->expected_names != NULL;
    for (size_t i = 0; good && i < keys->count; i++) {
        const char *key = keys->values[i];
        const struct job_member entry = {
            .job = span_text(is_hashed_name(key) ? key
                                                 : job_name_of_key(key, census->expected_names[i])),
            .expected_key = key};
        good = array_append(&census->members, &census->member_count, &entry, sizeof entry);
    }
    return good;
}

/* Expectations and retired members are sorted before the other members of their job. */
static bool is_counted(const struct job_member *entry)
{
    return !entry->expected_key && !entry->is_retired;
}

static int by_job_and_member(const void *left, const void *right)
{
    const struct job_member *a = left, *b = right;
    int order = span_compare(a->job, b->job);
    if (order == 0)
        order = is_counted(a) - is_counted(b);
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
    struct job_count job = {.name = first->job};
    const struct job_member *each = first;
    for (; each < end && span_equal(each->job, job.name) && !is_counted(each); each++)
        job.expected_key = each->expected_key ? each->expected_key : job.expected_key;
    for (job.members = each; each < end && span_equal(each->job, job.name); each++) {
        job.member_count++;
        job.departed += !each->is_alive;
        job.candidates += each->is_alive && each->state.role >= JOB_ROLE_CANDIDATE;
        job.runners += each->is_alive && each->state.role == JOB_ROLE_RUNNER;
        job.failing += each->is_alive && each->state.condition == JOB_FAILING;
    }
    job.status = status_of(&job);
    return job;
}

/* Returns whether a job whose entries begin at `first` is meant to be gone: it has no live candidate,
 * and is not expected. Without expectations, it must also have ended with a member in maintenance,
 * so that those that left before were a scale-down. */
static bool is_removed(const struct job_count *job, const struct job_member *first,
                       bool has_expectations)
{
    if (job->expected_key || job->departed < job->member_count)
        return false;
    uint64_t retired_age = UINT64_MAX;
    for (; first < job->members; first++)
        retired_age = first->age < retired_age ? first->age : retired_age;
    for (size_t i = 0; !has_expectations && i < job->member_count; i++)
        if (!job->members[i].has_left || job->members[i].age < retired_age)
            return false;
    return true;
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
    if (job->runners > 0 || (!job->expected_key && is_drained_everywhere(job)))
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
                  const struct serf *serf, const struct text_list *expected, uint64_t now)
{
    struct member_view member;
    if (expected && !add_expectations(next, expected))
        return false;
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);)
        if (!add_member(next, &member))
            return false;
    if (next->member_count == 0)
        return true;
    qsort(next->members, next->member_count, sizeof *next->members, by_job_and_member);
    for (size_t i = 0; i < next->member_count;) {
        const struct job_member *first = next->members + i;
        struct job_count job = count_job(first, next->members + next->member_count);
        i = (size_t)(job.members - next->members) + job.member_count;
        if (is_removed(&job, first, expected != NULL))
            continue;
        if (!note_vacancy(next, previous, &job, now) ||
            !array_append(&next->jobs, &next->job_count, &job, sizeof job))
            return false;
    }
    if (next->job_count > 1)
        qsort(next->jobs, next->job_count, sizeof *next->jobs, by_status_and_name);
    if (next->vacancy_count > 1)
        qsort(next->vacancies, next->vacancy_count, sizeof *next->vacancies, by_key);
    return true;
}

bool job_census_take(struct job_census *census, const struct serf *serf,
                     const struct text_list *expected, uint64_t now)
{
    struct job_census next = {0};
    bool complete = build(&next, census, serf, expected, now);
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
    free(census->expected_names);
    free(census->vacancies);
    *census = (struct job_census){0};
}
