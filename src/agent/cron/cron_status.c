/* Judges the records of cron jobs (see cron_status.h). */
#include "cron_status.h"

#include "duration.h"
#include "time_units.h"

static uint64_t age_of(const struct cron_view *view, uint64_t time)
{
    return view->now > time ? view->now - time : 0;
}

/* The time counts from the end of a run, so that a long one needs no allowance. A job without a result
 * has the time since the agent started, or since it was forgotten. */
static bool is_overdue(const struct cron_view *view, const struct cron_status *status,
                       uint64_t forgotten)
{
    int64_t limit;
    uint64_t age = age_of(view, forgotten) < view->uptime ? age_of(view, forgotten) : view->uptime;
    if (status->result.run.number > 0)
        age = age_of(view, status->result.ended);
    return status->expected_within && duration_parse(status->expected_within, &limit) &&
           age > (uint64_t)limit / NANOSECONDS_PER_MS;
}

static void judge(const struct cron_view *view, struct cron_status *status, uint64_t forgotten)
{
    const struct cron_result *result = &status->result;
    if (view->expected)
        status->expected_within = text_map_find(view->expected, span_text(status->key.name));
    if (result->run.number > 0 && !result->has_exited)
        status->state = CRON_INTERRUPTED;
    else if (result->status != 0)
        status->state = CRON_FAILED;
    else if (is_overdue(view, status, forgotten))
        status->state = CRON_OVERDUE;
    else if (status->is_running)
        status->state = CRON_RUNNING;
    else
        status->state = result->run.number > 0 ? CRON_SUCCEEDED : CRON_EXPECTED;
}

static bool describe_record(const struct cron_view *view, const struct cron_record *record,
                            struct cron_status *status)
{
    if (cron_record_is_forgotten(record))
        return false;
    *status = (struct cron_status){.key = record->key,
                                   .latest = record->run,
                                   .is_running = cron_record_is_running(record),
                                   .succeeded = record->succeeded};
    if (!cron_key_has_selection(&record->key))
        *status->key.selection = '\0';
    if (status->is_running && record->overlap_since > 0)
        status->latest.time = record->overlap_since;
    if (!status->is_running || record->result.ended > record->forgotten)
        status->result = record->result;
    if (status->is_running && cron_run_is_abandoned(&record->run, view->serf)) {
        status->result = cron_run_interrupted(&record->run);
        status->is_running = false;
    }
    judge(view, status, record->forgotten);
    return true;
}

static bool describe_expected(const struct cron_view *view, const char *name,
                              struct cron_status *status)
{
    uint64_t forgotten = 0;
    *status = (struct cron_status){};
    cron_key_shorten(span_text(name), status->key.name);
    for (struct cron_job *job = NULL; (job = cron_table_next_named(view->table, name, job));) {
        if (!cron_record_is_forgotten(&job->record))
            return false;
        forgotten = cron_later(forgotten, job->record.forgotten);
    }
    judge(view, status, forgotten);
    return true;
}

bool cron_status_next(const struct cron_view *view, size_t *position, struct cron_status *status)
{
    if (!view->table)
        return false;
    size_t count = view->table->count;
    while (*position < count)
        if (describe_record(view, &view->table->jobs[(*position)++].record, status))
            return true;
    while (view->expected && *position < count + view->expected->count)
        if (describe_expected(view, view->expected->pairs[(*position)++ - count].key, status))
            return true;
    return false;
}
