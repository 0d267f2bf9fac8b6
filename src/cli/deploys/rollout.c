/* The state machine of a rollout (see rollout.h).
 *
 * There is no plan that could go stale. Each turn goes to the instance in the worst state, so a
 * retry after a bad release starts with the one that is already broken. */
#include "rollout.h"

#include "array.h"

#include <stdlib.h>

#define POLL_INTERVAL_NS    NANOSECONDS_PER_S
#define AWAITED_INTERVAL_NS (200 * NANOSECONDS_PER_MS) /* for an instance that holds things up */
#define POLL_SPACING_NS     (20 * NANOSECONDS_PER_MS)  /* between two polls, whatever the size */
#define RESEND_AFTER_NS     NANOSECONDS_PER_S
#define RETURN_NS           (15 * NANOSECONDS_PER_S) /* for an agent that has left only to restart */

/* --- instances --- */

/* Returns the instance or NULL, and sets `*position` to where it is or belongs. */
static struct rollout_instance *find(const struct rollout *rollout, struct span name,
                                     size_t *position)
{
    size_t end = rollout->count;
    for (*position = 0; *position < end;) {
        size_t middle = (*position + end) / 2;
        int order = span_compare(rollout->instances[middle]->name, name);
        if (order == 0)
            return rollout->instances[middle];
        if (order < 0)
            *position = middle + 1;
        else
            end = middle;
    }
    return NULL;
}

void rollout_clear_list(struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++)
        rollout->instances[i]->view = (struct instance_view){.presence = PRESENCE_GONE};
}

bool rollout_list(struct rollout *rollout, struct span name, struct instance_view view)
{
    size_t position;
    struct rollout_instance *instance = find(rollout, name, &position);
    if (!instance) {
        instance = calloc(1, sizeof *instance + name.size);
        if (!instance || !array_append(&rollout->instances, &rollout->count, &instance,
                                       sizeof(struct rollout_instance *))) {
            free(instance);
            return false;
        }
        if (name.size > 0)
            instance->name = span_make(memcpy(instance + 1, name.data, name.size), name.size);
        for (size_t i = rollout->count - 1; i > position; i--)
            rollout->instances[i] = rollout->instances[i - 1];
        rollout->instances[position] = instance;
    }
    instance->view = view;
    return true;
}

void rollout_fini(struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++)
        free(rollout->instances[i]);
    free(rollout->instances);
}

static bool is_alive(const struct rollout_instance *instance)
{
    return instance->view.presence == PRESENCE_ALIVE;
}

static bool is_legacy(const struct rollout_instance *instance)
{
    return instance->report.agent == 0;
}

static bool is_polled(const struct rollout_instance *instance)
{
    return is_alive(instance) && (instance->view.selected || instance->phase != TURN_PENDING);
}

/* Gossip and reports overtake each other, so neither is trusted while they differ. */
static bool is_consistent(const struct rollout_instance *instance)
{
    return is_legacy(instance) || instance->report.state == instance->view.state;
}

enum instance_outcome rollout_outcome(const struct rollout *rollout,
                                      const struct rollout_instance *instance)
{
    /* The drain of an earlier turn is waited for, unlike that of an operator. */
    bool is_available = instance->view.state != HEALTH_MAINTENANCE || instance->report.running;
    if (instance->phase == TURN_PENDING && !instance->view.selected)
        return OUTCOME_NONE;
    if (instance->phase == TURN_PENDING)
        return is_alive(instance) && is_available ? OUTCOME_UNTOUCHED : OUTCOME_SKIPPED;
    if (instance == rollout->subject && rollout->status > ROLLOUT_SUCCEEDED)
        return rollout->status >= ROLLOUT_NO_RESPONSE ? OUTCOME_FAILED : OUTCOME_UNVERIFIED;
    return instance->phase == TURN_VERIFIED ? OUTCOME_DONE : OUTCOME_UNVERIFIED;
}

size_t rollout_count(const struct rollout *rollout, enum instance_outcome outcome)
{
    size_t count = 0;
    for (size_t i = 0; i < rollout->count; i++)
        count += rollout_outcome(rollout, rollout->instances[i]) == outcome;
    return count;
}

size_t rollout_count_healthy(const struct rollout *rollout, const struct rollout_instance *instance)
{
    size_t count = 0;
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *other = rollout->instances[i];
        count += other != instance &&
                 fit_for_traffic(
                     fitness_of(is_alive(other), other->view.unreachable, other->view.state));
    }
    return count;
}

/* The first reason to end is final. */
static void set_status(struct rollout *rollout, enum rollout_status status,
                       const struct rollout_instance *subject)
{
    if (rollout_has_ended(rollout))
        return;
    rollout->status = status;
    rollout->subject = subject;
}

