/* Follows the commands that are running on this member, and records how they end.
 *
 * A job may overlap with itself here, as under plain cron. It counts as running until the last of
 * those runs has ended, and the run that ends last decides its result. A call that `flock` turns away
 * succeeds at once, so a success counts only if no older run is still going. It would otherwise hide
 * that the run which holds the lock has failed, or hangs. */
#include "cron_internal.h"

struct cron_call *cron_runs_find_unattended(const struct cron *cron, const char *name,
                                            uint64_t time)
{
    for (size_t i = 0; i < cron->call_count; i++) {
        struct cron_call *call = &cron->calls[i];
        if (call->caller == 0 && call->time == time && strcmp(call->key.name, name) == 0)
            return call;
    }
    return NULL;
}

/* A run that is not new may have ended, while an older one keeps the job running. One that has its
 * call already was known without a selection. */
void cron_runs_track(struct cron *cron, struct cron_job *job)
{
    const struct cron_record *record = &job->record;
    const struct cron_run *run = &record->run;
    bool is_new = run->number > job->tracked;
    job->tracked = run->number;
    if (!is_new || !cron_record_is_running(record) || !cron_is_own(cron, run))
        return;
    for (size_t i = 0; i < cron->call_count; i++)
        if (cron->calls[i].number == run->number &&
            strcmp(cron->calls[i].key.name, record->key.name) == 0 &&
            (!cron_key_has_selection(&cron->calls[i].key) ||
             cron_key_compare(&cron->calls[i].key, &record->key) == 0)) {
            cron->calls[i].key = record->key;
            return;
        }
    cron_add_call(cron,
                  (struct cron_call){.key = record->key, .time = run->time, .number = run->number});
}

static struct cron_run run_of(const struct cron *cron, const struct cron_call *call)
{
    struct cron_record record = {};
    cron_record_add_run(&record, cron_own_name(cron), call->time, call->number);
    return record.run;
}

struct cron_call *cron_runs_oldest(const struct cron *cron, const struct cron_key *key)
{
    struct cron_call *oldest = NULL;
    for (struct cron_call *call = cron->calls; call < cron->calls + cron->call_count; call++)
        if (call->number > 0 && cron_key_compare(&call->key, key) == 0 &&
            (!oldest || call->number < oldest->number))
            oldest = call;
    return oldest;
}

bool cron_runs_are_in_doubt(const struct cron *cron, const char *name)
{
    for (const struct cron_call *call = cron->calls; call < cron->calls + cron->call_count; call++)
        if (call->number > 0 && (call->caller == 0 || call->silence > 1) &&
            strcmp(call->key.name, name) == 0)
            return true;
    return false;
}

/* A vanished caller is noticed late, so another run may have ended since. */
static struct cron_result result_after_silence(const struct cron *cron,
                                               const struct cron_call *call,
                                               const struct cron_result *recorded)
{
    const struct cron_result *last =
        call->nested.ended > recorded->ended ? &call->nested : recorded;
    if (last->has_exited && last->ended > call->heard_at && cron_is_own(cron, &last->run))
        return *last;
    return (struct cron_result){.run = run_of(cron, call)};
}

void cron_runs_end(struct cron *cron, struct cron_call *call, struct cron_result result)
{
    struct cron_record record = cron_record_of(cron, &call->key);
    const struct cron_result *previous = &record.result;
    struct cron_call *oldest = cron_runs_oldest(cron, &call->key);
    result.run = run_of(cron, call);
    result.ended = cron->clock.wall;
    if (result.has_exited && result.status == 0 && oldest && oldest != call) {
        oldest->nested = result;
        cron_remove_call(cron, call);
        return;
    }
    if (result.run.number > record.run.number)
        record.run = result.run;
    if (!result.has_exited)
        result = result_after_silence(cron, call, previous);
    if (result.has_exited && result.status == 0)
        record.succeeded = cron_later(record.succeeded, result.run.time);
    result.run.number = cron_is_own(cron, &record.run) ? record.run.number : call->number;
    cron_remove_call(cron, call);
    oldest = cron_runs_oldest(cron, &record.key);
    if (oldest) {
        result.run.number = cron_later(previous->run.number, 1);
        record.overlap_since = oldest->time;
    }
    bool is_tied = result.run.number == previous->run.number;
    result.ended = cron_later(cron->clock.wall, is_tied ? previous->ended + 1 : 0);
    record.result = result;
    cron_publish(cron, &record);
}

/* The request repeats the run, which the agent may have forgotten in a restart, or given up. */
static struct cron_call *find_call(struct cron *cron, const struct cron_key *key,
                                   const struct rpc_cron *request)
{
    uint64_t caller = request->caller > 0 ? request->caller : request->number;
    struct cron_call *call = cron_hear_caller(cron, caller);
    if (call)
        return call;
    call = cron_runs_find_unattended(cron, key->name, request->time);
    if (!call)
        call = cron_add_call(
            cron,
            (struct cron_call){.key = *key, .time = request->time, .number = request->number});
    if (call)
        call->caller = caller;
    return cron_hear_caller(cron, caller);
}

/* Corrects a record that does not show a run that is going on, unless the job has moved. */
static void confirm_run(struct cron *cron, struct cron_call *call)
{
    struct cron_record record = cron_record_of(cron, &call->key);
    bool is_given_up = cron_is_own(cron, &record.run) && !cron_record_is_running(&record);
    if (call->number <= record.run.number && !is_given_up)
        return;
    call->number = cron_later(call->number, record.run.number + 1);
    record.run = run_of(cron, call);
    cron_publish(cron, &record);
}

void cron_runs_continue(struct cron *cron, const struct cron_key *key,
                        const struct rpc_cron *request)
{
    struct cron_call *call = find_call(cron, key, request);
    const struct cron_result result = {
        .duration = request->duration, .status = request->status, .has_exited = true};
    if (call && request->action == CRON_END)
        cron_runs_end(cron, call, result);
    else if (call)
        confirm_run(cron, call);
}
