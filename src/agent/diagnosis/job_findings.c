/* Words the job census. The agent does that itself, so that its clients cannot disagree. */
#include "job_findings.h"

#include "plural.h"
#include "readable_text.h"
#include "service_tags.h"

enum {
    NAMES_MAX = JOB_MEMBERS_NAMED,
    JOBS_MAX = 64, /* jobs that get findings */
    TEXT_SIZE_MAX = 8192,
};

typedef bool job_filter(const struct job_member *member);

static bool is_waiting(const struct job_member *member)
{
    return job_member_activity(member) == JOB_WAITING;
}

static bool is_running(const struct job_member *member)
{
    return job_member_activity(member) == JOB_RUNNING;
}

static bool is_stopping(const struct job_member *member)
{
    return job_member_activity(member) == JOB_STOPPING;
}

static bool is_runner(const struct job_member *member)
{
    return is_running(member) || is_stopping(member);
}

static bool is_failing(const struct job_member *member)
{
    return member->is_alive && member->state.condition == JOB_FAILING;
}

static bool is_any(const struct job_member *member)
{
    (void)member;
    return true;
}

static struct finding_members select_members(const struct job_count *job, job_filter *wanted,
                                             struct span names[NAMES_MAX])
{
    struct finding_members members = {.names = names};
    for (size_t i = 0; i < job->member_count; i++)
        if (wanted(&job->members[i]) && members.count++ < NAMES_MAX)
            names[members.name_count++] = job->members[i].member;
    if (wanted == is_any)
        members.count = job->total;
    return members;
}

/* Appends "db-1" or "3 members". */
static void append_members(struct buffer *text, const struct job_count *job, job_filter *wanted)
{
    struct span names[NAMES_MAX];
    struct finding_members members = select_members(job, wanted, names);
    if (members.count == 1 && members.name_count == 1)
        buffer_append_readable(text, names[0]);
    else
        buffer_printf(text, "%u members", members.count);
}

static bool has_healthy_candidate(const struct job_count *job, struct span service)
{
    for (size_t i = 0; i < job->member_count; i++) {
        const struct job_member *each = &job->members[i];
        const struct member_health health =
            member_health_of_meta(each->is_alive, false, each->meta);
        if (eligible_for_work(member_service_fitness(&health, service)))
            return true;
    }
    return false;
}

/* The tags do not say which service a job needs. This returns the likely one, which fails on a
 * candidate and is healthy on none, or an empty span. */
static struct span failing_service(const struct job_count *job)
{
    struct service service;
    for (size_t i = 0; i < job->member_count && i < NAMES_MAX; i++) {
        const struct job_member *each = &job->members[i];
        struct member_health health = member_health_of_meta(each->is_alive, false, each->meta);
        while (each->is_alive && member_health_next_service(&health, &service))
            if (service.state == HEALTH_FAILING && !has_healthy_candidate(job, service.name))
                return service.name;
    }
    return SPAN_EMPTY;
}

static void append_vacancy_reason(struct buffer *text, const struct job_count *job)
{
    size_t waiting = job->total - job->departed;
    struct span service = failing_service(job);
    if (job->total == 0)
        buffer_append_text(text, "no member is a candidate");
    else if (waiting == 0)
        buffer_append_text(text, "all candidates have failed or left");
    else if (service.size > 0)
        buffer_printf(text, "service %.*s is failing on its %s", SPAN_PRINT(service),
                      plural(waiting, "candidate", "candidates"));
    else
        buffer_printf(text, "%zu %s waiting", waiting,
                      plural(waiting, "candidate is", "candidates are"));
}

