/* Keeps rollouts over disjoint selections from counting each other's instances toward -min-healthy.
 *
 * Seeing the drains of a *rival* is not enough, because two rollouts that start together decide before
 * either has drained anything. So an unselected instance does not count while a rival *holds* it, which
 * is from that rollout's first poll until the instance has passed its trial. As in Dekker's algorithm,
 * each rollout first has its own instance report it as busy, and only then polls the others. At least
 * one of two therefore sees the other.
 *
 * A rollout that has enough healthy instances without the held ones goes ahead, and any other waits. If
 * it waits for a higher rank, it also *gives way*: it stops polling its untouched instances, which
 * releases them, until that rival has begun its last turn.
 *
 * An instance on a HashiCorp Serf agent is never held. Catch-ups have a stricter rule of their own
 * (rollout_catch_up.h). */
#ifndef CLI_ROLLOUT_RIVALS_H
#define CLI_ROLLOUT_RIVALS_H

#include "rollout_instance.h"

/* Takes any report of the instance. */
void rivals_note_report(struct rollout_instance *instance, const struct turn_report *report);

/* Keeps `claimed_at` of the instance up to date. Call it in every step. */
void rivals_review_claim(const struct rollout *rollout, struct rollout_instance *instance,
                         uint64_t now);

/* Returns whether rivals can see that `next` is due for a turn, or have no need to. */
bool rivals_can_see(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns whether the last answer of an unselected instance is recent enough for the turn of `next`. */
bool rivals_have_answered(const struct rollout *rollout, const struct rollout_instance *other,
                          const struct rollout_instance *next);

/* Returns whether a rival holds the instance, by its last answer. */
bool rivals_hold(const struct rollout *rollout, const struct rollout_instance *other);

/* Returns the held instance that the rollout has to wait for, or NULL, and sets `gives_way`. With
 * `is_short`, too few of the instances that are not held are healthy. */
struct rollout_instance *rivals_find_awaited(struct rollout *rollout, bool is_short);

/* Returns an unselected instance that has to be polled before a turn is refused, or NULL. Its tags
 * do not show whether a rival has drained it, and may not show yet that it is back. */
struct rollout_instance *rivals_find_unexplained(const struct rollout *rollout);

#endif
