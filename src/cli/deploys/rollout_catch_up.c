/* The exceptions for catch-ups. rollout_catch_up.h gives the reason for each. */
#include "rollout_catch_up.h"

static bool is_catch_up(const struct rollout *rollout)
{
    return rollout->options.inherited_stamp != 0;
}

/* --- when this rollout is a catch-up --- */

uint64_t rollout_make_id(const struct rollout *rollout, uint64_t random)
{
    if (!is_catch_up(rollout))
        return random | TURN_TAKES_OVER;
    return (random & ~TURN_TAKES_OVER) | UINT64_C(1) << 31; /* Its first rank must not be 0. */
}

bool rollout_may_take_over(const struct rollout *rollout)
{
    return !is_catch_up(rollout);
}

bool catch_up_must_yield(const struct rollout *rollout, const struct rollout_instance *instance,
                         const struct turn_report *report)
{
    const struct rollout_options *options = &rollout->options;
    const struct stamped_instance stamped = installed_release_to_instance(&instance->earlier);
    return is_catch_up(rollout) &&
           (report->busy ||
            !instance_lacks_deploy(&stamped, options->inherited_stamp, options->no_skip));
}

bool catch_up_stamp_turn(struct rollout *rollout, struct turn_request *start)
{
    if (!is_catch_up(rollout))
        return false;
    start->stamp = rollout->stamp = rollout->options.inherited_stamp;
    start->complete = true;
    return true;
}

bool catch_up_waives_min_healthy(const struct rollout *rollout, const struct rollout_instance *next)
{
    return is_catch_up(rollout) && next->report.stamp == 0 && rollout->running == 0 &&
           !rollout->options.has_min_healthy;
}

/* --- mutual exclusion --- */

static bool needs_claim(const struct rollout *rollout, const struct rollout_instance *next)
{
    return is_catch_up(rollout) &&
           (next->view.state < HEALTH_FAILING || instance_may_be_a_voter(rollout, next));
}

void catch_up_review_claim(struct rollout *rollout, const struct rollout_instance *next,
                           uint64_t now)
{
    if (!next || !needs_claim(rollout, next) || !instance_shows_claim(next, now))
        rollout->claimed_at = 0;
}

/* Returns an unselected instance on which another rollout is at work, or that has not said otherwise
 * since `claimed_at`, or NULL. Of several, it is the one whose rollout has the highest rank. */
static struct rollout_instance *find_contested(const struct rollout *rollout)
{
    struct rollout_instance *contested = NULL;
    for (size_t i = 0; i < rollout->count; i++) {
        struct rollout_instance *other = rollout->instances[i];
        if (!instance_is_alive(other) || instance_is_selected(other) || instance_is_silent(other))
            continue;
        bool is_free = other->answered_at >= rollout->claimed_at && other->rival_rank == 0 &&
                       !other->runs_a_turn;
        if (!is_free && (!contested || other->rival_rank > contested->rival_rank))
            contested = other;
    }
    return contested;
}

/* This is Dekker's algorithm. Each catch-up first has its own instance report it as busy, and only
 * then polls the others, so at least one of two sees the other. The one with the lower rank gives
 * way, and the other waits for that. */
struct rollout_instance *catch_up_claim(struct rollout *rollout, struct rollout_instance *next,
                                        uint64_t now, enum rollout_status *status)
{
    *status = ROLLOUT_AWAITS_REPORT;
    if (!needs_claim(rollout, next))
        return NULL;
    if (!instance_shows_claim(next, now))
        return next;
    if (rollout->claimed_at == 0)
        rollout->claimed_at = now;
    struct rollout_instance *other = find_contested(rollout);
    if (!other || other->answered_at < rollout->claimed_at)
        return other;
    if (turn_is_of_catch_up(other->rival_rank) && other->rival_rank < rollout->rank) {
        *status = ROLLOUT_AWAITS_OTHER_TURN;
        rollout->step_began = now; /* That catch-up has time limits of its own. */
    } else {
        *status = ROLLOUT_SUPERSEDED;
    }
    return other;
}

bool catch_up_lacks_claim(const struct rollout *rollout, const struct rollout_instance *next)
{
    return needs_claim(rollout, next) && rollout->claimed_at == 0;
}

