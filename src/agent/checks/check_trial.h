/* The evidence that one health check gives a rollout.
 *
 * A check that is `passing` just after a deploy says little, because a broken service needs
 * `threshold` runs to become `failing`. A trial asks for that many passes in a row, of which the
 * last must begin after the time that they normally take. It reads no clock and runs nothing. */
#ifndef CHECKS_CHECK_TRIAL_H
#define CHECKS_CHECK_TRIAL_H

#include "time_units.h"

/* The maximum leaves two seconds of the promised 30 for the last run and its report. */
#define CHECK_TRIAL_MIN_NS (2 * NANOSECONDS_PER_S)
#define CHECK_TRIAL_MAX_NS (28 * NANOSECONDS_PER_S)

/* Times are in nanoseconds. A zeroed struct has no trial in progress. */
struct check_trial {
    uint64_t began, length;
    uint16_t threshold;
    uint16_t remaining; /* the passes that are still needed; 0 once the trial is passed */
};

void check_trial_start(struct check_trial *trial, uint64_t now, uint64_t interval,
                       uint16_t threshold);

/* Counts a run that began at `run_began`. A failure starts the trial over. */
void check_trial_count(struct check_trial *trial, uint64_t now, uint64_t run_began, bool passed);

/* Returns when the next run should begin: at `usual`, or earlier if the trial needs that. */
uint64_t check_trial_next_run(const struct check_trial *trial, uint64_t now, uint64_t usual);

#endif
