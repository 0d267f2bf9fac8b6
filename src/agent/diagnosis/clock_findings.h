/* The findings about clocks that differ between members. */
#ifndef DIAGNOSIS_CLOCK_FINDINGS_H
#define DIAGNOSIS_CLOCK_FINDINGS_H

#include "diagnose_input.h"

/* Assumes that the majority has the correct time. Without a majority, neither side is blamed. */
void find_clock_skew(const struct diagnose_input *input, struct findings *findings);

/* Stores the addresses of the live members whose clocks seem to differ from ours, so that the caller
 * can sample them again, and returns their number. Unless `is_watcher`, there are none as long as
 * the local clock agrees with the majority. */
size_t diagnose_doubtful_clocks(const struct serf *serf, bool is_watcher,
                                struct endpoint members[PEER_CLOCKS]);

#endif