static const char *vacancy_fix(const struct job_count *job)
{
    if (failing_service(job).size > 0)
        return "Repair that service, because a job runs only where its -service is healthy. If the "
               "job does not need it, meet its -alive, -service and -tag.";
    if (job->departed < job->total)
        return "Meet the job's -alive, -service and -tag, or end the maintenance of a candidate. "
               "The "
               "output of `serf run`, or `serf status` on a candidate, says what it waits for.";
    if (job->expected_key)
        return "Start a candidate. If the name is wrong, or the job is meant to be gone, correct "
               "`expect_jobs` and reload. A cron job belongs in `expect_cron_jobs` instead.";
    return "Start a candidate. If the job is meant to be gone, run `serf force-leave -prune NAME` "
           "for each member that had it.";
}

enum status_level job_level(const struct job_count *job)
{
    if (job->is_abandoned || job->status == JOB_STATUS_FAILING)
        return LEVEL_URGENT;
    bool is_served = job->runners > 0 || job->is_starting;
    return is_served && job->failing == 0 && !job->is_slow_to_stop ? LEVEL_HEALTHY : LEVEL_WARNING;
}

static void append_trouble(struct buffer *text, const struct job_count *job, bool is_vacancy)
{
    buffer_append_text(text, "Job ");
    buffer_append_readable(text, job->title);
    if (is_vacancy) {
        buffer_append_text(text, " has no runner: ");
        append_vacancy_reason(text, job);
        buffer_append_text(text, job->expected_key ? "; expected one" : "");
    } else {
        buffer_append_text(text, " keeps failing on ");
        append_members(text, job, is_failing);
    }
}

static void append_slow_stop(struct buffer *text, const struct job_count *job)
{
    buffer_append_text(text, "Job ");
    buffer_append_readable(text, job->title);
    buffer_append_text(text, " is still stopping on ");
    append_members(text, job, is_stopping);
}

void job_append_trouble(struct buffer *text, const struct job_count *job)
{
    if (job->is_slow_to_stop && job->failing == 0)
        append_slow_stop(text, job);
    else
        append_trouble(text, job, job->runners == 0);
}

static void find_job_problem(const struct job_count *job, struct findings *findings)
{
    struct span names[NAMES_MAX];
    BUFFER(text, TEXT_SIZE_MAX);
    append_trouble(&text, job, job->is_abandoned);
    struct finding *finding =
        findings_add(findings, FINDING_JOB_FAILING, job_level(job) == LEVEL_URGENT,
                     job->is_abandoned ? unix_time_of(job->vacant_since) : 0,
                     select_members(job, job->is_abandoned ? is_any : is_failing, names), "%s",
                     buffer_text(&text));
    finding_set_subject(finding, job->title);
    if (finding && job->is_abandoned)
        finding->fix = vacancy_fix(job);
}

void find_job_problems(const struct diagnose_input *input, struct findings *findings)
{
    const struct job_census *census = input->jobs;
    for (size_t i = 0, reported = 0; census && i < census->job_count && reported < JOBS_MAX; i++)
        if (job_has_problem(&census->jobs[i])) {
            find_job_problem(&census->jobs[i], findings);
            reported++;
        }
}

void find_slow_stops(const struct diagnose_input *input, struct findings *findings)
{
    const struct job_census *census = input->jobs;
    for (size_t i = 0; census && i < census->job_count; i++) {
        const struct job_count *job = &census->jobs[i];
        struct span names[NAMES_MAX];
        if (!job->is_slow_to_stop || findings->counts[FINDING_JOB_STOPPING] == JOBS_MAX)
            continue;
        BUFFER(text, TEXT_SIZE_MAX);
        append_slow_stop(&text, job);
        struct finding *finding =
            findings_add(findings, FINDING_JOB_STOPPING, false, unix_time_of(job->stopping_since),
                         select_members(job, is_stopping, names), "%s", buffer_text(&text));
        finding_set_subject(finding, job->title);
    }
}

/* --- the report --- */

static job_filter *const activity_filters[JOB_ACTIVITIES] = {
    [JOB_WAITING] = is_waiting, [JOB_RUNNING] = is_running, [JOB_STOPPING] = is_stopping};

