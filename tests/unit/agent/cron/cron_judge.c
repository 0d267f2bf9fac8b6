/* Judges a history of cron_world.h (see cron_judge.h). */
#include "cron_judge.h"

#include "cron_status.h"

#include <stdio.h>
#include <stdlib.h>

const char *const limit_names[LIMITS] = {"none",        "partition",     "other-minute",
                                         "same-minute", "missed-a-turn", "lost-notes",
                                         "hung-run",    "not-joined",    "old-rule"};

static struct verdict verdict;

static void count(unsigned *counter, enum limit limit, const char *what, int64_t time)
{
    (*counter)++;
    verdict.by_limit[limit]++;
    if (limit == LIMIT_NONE || getenv("CRON_TRACE"))
        printf("seed %llu: %s at %.3f; limit: %s\n", (unsigned long long)world.options.seed, what,
               (double)(time - ORIGIN) / SECOND, limit_names[limit]);
}

#define FOR_EACH_CALL(each)                                                                        \
    for (const struct call *each = world.calls; each < world.calls + world.call_count; each++)

/* Returns whether a state that events of this kind begin and end held at some time in this span. */
static bool held_between(enum event_kind kind, int64_t begin, int64_t end)
{
    int depth = 0;
    for (size_t i = 0; i < world.event_count && world.events[i].time <= end; i++) {
        const struct event *event = &world.events[i];
        if (event->kind != kind)
            continue;
        if (event->time >= begin)
            return true;
        depth += event->value != 0 ? 1 : -1;
    }
    return depth > 0;
}

/* The sides need up to a reconnect interval to meet again. */
static bool was_split(int64_t begin, int64_t end)
{
    return held_between(EVENT_SPLIT, begin - 35 * SECOND, end);
}

static bool had_old_rule(int64_t time)
{
    bool is_last_upgrade_done = false;
    for (size_t i = 0; i < world.event_count; i++)
        if (world.events[i].kind == EVENT_UPGRADE)
            is_last_upgrade_done =
                world.events[i].time + 5 * SECOND < time && !world.events[i].value;
    return world.options.has_old_rule && !is_last_upgrade_done;
}

static bool is_going(const struct call *run, int64_t time)
{
    return run->started && run->started <= time && (!run->finished || run->finished > time);
}

static bool in_same_minute(const struct call *a, const struct call *b)
{
    return a->request.time / MINUTE == b->request.time / MINUTE;
}

/* Returns the run that had started last when this call was decided, or NULL. */
static const struct call *latest_run(const struct call *call)
{
    const struct call *latest = NULL;
    FOR_EACH_CALL (run)
        if (run != call && run->started &&
            run->started <= (call->started ? call->started : call->ended) &&
            (!latest || run->started > latest->started))
            latest = run;
    return latest;
}

/* --- doubled runs and overlaps --- */

static bool may_be_unheard_of(const struct call *run)
{
    return held_between(EVENT_LOSS, run->started, run->started) &&
           (!run->machine->is_up || run->machine->booted_at > run->started);
}

static enum limit limit_of_double(const struct call *first, const struct call *second)
{
    if (had_old_rule(second->began) && (first->request.caller == 0 || second->request.caller == 0))
        return LIMIT_OLD_RULE;
    if (world.options.alive <= 1 &&
        (second->was_alone || was_split(first->started, second->started)))
        return LIMIT_PARTITION;
    if (may_be_unheard_of(first))
        return LIMIT_LOST_NOTES;
    const struct call *latest = latest_run(second);
    if (!in_same_minute(first, second) || !in_same_minute(latest, second))
        return LIMIT_OTHER_MINUTE;
    return latest->due != second->due ? LIMIT_SAME_MINUTE : LIMIT_NONE;
}

static void find_overlaps(const struct call *run)
{
    FOR_EACH_CALL (other) {
        if (other->machine == run->machine || !is_going(other, run->started) ||
            (other->started == run->started && other > run))
            continue;
        enum limit limit = LIMIT_NONE;
        if (other->was_frozen || was_split(other->started, run->started))
            limit = LIMIT_PARTITION;
        else if (had_old_rule(run->began) && run->request.caller == 0)
            limit = LIMIT_OLD_RULE;
        count(&verdict.overlaps, limit, "two members run the job", run->started);
        return;
    }
}

