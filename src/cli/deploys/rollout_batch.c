/* The order of the turns, and the limits on a batch (see rollout_batch.h). */
#include "rollout_batch.h"

#include "rollout_catch_up.h"
#include "rollout_rivals.h"

#include <limits.h>

/* An instance in a crash loop is healthy at times, so its past counts too. A newcomer that is
 * failing is probably still setting itself up, and a turn would collide with that. An outdated one
 * cannot wait: until its turn, it is out of discovery, or serves its old release. */
static int urgency(const struct rollout_instance *instance)
{
    int state = (int)instance->view.state;
    if (instance->is_newcomer && instance->report.outdated)
        return INT_MAX;
    return instance->is_newcomer ? -1 - state : 2 * state + instance->report.failed_trial;
}

struct rollout_instance *batch_choose_next(const struct rollout *rollout)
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

enum batch_group batch_group_of(const struct rollout_instance *instance)
{
    if (instance->is_newcomer)
        return BATCH_NEWCOMERS;
    bool is_broken = instance->view.state == HEALTH_FAILING || instance->report.failed_trial;
    return is_broken ? BATCH_BROKEN : BATCH_REGULAR;
}

size_t batch_size(const struct rollout *rollout)
{
    uint64_t size = rollout->options.batch, selected = 0;
    for (size_t i = 0; i < rollout->count; i++)
        selected +=
            instance_is_alive(rollout->instances[i]) && instance_is_selected(rollout->instances[i]);
    if (rollout->options.batch_is_percent)
        size = size * selected / 100;
    if (size == 0 || rollout->verified_at == 0)
        return 1;
    return size < ROLLOUT_BATCH_MAX ? (size_t)size : ROLLOUT_BATCH_MAX;
}

/* --- -min-healthy --- */

/* What is known about an instance. From AVAILABILITY_DOUBTED on, the member list shows it as healthy. */
enum availability {
    AVAILABILITY_NONE,
    AVAILABILITY_DOUBTED,
    AVAILABILITY_UNCONFIRMED,
    AVAILABILITY_CONFIRMED
};

struct tally {
    size_t counts[AVAILABILITY_CONFIRMED + 1];
    struct rollout_instance *examples[AVAILABILITY_CONFIRMED + 1];
    size_t held; /* of the unconfirmed ones, by an earlier answer */
};

/* No batch begins without a fresh report from every selected instance. */
static enum availability availability_of(const struct rollout_instance *instance, bool has_answered)
{
    enum fitness fitness =
        fitness_of(instance_is_alive(instance), instance->view.unreachable, instance->view.state);
    if (!fit_for_traffic(fitness) || instance_is_in_turn(instance))
        return AVAILABILITY_NONE;
    if (instance->is_doubted)
        return AVAILABILITY_DOUBTED;
    bool is_known = instance_is_selected(instance) || instance_is_silent(instance) || has_answered;
    return is_known ? AVAILABILITY_CONFIRMED : AVAILABILITY_UNCONFIRMED;
}

/* For the turn of an outdated instance, its like count too. Otherwise a quorum with two of them could
 * never be brought up to date. */
static enum availability availability_as_voter(const struct rollout_instance *instance,
                                               bool has_answered)
{
    if (instance->view.state != HEALTH_FAILING)
        return availability_of(instance, has_answered);
    if (!instance_is_alive(instance) || instance->view.unreachable ||
        instance_is_in_turn(instance) || instance_is_silent(instance))
        return AVAILABILITY_NONE;
    if (instance_is_selected(instance) || has_answered)
        return instance->is_only_outdated ? AVAILABILITY_CONFIRMED : AVAILABILITY_NONE;
    return instance->view.outdated ? AVAILABILITY_UNCONFIRMED : AVAILABILITY_NONE;
}

static struct tally tally_others(const struct rollout *rollout, const struct rollout_instance *next)
{
    struct tally tally = {};
    for (size_t i = 0; i < rollout->count; i++) {
        struct rollout_instance *other = rollout->instances[i];
        bool has_answered = rivals_have_answered(rollout, other, next);
        enum availability availability = instance_may_be_a_voter(rollout, next)
                                             ? availability_as_voter(other, has_answered)
                                             : availability_of(other, has_answered);
        if (other == next)
            availability = AVAILABILITY_NONE;
        if (availability != AVAILABILITY_NONE && rivals_hold(rollout, other)) {
            availability = has_answered ? AVAILABILITY_NONE : AVAILABILITY_UNCONFIRMED;
            tally.held += !has_answered;
        }
        tally.counts[availability]++;
        tally.examples[availability] = other;
    }
    return tally;
}

/* The turn of an instance that is broken or on standby takes nothing away. */
static uint64_t others_needed(const struct rollout *rollout, const struct rollout_instance *next)
{
    if (catch_up_waives_min_healthy(rollout, next))
        return 0;
    bool is_in_use = next->view.state == HEALTH_PASSING || instance_may_be_a_voter(rollout, next);
    return is_in_use ? rollout->options.min_healthy : 0;
}

size_t batch_count_healthy(const struct rollout *rollout, const struct rollout_instance *next)
{
    return rollout->count - tally_others(rollout, next).counts[AVAILABILITY_NONE];
}

bool batch_is_short(const struct rollout *rollout, const struct rollout_instance *next)
{
    const struct tally tally = tally_others(rollout, next);
    size_t listed = rollout->count - tally.counts[AVAILABILITY_NONE];
    return listed - tally.held < others_needed(rollout, next);
}

bool batch_can_spare(const struct rollout *rollout, const struct rollout_instance *next)
{
    return tally_others(rollout, next).counts[AVAILABILITY_CONFIRMED] >=
           others_needed(rollout, next);
}

struct rollout_instance *batch_find_doubted(const struct rollout *rollout,
                                            const struct rollout_instance *next)
{
    const struct tally tally = tally_others(rollout, next);
    size_t listed = rollout->count - tally.counts[AVAILABILITY_NONE];
    uint64_t needed = others_needed(rollout, next);
    bool is_decisive = listed >= needed && listed - tally.counts[AVAILABILITY_DOUBTED] < needed;
    return is_decisive ? tally.examples[AVAILABILITY_DOUBTED] : NULL;
}

struct rollout_instance *batch_find_unconfirmed(const struct rollout *rollout,
                                                const struct rollout_instance *next)
{
    const struct tally tally = tally_others(rollout, next);
    uint64_t needed = rollout->options.min_healthy;
    bool has_too_few =
        needed > 0 && tally.counts[AVAILABILITY_CONFIRMED] < needed + batch_size(rollout) - 1;
    return has_too_few ? tally.examples[AVAILABILITY_UNCONFIRMED] : NULL;
}
