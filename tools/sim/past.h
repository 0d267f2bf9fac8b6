/* Gives a simulated cluster the user events of a long life, for scenarios with a `past` statement:
 * a full window of 400-byte events, and a full table of evicted ids. Sending that many would take
 * minutes of CPU time, so they are put into the cores directly.
 *
 * No member may run one of these events or report it as missed. At the end, every running member
 * must hold those that are still within its window. */
#ifndef SIM_PAST_H
#define SIM_PAST_H

#include "simulation.h"

/* Fills the history of all running members, which must not have seen an event yet. */
void past_fill(struct simulation *simulation);

/* Checks an effect of a member's core. */
void past_check_effect(struct simulation *simulation, uint32_t member, const struct effect *effect);

/* Makes the check that applies at the end of a run. */
void past_finish(struct simulation *simulation);

#endif