/* --- reports --- */

/* A rank is a generation, followed by part of the ID to break ties. */
static void outrank(struct rollout *rollout, uint64_t rank)
{
    rollout->rank = ((rank >> 32) + 1) << 32 | (uint32_t)rollout->options.id;
}

/* An operator may do anything to a drained instance, so its failures do not count. */
static bool has_failed_between(const struct turn_report *before, const struct turn_report *after)
{
    return after->failure > (after->agent == before->agent ? before->failure : 0) &&
           before->state != HEALTH_MAINTENANCE && after->state != HEALTH_MAINTENANCE;
}

static bool is_in_doubt(const struct turn_report *report)
{
    return report->state == HEALTH_FAILING ||
           (report->doubtful && report->state != HEALTH_MAINTENANCE);
}

static void compare_reports(struct rollout *rollout, struct rollout_instance *instance,
                            const struct turn_report *before)
{
    const struct turn_report *report = &instance->report;
    bool has_restarted = report->agent != before->agent;
    bool is_ours = report->owner == rollout->options.id;
    switch (instance->phase) {
    case TURN_PENDING:
        break;
    case TURN_RUNNING:
        if (has_restarted)
            set_status(rollout, ROLLOUT_AGENT_RESTARTED, instance);
        else if (is_ours && report->unhandled)
            set_status(rollout, ROLLOUT_NO_HANDLER, instance);
        break;
    case TURN_RECOVERING:
        if (has_restarted || has_failed_between(before, report))
            instance->healthy_since = 0;
        break;
    case TURN_VERIFYING:
    case TURN_VERIFIED:
        if (report->owner != 0 && !is_ours)
            set_status(rollout, ROLLOUT_SUPERSEDED, instance);
        if (report->machine != 0 && before->machine != 0 && report->machine != before->machine)
            set_status(rollout, ROLLOUT_REBOOTED_LATER, instance);
        if (has_failed_between(before, report))
            set_status(rollout, ROLLOUT_FAILED_LATER, instance);
        /* After a graceful restart or an upgrade of the agent, only the evidence is lost. */
        if (has_restarted && before->agent != 0 && instance->left_at == 0) {
            set_status(rollout, ROLLOUT_RESTARTED_LATER, instance);
        } else if (has_restarted) {
            instance->left_at = 0;
            instance->phase = TURN_VERIFYING;
            instance->healthy_since = instance->heard_at;
            instance->holds_next_turn = true;
        }
        break;
    }
}

void rollout_reported(struct rollout *rollout, struct span name, uint64_t polled_at,
                      const struct turn_report *report)
{
    size_t position;
    struct rollout_instance *instance = find(rollout, name, &position);
    if (!instance || polled_at <= instance->heard_at || rollout_has_ended(rollout))
        return;
    /* A rank that was there before us is from an earlier rollout, and a new one from a later. */
    if (report->rank > rollout->rank && instance->heard_at == 0)
        outrank(rollout, report->rank);
    else if (report->rank > rollout->rank)
        set_status(rollout, ROLLOUT_SUPERSEDED, instance);
    const struct turn_report before = instance->report;
    instance->report = *report;
    instance->heard_at = polled_at;
    if (!is_in_doubt(report))
        instance->cleared_at = polled_at;
    compare_reports(rollout, instance, &before);
}

/* --- the current turn --- */

static void begin_turn(struct rollout *rollout, struct rollout_instance *instance, uint64_t now)
{
    instance->phase = TURN_RUNNING;
    instance->holds_next_turn = rollout->options.has_settle || rollout->verified_at == 0;
    rollout->turn.instance = instance;
    rollout->turn.request = (struct turn_request){.rollout = rollout->options.id,
                                                  .agent = instance->report.agent,
                                                  .owner = instance->report.owner};
    rollout->turn.sent_at = 0;
    instance->was_standby = instance->view.state == HEALTH_STANDBY;
    rollout->turns++;
    rollout->step_began = now;
    set_status(rollout, ROLLOUT_AWAITS_HANDLERS, instance);
}

void rollout_answered(struct rollout *rollout, bool succeeded)
{
    struct rollout_instance *instance = rollout->turn.instance;
    if (!instance || instance->phase != TURN_RUNNING)
        return;
    instance->phase = TURN_RECOVERING;
    instance->polled_at = 0;
    if (!succeeded)
        set_status(rollout, ROLLOUT_HANDLER_FAILED, instance);
}

