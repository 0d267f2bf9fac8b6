/* Notices when a claim on any job disappears from the member list without having been given up.
 *
 * That happens when a runner's agent restarts, and it leaves no trace in the list. An election that
 * is under way remembers the claim itself, but one that begins a moment later needs to be told. It
 * also needs to know whether the job has had a claim at all since this agent started. */
#ifndef JOBS_LOST_CLAIMS_H
#define JOBS_LOST_CLAIMS_H

#include "number_map.h"
#include "serf.h"
#include "text_map.h"

enum {
    LOST_CLAIMS_MAX = 1024,  /* at a time; further losses count against all jobs */
    CLAIMED_JOBS_MAX = 4096, /* further jobs count as claimed only while their claim is listed */
};

/* A zeroed struct has seen nothing. */
struct lost_claims {
    struct number_map claimants; /* by slot: a struct text_map with the claims of a live member */
    struct lost_claim *losses;   /* owned; expired entries are reused */
    size_t loss_count;
    uint64_t all_clear_at;   /* for the losses that could not be recorded by job */
    struct text_map claimed; /* the tags of the jobs that another live member has claimed */
};

/* Takes a change from serf_next_change. If memory runs out, the member's claims count as lost. */
void lost_claims_update(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                        bool is_local, uint64_t now);

/* Returns whether another member has claimed this job while it was listed as live. */
bool lost_claims_has_seen(const struct lost_claims *claims, struct span tag);

/* Returns when the runners of this job whose claims were lost must have stopped, or 0. */
uint64_t lost_claims_clear_at(const struct lost_claims *claims, struct span tag);

/* Fills `waits` as MISSING_RUNNERS_SECTION describes. A runner is no longer missing once its member
 * shows the job's tag again (election_misses_runner). The claims of the member `self` are left out, or
 * a `serf run` whose agent leaves would wait for its own job. Returns false if memory runs out. */
bool lost_claims_list_missing(const struct lost_claims *claims, struct span self,
                              struct text_map *waits, uint64_t now);

void lost_claims_fini(struct lost_claims *claims);

#endif
