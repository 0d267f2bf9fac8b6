/* Notices when a claim on any job disappears from the member list without having been given up.
 *
 * That happens when a runner's agent restarts, and it leaves no trace in the list. An election that
 * is under way remembers the claim itself, but one that begins a moment later needs to be told. */
#ifndef JOBS_LOST_CLAIMS_H
#define JOBS_LOST_CLAIMS_H

#include "number_map.h"
#include "serf.h"

enum { LOST_CLAIMS_MAX = 1024 }; /* jobs at a time; further losses count against all jobs */

/* A zeroed struct has seen nothing. */
struct lost_claims {
    struct number_map claimants; /* by slot: a struct text_map with the claims of a live member */
    struct lost_claim *losses;   /* owned; expired entries are reused */
    size_t loss_count;
    uint64_t all_clear_at; /* for the losses that could not be recorded by job */
};

/* Takes a change from serf_next_change. If memory runs out, the member's claims count as lost. */
void lost_claims_update(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                        uint64_t now);

/* Returns when the runners of this job whose claims were lost must have stopped, or 0. */
uint64_t lost_claims_clear_at(const struct lost_claims *claims, struct span tag);

void lost_claims_fini(struct lost_claims *claims);

#endif