/* Returns the activity that the summary gives, or JOB_IDLE. The detail has the others. */
static enum job_activity main_activity(const struct job_count *job)
{
    if (job->activities[JOB_STOPPING] > 0)
        return JOB_STOPPING;
    if (job->activities[JOB_RUNNING] > 0)
        return JOB_RUNNING;
    return job->is_starting ? JOB_WAITING : JOB_IDLE;
}

/* Appends a comma if necessary, and returns `text`. */
static struct buffer *next_item(struct buffer *text)
{
    buffer_append_text(text, text->size > 0 ? ", " : "");
    return text;
}

static void append_activity(struct buffer *text, const struct job_count *job,
                            enum job_activity activity)
{
    buffer_printf(next_item(text), "%s on ", job_activity_name(activity));
    append_members(text, job, activity_filters[activity]);
}

static void append_failures(struct buffer *text, const struct job_count *job)
{
    buffer_append_text(next_item(text), "failing on ");
    append_members(text, job, is_failing);
}

static void append_summary(struct buffer *text, const struct job_count *job)
{
    if (job->status == JOB_STATUS_FAILING)
        append_failures(text, job);
    else if (main_activity(job) != JOB_IDLE)
        append_activity(text, job, main_activity(job));
    else
        buffer_append_text(text, "no runner");
}

static void append_detail(struct buffer *text, const struct job_count *job)
{
    uint32_t on_standby =
        job->candidates - job->runners - job->activities[JOB_WAITING] - job->drained;
    if (main_activity(job) == JOB_IDLE) {
        append_vacancy_reason(text, job);
        return;
    }
    for (enum job_activity each = JOB_WAITING; each < main_activity(job); each++)
        if (job->activities[each] > 0)
            append_activity(text, job, each);
    if (job->failing > 0 && job->status != JOB_STATUS_FAILING)
        append_failures(text, job);
    if (job->failing == 0 && on_standby > 0)
        buffer_printf(next_item(text), "%u on standby", on_standby);
    if (job->failing == 0 && job->drained > 0)
        buffer_printf(next_item(text), "%u in maintenance", job->drained);
}

static void write_members(const struct job_count *job, const char *key, job_filter *wanted,
                          struct json_writer *json)
{
    struct span names[NAMES_MAX];
    struct finding_members members = select_members(job, wanted, names);
    json_key(json, key);
    json_begin_array(json);
    for (size_t i = 0; i < members.name_count; i++)
        json_write_string(json, names[i]);
    json_end_array(json);
}

static void write_job(const struct job_count *job, enum status_level best, struct json_writer *json)
{
    static const char *const states[] = {[JOB_STATUS_NO_RUNNER] = "no-runner",
                                         [JOB_STATUS_FAILING] = "failing",
                                         [JOB_STATUS_DEGRADED] = "degraded",
                                         [JOB_STATUS_RUNNING] = "running"};
    enum status_level level = job_level(job);
    BUFFER(summary, TEXT_SIZE_MAX);
    BUFFER(detail, TEXT_SIZE_MAX);
    append_summary(&summary, job);
    append_detail(&detail, job);
    json_begin_object(json);
    json_field_string(json, "name", job->title);
    json_field_text(json, "state", states[job->status]);
    write_members(job, "runners", is_runner, json);
    json_field_uint(json, "candidates", job->candidates);
    if (job->expected_key)
        json_field_bool(json, "expected", true);
    json_field_string(json, "summary", buffer_span(&summary));
    json_field_string(json, "detail", buffer_span(&detail));
    json_field_text(json, "level", status_level_name(level > best ? level : best));
    write_members(job, "waiting", is_waiting, json);
    write_members(job, "stopping", is_stopping, json);
    if (!span_equal(job->title, job->name))
        json_field_string(json, "hash", job->name);
    json_end_object(json);
}

void job_report_write(const struct job_census *census, enum status_level best,
                      struct json_writer *json)
{
    json_begin_array(json);
    for (size_t i = 0; i < census->job_count && i < JOBS_REPORTED_MAX; i++)
        write_job(&census->jobs[i], best, json);
    json_end_array(json);
}