static uint64_t steady_at(const struct rollout *rollout, const struct rollout_instance *instance)
{
    const struct rollout_options *options = &rollout->options;
    bool is_shorter = options->has_settle && options->settle < ROLLOUT_STEADY_NS;
    return instance->healthy_since + (is_shorter ? options->settle : ROLLOUT_STEADY_NS);
}

static bool is_recovered(const struct rollout_instance *instance)
{
    return is_alive(instance) && is_consistent(instance) &&
           (instance->view.state == HEALTH_PASSING ||
            (instance->view.state == HEALTH_STANDBY && instance->was_standby));
}

static void follow_turn(struct rollout *rollout, struct rollout_instance *instance, uint64_t now)
{
    if (instance->phase == TURN_RUNNING) {
        if (!is_alive(instance) && instance->view.presence != PRESENCE_GONE)
            set_status(rollout, ROLLOUT_LOST_IN_TURN, instance);
        return;
    }
    if (!is_recovered(instance)) {
        instance->healthy_since = 0;
        set_status(rollout, ROLLOUT_AWAITS_HEALTH, instance);
        return;
    }
    if (instance->healthy_since == 0)
        instance->healthy_since = now;
    set_status(rollout, ROLLOUT_AWAITS_STEADINESS, instance);
    /* Only the agent's word counts, because a dead machine stays listed as alive for seconds. */
    if (instance->heard_at < steady_at(rollout, instance))
        return;
    instance->phase = TURN_VERIFYING;
    rollout->turn.instance = NULL;
    rollout->step_began = now;
    rollout->fresh_from = instance->healthy_since;
}

/* --- instances that have finished their turn --- */

/* For an instance that is judged by the clock. */
static uint64_t settled_at(const struct rollout *rollout, const struct rollout_instance *instance)
{
    const struct rollout_options *options = &rollout->options;
    return instance->healthy_since +
           (options->has_settle ? options->settle : ROLLOUT_LEGACY_TRIAL_NS);
}

static void verify(struct rollout *rollout, struct rollout_instance *instance, uint64_t now)
{
    bool has_evidence = false;
    if (!rollout->options.has_settle && !is_legacy(instance))
        has_evidence = instance->report.trial == instance->healthy_since && instance->report.passed;
    else if (is_recovered(instance))
        has_evidence = instance->heard_at >= settled_at(rollout, instance);
    else
        instance->healthy_since = now;
    if (has_evidence) {
        instance->phase = TURN_VERIFIED;
        rollout->verified_at = now;
    }
}

static void watch_finished(struct rollout *rollout, struct rollout_instance *instance, uint64_t now)
{
    if (instance->view.presence == PRESENCE_DOWN) {
        set_status(rollout, ROLLOUT_DOWN_LATER, instance);
    } else if (!is_alive(instance)) {
        if (rollout->departed && rollout->departed != instance && !is_alive(rollout->departed))
            set_status(rollout, ROLLOUT_DEPARTED, instance);
        rollout->departed = instance;
        if (instance->left_at == 0)
            instance->left_at = now;
    } else if (is_legacy(instance) && instance->view.state == HEALTH_FAILING) {
        set_status(rollout, ROLLOUT_FAILED_LATER, instance);
    } else if (instance->phase == TURN_VERIFYING) {
        verify(rollout, instance, now);
    }
}

/* --- between turns --- */

/* An instance in a crash loop is healthy at times, so its past counts too. */
static unsigned urgency(const struct rollout_instance *instance)
{
    return 2 * (unsigned)instance->view.state + instance->report.failed_trial;
}

/* Returns the instance in the worst state, and among equals the first by name. */
static struct rollout_instance *choose_next(const struct rollout *rollout)
{
    struct rollout_instance *next = NULL;
    for (size_t i = 0; i < rollout->count; i++) {
        struct rollout_instance *instance = rollout->instances[i];
        if (rollout_outcome(rollout, instance) == OUTCOME_UNTOUCHED &&
            (!next || urgency(instance) > urgency(next)))
            next = instance;
    }
    return next;
}

static bool holds_up(const struct rollout *rollout, const struct rollout_instance *instance,
                     bool is_last_step, uint64_t now)
{
    if (instance->phase == TURN_PENDING)
        return is_polled(instance) && instance->report.running;
    if (!instance->holds_next_turn && !is_last_step)
        return false;
    if (instance->phase == TURN_VERIFYING)
        return is_alive(instance) || now < instance->left_at + RETURN_NS;
    /* After a failed run of a check, bad news may be on its way. Each instance is waited for only
     * once, because many flaky checks might never all pass at the same time. */
    return is_alive(instance) && is_in_doubt(&instance->report) &&
           (instance->cleared_at < rollout->step_began ||
            instance->cleared_at < rollout->verified_at);
}