/* --- lost runs --- */

/* A call that was killed, or found no agent, is not our fault. */
static bool could_run(const struct call *call)
{
    return call->was_eligible && !call->was_killed &&
           (call->started || call->status == 0 || call->away_since == 0);
}

static enum limit limit_of_skip(const struct call *call)
{
    const struct call *latest = latest_run(call);
    if (had_old_rule(call->began))
        return LIMIT_OLD_RULE;
    if (call->was_joining && call->status != 0)
        return LIMIT_NOT_JOINED;
    if (was_split(call->began, call->ended) || (world.options.alive > 1 && call->status != 0))
        return LIMIT_PARTITION;
    if (!latest || latest->machine == call->machine)
        return LIMIT_NONE;
    if (latest->is_hung)
        return LIMIT_HUNG;
    if (in_same_minute(latest, call) || latest->started > call->began)
        return LIMIT_SAME_MINUTE;
    return latest->started > call->previous_call ? LIMIT_MISSED_A_TURN : LIMIT_NONE;
}

/* A run that is still going may displace the next one, as it does under systemd. */
static bool is_displaced(int64_t due)
{
    FOR_EACH_CALL (call)
        FOR_EACH_CALL (run)
            if (call->due == due && run->due != due && !run->is_hung && is_going(run, call->began))
                return true;
    return false;
}

static void judge_lost(int64_t due)
{
    enum limit limit = LIMITS;
    bool is_told = false;
    if (is_displaced(due))
        return;
    FOR_EACH_CALL (call) {
        if (call->due != due || !could_run(call))
            continue;
        is_told |= call->status != 0;
        /* A member that has been drained during its call is no longer expected to run it. */
        if (world.options.has_service && call->machine->changed_at >= call->began &&
            held_between(EVENT_DRAIN, call->began, call->ended) &&
            limit_of_skip(call) == LIMIT_NONE)
            continue;
        limit = limit == LIMIT_NONE ? limit : limit_of_skip(call);
    }
    if (limit == LIMITS)
        return;
    count(&verdict.lost, limit, "a run is lost", due);
    verdict.silent += !is_told;
}

static void judge_due(int64_t due)
{
    const struct call *first = NULL;
    bool is_owed = false, has_failed = false;
    FOR_EACH_CALL (call) {
        if (call->due != due)
            continue;
        is_owed |= could_run(call);
        has_failed |= could_run(call) && !call->started && call->status != 0;
        if (call->started && first)
            count(&verdict.doubled, limit_of_double(first, call), "a run is doubled",
                  call->started);
        else if (call->started)
            first = call;
    }
    verdict.due += is_owed;
    if (!first && is_owed)
        judge_lost(due);
    verdict.false_alarms += first && has_failed && !is_displaced(due);
}

/* --- the status --- */

static bool shows(const struct cron_result *result, const struct call *run)
{
    return run->started && run->request.time == result->run.time &&
           strcmp(result->run.member, run->machine->host->name) == 0;
}

/* A success inside an older run may be that of a call which `flock` has turned away. */
static bool is_nested_success(const struct call *run)
{
    FOR_EACH_CALL (older)
        if (older->machine == run->machine && older->started < run->started &&
            is_going(older, run->finished) && run->status == 0)
            return true;
    return false;
}

/* Of runs that have overlapped on two members, either may be shown. */
static bool is_last_result(const struct call *run)
{
    FOR_EACH_CALL (other)
        if (other->finished > run->finished && !is_nested_success(other) &&
            (other->machine == run->machine || other->started > run->finished))
            return false;
    return run->finished != 0;
}

