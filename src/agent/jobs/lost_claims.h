/* Notices when a claim on any job disappears from the member list without having been given up.
 *
 * That happens when a runner's agent restarts, and it leaves no trace in the list. An election that
 * is under way remembers the claim itself, but one that begins a moment later needs to be told. */
#ifndef JOBS_LOST_CLAIMS_H
#define JOBS_LOST_CLAIMS_H

#include "number_map.h"
#include "serf.h"

/* A zeroed struct has seen nothing. */
struct lost_claims {
    struct number_map claimants; /* by slot: a struct text_list with the keys of its claims */
    uint64_t last_loss;          /* 0 if there has been none */
};

/* Takes a change from serf_next_change. If memory runs out, the member's claims count as lost. */
void lost_claims_update(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                        uint64_t now);

void lost_claims_fini(struct lost_claims *claims);

#endif