static bool needs_report(const struct rollout *rollout, const struct rollout_instance *instance)
{
    if (is_legacy(instance))
        return instance->heard_at == 0;
    return instance->heard_at < rollout->fresh_from || !is_consistent(instance) ||
           instance->report.rank != rollout->rank;
}

/* Returns whether the next step has to wait, and if so, sets the status. */
static bool must_wait(struct rollout *rollout, bool is_last_step, uint64_t now)
{
    const struct rollout_instance *silent = NULL;
    if (is_last_step && rollout->fresh_from < rollout->verified_at)
        rollout->fresh_from = rollout->verified_at;
    for (size_t i = 0; i < rollout->count; i++) {
        const struct rollout_instance *instance = rollout->instances[i];
        if (holds_up(rollout, instance, is_last_step, now)) {
            bool is_ours = instance->phase != TURN_PENDING;
            set_status(rollout, is_ours ? ROLLOUT_AWAITS_CHECKS : ROLLOUT_AWAITS_OTHER_TURN,
                       instance);
            rollout->fresh_from = now;
            return true;
        }
        if (!silent && is_polled(instance) && needs_report(rollout, instance))
            silent = instance;
    }
    if (silent)
        set_status(rollout, ROLLOUT_AWAITS_REPORT, silent);
    return silent != NULL;
}

static const struct rollout_instance *find_skipped(const struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++)
        if (rollout_outcome(rollout, rollout->instances[i]) == OUTCOME_SKIPPED)
            return rollout->instances[i];
    return NULL;
}

static void take_next_step(struct rollout *rollout, uint64_t now)
{
    struct rollout_instance *next = choose_next(rollout);
    if (must_wait(rollout, !next, now))
        return;
    const struct rollout_instance *skipped = find_skipped(rollout);
    if (skipped && rollout->options.no_skip)
        set_status(rollout, ROLLOUT_WOULD_SKIP, skipped);
    else if (!next && rollout->turns == 0)
        set_status(rollout, ROLLOUT_NO_INSTANCE, NULL);
    else if (!next && rollout->verified_at == 0)
        set_status(rollout, ROLLOUT_DEPARTED, rollout->departed);
    else if (!next)
        set_status(rollout, ROLLOUT_SUCCEEDED, NULL);
    else if (next->view.state == HEALTH_PASSING &&
             rollout_count_healthy(rollout, next) < rollout->options.min_healthy)
        set_status(rollout, ROLLOUT_TOO_FEW_HEALTHY, next);
    else
        begin_turn(rollout, next, now);
}

static void enforce_timeout(struct rollout *rollout, uint64_t now)
{
    static const struct {
        enum rollout_status ending;
        bool is_for_evidence;
    } waits[] = {
        [ROLLOUT_AWAITS_REPORT] = {ROLLOUT_SILENT, true},
        [ROLLOUT_AWAITS_OTHER_TURN] = {ROLLOUT_OTHER_TURN_HANGS, false},
        [ROLLOUT_AWAITS_HANDLERS] = {ROLLOUT_NO_RESPONSE, false},
        [ROLLOUT_AWAITS_HEALTH] = {ROLLOUT_NOT_RECOVERED, false},
        [ROLLOUT_AWAITS_STEADINESS] = {ROLLOUT_NOT_VERIFIED, true},
        [ROLLOUT_AWAITS_CHECKS] = {ROLLOUT_NOT_VERIFIED, true},
    };
    uint64_t limit = rollout->options.timeout;
    if (rollout_has_ended(rollout))
        return;
    if (waits[rollout->status].is_for_evidence)
        limit += ROLLOUT_EVIDENCE_NS + rollout->options.settle;
    if (now - rollout->step_began >= limit)
        set_status(rollout, waits[rollout->status].ending, rollout->subject);
}

/* --- queries --- */

/* The query is sent again if a later poll shows that it has not arrived. */
static bool make_start(struct rollout *rollout, uint64_t now, struct rollout_query *query)
{
    const struct rollout_instance *instance = rollout->turn.instance;
    if (!instance || instance->phase != TURN_RUNNING)
        return false;
    bool was_lost = !is_legacy(instance) && instance->report.owner != rollout->options.id &&
                    instance->heard_at >= rollout->turn.sent_at + RESEND_AFTER_NS;
    if (rollout->turn.sent_at != 0 && !was_lost)
        return false;
    rollout->turn.sent_at = now;
    rollout->turn.request.rank = rollout->rank;
    *query = (struct rollout_query){.starts_turn = true,
                                    .timeout = rollout->step_began + rollout->options.timeout - now,
                                    .targets = {instance},
                                    .target_count = 1};
    if (!is_legacy(instance))
        query->request = rollout->turn.request;
    return true;
}

