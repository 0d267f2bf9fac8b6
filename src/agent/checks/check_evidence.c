/* What the checks tell a rollout about an instance (struct check_evidence). While a rollout is
 * watching, they run more often, so that a turn does not have to wait for their intervals. */
#include "checks_internal.h"

constexpr uint64_t AWAITED_NS = NANOSECONDS_PER_S;   /* between the runs that a rollout waits for */
constexpr uint64_t WATCH_NS = 3 * NANOSECONDS_PER_S; /* longer than a rollout's poll interval */

static bool gives_evidence(const struct check_status *status, const char *service)
{
    return status->service ? check_belongs_to(status, service)
                           : strcmp(status->name, HEALTH_TAG) == 0;
}

static void start_trial(struct check *check)
{
    bool is_standby = checks_service_state(check->checks, check->status->service) == HEALTH_STANDBY;
    check_trial_start(&check->trial, loop_now(), check->spec->interval,
                      is_standby && check->spec->discovery_only ? 0
                                                                : check->spec->failure_threshold);
}

static void continue_trial(struct check *check)
{
    if (check->trial.length == 0) /* A reload has added it. */
        start_trial(check);
    check->watched_until = loop_now() + WATCH_NS;
    if (timer_armed(&check->timer.timer))
        check_schedule_run(check, check->timer.timer.deadline);
}

/* A turn does not always end with checks_restart: its handler may skip the drain, or reboot the
 * machine. Once the machine's check has passed, its success threshold protects the other services,
 * and is left alone. */
static void await_pass(struct check *check)
{
    const struct check_status *status = check->status;
    const struct timer *timer = &check->timer.timer;
    uint64_t due = loop_now() + AWAITED_NS;
    if (status->passing || check_failure_is_normal(check) ||
        (!status->service && check->has_passed))
        return;
    if (timer_armed(timer) && timer->deadline > due)
        loop_timer_set(&check->timer, due);
}

void checks_start_trial(struct checks *checks, const char *service)
{
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (gives_evidence(&checks->statuses[i], service))
            start_trial(checks->items[i]);
}

/* The machine's check counts only for a service that has none of its own. A replica that is dead
 * would pass it, and would look like one on standby. */
static bool is_unchecked(const struct checks *checks, const char *service)
{
    bool has_own = false, has_machine_check = false;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        const struct check_status *status = &checks->statuses[i];
        if (!check_tests_the_service(checks->items[i]->spec))
            continue;
        if (check_belongs_to(status, service) && !status->discovery_only)
            return false;
        has_own |= check_belongs_to(status, service);
        has_machine_check |= gives_evidence(status, service) && !status->discovery_only;
    }
    return has_own || !has_machine_check;
}

static void add_evidence(const struct check *check, bool in_trial, struct check_evidence *evidence)
{
    const struct check_status *status = check->status;
    evidence->passed &= check->trial.remaining == 0 || !check_tests_the_service(check->spec);
    if (status->discovery_only) {
        evidence->standby |= !status->passing;
        return;
    }
    if (!status->passing)
        evidence->state = HEALTH_FAILING;
    if (check->failed_at > evidence->failed_at)
        evidence->failed_at = check->failed_at;
    if (status->service && status->redirect != 0 && !check->spec->rejects_redirects)
        evidence->redirected = true;
    evidence->is_pending |= !status->has_result;
    evidence->doubtful |=
        !status->passing || check->opposite_results > 0 || (in_trial && check->failed_early_run);
}

struct check_evidence checks_watch(struct checks *checks, const char *service, bool in_trial)
{
    struct check_evidence evidence = {.is_pending = checks->change_due != TIMER_NEVER,
                                      .passed = true,
                                      .unchecked = is_unchecked(checks, service)};
    const struct check_status *release = NULL;
    for (size_t i = 0; i < checks->catalog.check_count; i++) {
        struct check *check = checks->items[i];
        if (!gives_evidence(check->status, service))
            continue;
        if (in_trial)
            continue_trial(check);
        await_pass(check);
        if (check->spec->role == CHECK_CURRENT_RELEASE)
            release = check->status;
        else
            add_evidence(check, in_trial, &evidence);
    }
    if (release && !release->passing) {
        evidence.only_outdated = release->has_result && evidence.state == HEALTH_PASSING;
        evidence.is_pending |= !release->has_result;
        evidence.state = HEALTH_FAILING;
    }
    return evidence;
}

/* Returns how well a check explains a failure, in the order of checks_explain, or 0. */
static unsigned relevance(const struct check *check, uint64_t since)
{
    const struct check_status *status = check->status;
    bool is_failing = !status->passing && status->has_result && *status->reason;
    if (status->discovery_only)
        return is_failing;
    /* A failed script leaves an instance outdated, but that is not why it has failed. */
    if (check->spec->role == CHECK_CURRENT_RELEASE)
        return is_failing ? 2 : 0;
    if (is_failing)
        return 4;
    if (check->failed_at > since)
        return 3;
    return status->passing && (check->opposite_results > 0 || check->failed_early_run) ? 2 : 0;
}

void checks_explain(const struct checks *checks, const char *service, uint64_t since,
                    struct buffer *out)
{
    const struct check *best = NULL;
    for (size_t i = 0; i < checks->catalog.check_count; i++)
        if (gives_evidence(&checks->statuses[i], service) &&
            relevance(checks->items[i], since) > (best ? relevance(best, since) : 0))
            best = checks->items[i];
    if (best)
        buffer_printf(out, "%s failed: %.*s", best->status->title,
                      SPAN_PRINT(buffer_span(&best->reason)));
}
