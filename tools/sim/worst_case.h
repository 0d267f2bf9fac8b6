/* Checks the worst case that the probe schedule promises for a single failure (probe_schedule.h):
 * some member suspects the dead one within the bound `suspected`, and none lists it as alive after
 * the bound `detected` (bounds.h).
 *
 * The promise holds while all members have the same profile, time and list, and their probes take
 * no longer than usual. A crash is therefore judged only if it happens in a cluster that is at
 * rest, and only until the next start, departure or fault. All other crashes have the wider bound
 * `crash`. */
#ifndef SIM_WORST_CASE_H
#define SIM_WORST_CASE_H

#include "serf.h"

struct simulation;

struct worst_case { /* the crash that is being judged */
    bool is_pending, is_suspected;
    uint32_t member;
    uint64_t crashed_at;
};

/* Call it just before a member's process is killed. */
void worst_case_crashing(struct simulation *simulation, uint32_t member);

/* Call it after every call into a member's core, with that member's statistics. */
void worst_case_check(struct simulation *simulation, const struct serf_stats *stats);

#endif