/* A query for HashiCorp Serf is gossiped to every member, so it is sent only for a needed ack. */
static uint64_t next_legacy_poll_at(const struct rollout *rollout,
                                    const struct rollout_instance *instance)
{
    uint64_t needed_at = UINT64_MAX;
    if (instance->heard_at == 0)
        needed_at = rollout->step_began;
    else if (instance->phase == TURN_RECOVERING && instance->healthy_since != 0)
        needed_at = steady_at(rollout, instance);
    else if (instance->phase == TURN_VERIFYING && is_recovered(instance))
        needed_at = settled_at(rollout, instance);
    return instance->polled_at < needed_at ? needed_at : instance->polled_at + POLL_INTERVAL_NS;
}

/* Routine polls fall on whole intervals, so that they can share queries. */
static uint64_t next_poll_at(const struct rollout *rollout, const struct rollout_instance *instance)
{
    uint64_t needed_at = 0; /* a report from this time on is awaited */
    if (is_legacy(instance))
        return next_legacy_poll_at(rollout, instance);
    if (instance->phase == TURN_RECOVERING)
        needed_at = steady_at(rollout, instance);
    else if (rollout->status == ROLLOUT_AWAITS_REPORT && needs_report(rollout, instance))
        needed_at = rollout->fresh_from;
    else if (instance != rollout->subject)
        return (instance->polled_at / POLL_INTERVAL_NS + 1) * POLL_INTERVAL_NS;
    uint64_t usual = instance->polled_at + AWAITED_INTERVAL_NS;
    return needed_at > instance->polled_at && needed_at < usual ? needed_at : usual;
}

static struct turn_request poll_for(const struct rollout *rollout,
                                    const struct rollout_instance *instance)
{
    bool needs_trial = !is_legacy(instance) && instance->report.trial != instance->healthy_since;
    return (struct turn_request){.rollout = rollout->options.id,
                                 .rank = rollout->rank,
                                 .trial = needs_trial ? instance->healthy_since : 0,
                                 .repeat = instance->phase == TURN_RUNNING};
}

/* Polls the instance that is most overdue, and those after it that are due for the same request. */
static bool make_poll(struct rollout *rollout, uint64_t now, struct rollout_query *query)
{
    size_t first = rollout->count, names_size = 0;
    uint64_t earliest = now + 1;
    if (now < rollout->polled_at + POLL_SPACING_NS)
        return false;
    for (size_t i = 0; i < rollout->count; i++) {
        uint64_t due = next_poll_at(rollout, rollout->instances[i]);
        if (due <= now && rollout->instances[i] == rollout->turn.instance)
            due = 0; /* The pace must not depend on the number of instances. */
        if (is_polled(rollout->instances[i]) && due < earliest) {
            first = i;
            earliest = due;
        }
    }
    if (first == rollout->count)
        return false;
    *query = (struct rollout_query){.request = poll_for(rollout, rollout->instances[first])};
    for (size_t i = first; i < rollout->count && query->target_count < ROLLOUT_POLL_TARGETS_MAX &&
                           names_size < ROLLOUT_POLL_NAMES_SIZE;
         i++) {
        struct rollout_instance *instance = rollout->instances[i];
        struct turn_request request = poll_for(rollout, instance);
        if (!is_polled(instance) || next_poll_at(rollout, instance) > now ||
            request.trial != query->request.trial || request.repeat != query->request.repeat)
            continue;
        query->targets[query->target_count++] = instance;
        names_size += instance->name.size;
        instance->polled_at = now;
    }
    rollout->polled_at = now;
    return true;
}

bool rollout_advance(struct rollout *rollout, uint64_t now, struct rollout_query *query)
{
    if (rollout->step_began == 0) {
        rollout->step_began = rollout->fresh_from = now;
        outrank(rollout, 0);
    }
    if (!rollout_has_ended(rollout) && rollout->turn.instance)
        follow_turn(rollout, rollout->turn.instance, now);
    for (size_t i = 0; i < rollout->count && !rollout_has_ended(rollout); i++)
        if (rollout->instances[i]->phase >= TURN_VERIFYING)
            watch_finished(rollout, rollout->instances[i], now);
    if (!rollout_has_ended(rollout) && !rollout->turn.instance)
        take_next_step(rollout, now);
    enforce_timeout(rollout, now);
    return !rollout_has_ended(rollout) &&
           (make_start(rollout, now, query) || make_poll(rollout, now, query));
}
