/* Decides which instances of a rollout (rollout.h) get their turn next: their order, the size of a
 * batch, and how many of them -min-healthy can spare. These functions change nothing.
 *
 * There is no plan that could go stale. Each turn goes to the instance in the worst state, so a
 * retry after a bad release starts with the one that is already broken. */
#ifndef CLI_ROLLOUT_BATCH_H
#define CLI_ROLLOUT_BATCH_H

#include "rollout_instance.h"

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

/* Returns whether too few of those are free of rivals (rollout_rivals.h) for the turn of `next`. */
bool batch_is_short(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns whether -min-healthy lets the turn of `next` begin now. */
bool batch_can_spare(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns an instance whose next run of a check decides whether `next` can be spared, or NULL. */
struct rollout_instance *batch_find_doubted(const struct rollout *rollout,
                                            const struct rollout_instance *next);

/* Returns an unselected instance that has to be polled before it counts toward -min-healthy, or
 * NULL if there is none, or a full batch can do without. */
struct rollout_instance *batch_find_unconfirmed(const struct rollout *rollout,
                                                const struct rollout_instance *next);

#endif
