/* Decides which instances of a rollout (rollout.h) get their turn next: their order, the size of a
 * batch, and how many of them -min-healthy can spare. These functions change nothing.
 *
 * There is no plan that could go stale. Each turn goes to the instance in the worst state, so a
 * retry after a bad release starts with the one that is already broken. */
#ifndef CLI_ROLLOUT_BATCH_H
#define CLI_ROLLOUT_BATCH_H

#include "rollout.h"

static inline bool instance_is_alive(const struct rollout_instance *instance)
{
    return instance->view.presence == PRESENCE_ALIVE;
}

/* An instance stays selected once its turn has begun, even if that changes its tags. */
static inline bool instance_is_selected(const struct rollout_instance *instance)
{
    return instance->view.selected || instance->phase != TURN_PENDING;
}

static inline bool instance_is_in_turn(const struct rollout_instance *instance)
{
    return instance->phase == TURN_RUNNING || instance->phase == TURN_RECOVERING;
}

static inline bool instance_is_silent(const struct rollout_instance *instance)
{
    return instance->unanswered_since != 0 &&
           instance->polled_at >= instance->unanswered_since + ROLLOUT_SILENCE_NS;
}

/* Returns the untouched instance in the worst state, among equals the first by name, or NULL.
 * Newcomers come after all others, and the healthy ones among them first, but an outdated
 * newcomer comes before all others. */
struct rollout_instance *batch_choose_next(const struct rollout *rollout);

enum batch_group batch_group_of(const struct rollout_instance *instance);

/* Returns how many turns the next batch may have, which is at least 1. */
size_t batch_size(const struct rollout *rollout);

/* Counts the instances other than `next`, selected or not, that the member list shows as healthy
 * and reachable, and that are not in their turn. */
size_t batch_count_healthy(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns whether -min-healthy lets the turn of `next` begin now. */
bool batch_can_spare(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns an instance whose next run of a check decides whether `next` can be spared, or NULL. */
struct rollout_instance *batch_find_doubted(const struct rollout *rollout,
                                            const struct rollout_instance *next);

/* Returns an unselected instance that has to be polled before it counts toward -min-healthy, or
 * NULL if there is none, or a full batch can do without. */
struct rollout_instance *batch_find_unconfirmed(const struct rollout *rollout,
                                                const struct rollout_instance *next);

/* Returns whether the turn of `next` must not overlap with the work of any other rollout. */
static inline bool batch_needs_exclusion(const struct rollout *rollout,
                                         const struct rollout_instance *next)
{
    return rollout_is_catch_up(rollout) && next->view.state < HEALTH_FAILING;
}

/* Returns an unselected instance on which another rollout is at work, or that has not said otherwise
 * since `claimed_at`, or NULL. Of several, it is the one whose rollout has the highest rank. */
struct rollout_instance *batch_find_contested(const struct rollout *rollout);

#endif
