/* Tracks whether the local member stayed with the majority in the latest outage.
 *
 * Both sides of a partition declare each other dead, but only the minority has lost its work to the
 * others. The failed members do not tell the sides apart, because some crashed long ago. So only the
 * failures of one outage are counted, which lasts for as long as any member is suspect.
 *
 * Detection may pause in the middle of a partition, so the outage resumes if a member that has been
 * silent throughout fails soon afterward. A side is spared if it outnumbers the members that it lost,
 * and that verdict is withdrawn if as many members return as had stayed. */
#ifndef SWIM_MAJORITY_H
#define SWIM_MAJORITY_H

#include "swim.h"

struct majority {
    uint32_t absent; /* failures of all outages, less the returns */

    /* The latest outage. */
    uint32_t lost, stayed; /* members; the local one has stayed */
    uint32_t lacking;      /* how many must return before this side is a majority */
    uint64_t failed_at;    /* the time of its latest failure */
    bool is_open;          /* further failures belong to it */
    bool is_uncertain;     /* some that have stayed may yet turn out to be unreachable */
    uint64_t own_deaths;   /* that metric at its latest failure or failed probe */

    /* Its end. */
    uint32_t returned;
    uint64_t returned_at;
    uint64_t overruled_at; /* when a death of the local member was last ignored; 0 if none was */
    bool was_revived;      /* a peer has said so since the last tick */
};

/* Call it before a member changes its state. */
void majority_on_transition(struct swim *swim, uint32_t member, enum node_state state);

/* Notes a sign of life from a member, which may be MEMBER_NONE. */
void majority_on_contact(struct swim *swim, uint32_t member);

/* Call it when a failed member becomes alive again. */
void majority_on_return(struct swim *swim, uint32_t member);

/* Notes that members have returned after they were reaped. */
void majority_on_reaped_return(struct swim *swim, uint32_t count);

/* Call it for each suspect message that applies to a member. */
void majority_on_suspicion(struct swim *swim);

/* Takes a peer's word that it had declared the local member dead. Unless this side was the majority,
 * the next tick adds that to own_deaths, if nothing else has since the outage. `peer` may be
 * MEMBER_NONE. */
void majority_on_revival(struct swim *swim, uint32_t peer);

/* Call it once per probe interval. */
void majority_on_tick(struct swim *swim);

/* Returns whether a member is failed, or was so recently that it may still spread the dead messages
 * of its side. `member` may be MEMBER_NONE. */
bool majority_was_apart(const struct swim *swim, uint32_t member);

/* Returns whether this side is known to have been the majority, and larger than `others`. */
bool majority_outnumbers(const struct swim *swim, uint32_t others);

/* Returns whether this instance has seen a member fail, or may be losing contact now. */
bool majority_has_seen_outage(const struct swim *swim);

/* Notes that the minority has declared the local member dead. That is added to own_deaths only if the
 * verdict is withdrawn. */
void majority_overrule_death(struct swim *swim);

/* Returns whether this side has lost at least half of the cluster in the latest outage, and has yet
 * to regain a majority. */
bool majority_is_lost(const struct swim *swim);

/* Like majority_is_lost, but all members that have joined since count toward a majority. That is how
 * a member returns once it has been reaped. */
bool majority_awaits_reaped(const struct swim *swim);

/* Returns how many members have failed and not returned, including those that have been reaped. */
uint32_t majority_absent_count(const struct swim *swim);

#endif