bool catch_up_lacks_exclusion(const struct rollout *rollout,
                              const struct rollout_instance *instance)
{
    return is_catch_up(rollout) && instance->before.state == HEALTH_FAILING &&
           instance->report.state < HEALTH_FAILING;
}

/* --- when this rollout meets a catch-up --- */

bool catch_up_is_displaced(const struct rollout *rollout, uint64_t rank)
{
    return turn_is_of_catch_up(rank) && !is_catch_up(rollout);
}

bool catch_up_has_overtaken(const struct rollout *rollout, const struct rollout_instance *instance)
{
    const struct turn_report *report = &instance->report;
    return instance->phase == TURN_RUNNING && report->running &&
           report->owner != rollout->options.id && turn_is_of_catch_up(report->owner);
}

/* Keeps the time since the previous report from counting toward the timeout of the turn. */
static void excuse_wait(struct rollout_instance *instance, uint64_t polled_at)
{
    uint64_t since =
        instance->heard_at > instance->began_at ? instance->heard_at : instance->began_at;
    if (polled_at > since)
        instance->excused += polled_at - since;
    if (instance->excused > ROLLOUT_CATCH_UP_TURN_NS)
        instance->excused = ROLLOUT_CATCH_UP_TURN_NS;
}

/* A start names the owner of the instance's last turn, and the agent refuses it if that has changed.
 * A catch-up changes the owner when it overtakes a lost start, and again if its turn is withdrawn
 * from the queue. In both cases the start must name the new owner, or no copy would be accepted. */
static void follow_owner(const struct rollout *rollout, struct rollout_instance *instance,
                         const struct turn_report *before)
{
    const struct turn_report *report = &instance->report;
    if (report->agent != before->agent || report->owner == rollout->options.id ||
        before->owner != instance->request.owner)
        return;
    if (turn_is_of_catch_up(report->owner) ||
        (before->queued && turn_is_of_catch_up(before->owner)))
        instance->request.owner = report->owner;
}

/* A machine can boot and begin its catch-up late in a long step, such as one with -settle. The time
 * limit of the step starts again when that turn begins and ends, or it would have expired already. */
static void restart_step(struct rollout *rollout, const struct turn_report *report,
                         const struct turn_report *before, uint64_t polled_at)
{
    if (report->running != before->running && turn_is_of_catch_up(report->owner) &&
        rollout->step_began < polled_at)
        rollout->step_began = polled_at;
}

void catch_up_note_report(struct rollout *rollout, struct rollout_instance *instance,
                          const struct turn_report *before, uint64_t polled_at)
{
    if (instance->phase == TURN_PENDING)
        restart_step(rollout, &instance->report, before, polled_at);
    if (instance->phase != TURN_RUNNING)
        return;
    if (!instance_shows_claim(instance, polled_at))
        rollout->claimed_at = 0;
    if ((instance_is_queued(rollout, instance) && instance->report.behind_catch_up) ||
        catch_up_has_overtaken(rollout, instance))
        excuse_wait(instance, polled_at);
    follow_owner(rollout, instance, before);
}

uint64_t catch_up_allowance(enum rollout_status status, const struct rollout_instance *subject)
{
    if (instance_is_in_turn(subject))
        return subject->excused;
    bool is_awaited =
        (status == ROLLOUT_AWAITS_OTHER_TURN && turn_is_of_catch_up(subject->report.owner)) ||
        (status == ROLLOUT_AWAITS_RIVAL && turn_is_of_catch_up(subject->rival_rank));
    return is_awaited ? ROLLOUT_CATCH_UP_TURN_NS : 0;
}

bool catch_up_may_outlast_start(const struct rollout_instance *instance)
{
    return instance->excused > 0 && instance->report.behind_catch_up && !instance->report.extended;
}

uint64_t catch_up_extend_start(struct rollout_instance *instance)
{
    instance->request.extended = instance->excused > 0;
    return instance->request.extended ? ROLLOUT_CATCH_UP_TURN_NS : 0;
}

bool catch_up_hides_role(const struct rollout *rollout, const struct turn_report *report)
{
    return is_catch_up(rollout) || turn_is_of_catch_up(report->owner);
}