static bool tells_the_truth(const struct machine *machine)
{
    const struct cron_view view = {.table = &machine->cron.table, .serf = machine->host->serf};
    struct cron_status status = {};
    size_t position = 0;
    bool is_running = false, may_be_hidden = false, has_result = false, is_right = false;
    cron_status_next(&view, &position, &status);
    FOR_EACH_CALL (run) {
        is_running |= is_going(run, world_now());
        may_be_hidden |=
            is_going(run, world_now()) && (run->was_frozen || was_split(run->started, world_now()));
        has_result |= run->finished != 0 && !is_nested_success(run);
        is_right |= shows(&status.result, run) && is_last_result(run) &&
                    status.result.has_exited == !run->was_killed &&
                    (run->was_killed || status.result.status == (uint64_t)run->status);
    }
    bool is_failure =
        status.result.run.number > 0 && (!status.result.has_exited || status.result.status != 0);
    return (status.is_running == is_running || may_be_hidden) &&
           (has_result ? is_right : !status.result.run.number) &&
           (position == 0 || cron_state_is_failure(status.state) == is_failure) &&
           !cron_status_next(&view, &position, &status);
}

/* Records live only on the members, so all that knew of a run may be gone. */
static bool is_remembered(const struct call *run)
{
    if (may_be_unheard_of(run))
        return false;
    for (const struct machine *each = world.machines; each < world.machines + world.machine_count;
         each++)
        if (each->has_agent &&
            (each == run->machine ? each->forgot_at : each->booted_at) < run->started)
            return true;
    return false;
}

static void look_at_status(void)
{
    static int64_t last_fault;
    const struct call *last_started = NULL, *last_finished = NULL;
    FOR_EACH_CALL (run) {
        last_started = run->started && (!last_started || run->started > last_started->started)
                           ? run
                           : last_started;
        last_finished = run->finished && (!last_finished || run->finished > last_finished->finished)
                            ? run
                            : last_finished;
    }
    if ((last_started && !is_remembered(last_started)) ||
        (last_finished && !is_remembered(last_finished)))
        return;
    for (size_t i = 0; i < world.machine_count; i++) {
        const struct machine *machine = &world.machines[i];
        if (!machine->has_agent || tells_the_truth(machine) || last_fault == world_now())
            continue;
        last_fault = world_now();
        enum limit limit = had_old_rule(world_now()) ? LIMIT_OLD_RULE : LIMIT_NONE;
        count(&verdict.wrong_statuses, limit, "a status is wrong", world_now());
    }
}

/* --- the whole --- */

static bool is_slow_skip(const struct call *call)
{
    for (size_t i = 0; i < world.event_count; i++)
        if (world.events[i].kind != EVENT_CALL && world.events[i].time > call->began - 2 * MINUTE &&
            world.events[i].time < call->ended)
            return false;
    return !call->started && call->request.caller != 0 && call->ended > call->began + 3 * SECOND &&
           !held_between(EVENT_DRAIN, call->began, call->ended) &&
           !was_split(call->began, call->ended) &&
           !held_between(EVENT_LOSS, call->began, call->ended);
}

struct verdict judge_history(int64_t last_due)
{
    verdict = (struct verdict){};
    world.look_at_status = look_at_status;
    world_run_until(NEVER);
    FOR_EACH_CALL (call) {
        bool is_first = call->due != BY_HAND && call->due <= last_due;
        for (const struct call *earlier = world.calls; is_first && earlier < call; earlier++)
            is_first = earlier->due != call->due;
        if (is_first)
            judge_due(call->due);
        if (call->started)
            find_overlaps(call);
        if (is_slow_skip(call))
            count(&verdict.slow_skips, LIMIT_NONE, "a call takes long to do nothing", call->began);
    }
    return verdict;
}

void verdict_add(struct verdict *sum, const struct verdict *part)
{
    sum->due += part->due;
    sum->doubled += part->doubled;
    sum->lost += part->lost;
    sum->silent += part->silent;
    sum->overlaps += part->overlaps;
    sum->false_alarms += part->false_alarms;
    sum->wrong_statuses += part->wrong_statuses;
    sum->slow_skips += part->slow_skips;
    for (size_t i = 0; i < LIMITS; i++)
        sum->by_limit[i] += part->by_limit[i];
}
