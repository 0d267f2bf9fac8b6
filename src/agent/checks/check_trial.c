/* Counts the passes of a trial, and spreads the missing ones over its length. */
#include "check_trial.h"

void check_trial_start(struct check_trial *trial, uint64_t now, uint64_t interval,
                       uint16_t threshold)
{
    uint64_t length = interval * threshold;
    if (length < CHECK_TRIAL_MIN_NS)
        length = CHECK_TRIAL_MIN_NS;
    if (length > CHECK_TRIAL_MAX_NS)
        length = CHECK_TRIAL_MAX_NS;
    *trial = (struct check_trial){now, length, threshold, threshold};
}

void check_trial_count(struct check_trial *trial, uint64_t now, uint64_t run_began, bool passed)
{
    uint64_t earliest = trial->began + (trial->remaining == 1 ? trial->length : 0);
    if (!passed) {
        trial->began = now;
        trial->remaining = trial->threshold;
    } else if (trial->remaining > 0 && run_began >= earliest) {
        trial->remaining--;
    }
}

uint64_t check_trial_next_run(const struct check_trial *trial, uint64_t now, uint64_t usual)
{
    if (trial->remaining == 0)
        return usual;
    uint64_t end = trial->began + trial->length;
    uint64_t needed = now + (end > now ? (end - now) / trial->remaining : 0);
    return needed < usual ? needed : usual;
}
