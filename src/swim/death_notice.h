/* Tells members that they had been declared dead, once a partition has healed.
 *
 * Their applications need to know, because the others have taken over their work. But a dead message
 * is gossiped only briefly, so a member that revives a failed peer says so in a ping.
 *
 * HashiCorp Serf agents send no such ping, and nor does a member that has reaped the peer. The only
 * evidence is then the first state from the other side, which lacks the members of this one. Only one
 * of them sees it, so that one sends each of the others the dead message that it has missed.
 *
 * The majority is spared (majority.h), or each member that returns would clear all of its caches. */
#ifndef SWIM_DEATH_NOTICE_H
#define SWIM_DEATH_NOTICE_H

#include "swim.h"

/* The dead messages that are being sent. */
struct death_notices {
    uint32_t *deaths; /* owned; an incarnation or 0 for each of `count` slots */
    uint32_t count;
    uint32_t transmits_left;
};

/* What a merge would otherwise erase. */
struct death_evidence {
    bool had_lost_majority, awaited_reaped; /* see majority.h */
    bool may_list_reaped; /* some were absent, and the state has live members that are new */
    uint32_t absent;      /* see majority_absent_count */
    /* At which the state lists the local member as dead, or 0. Incarnation 0 on the wire is no death
     * either: it stands for a member that the peer has not confirmed since a pause. */
    uint32_t incarnation;
};

/* Returns the evidence from before a merge. The merge fills in what the state shows. */
struct death_evidence death_notice_begin(const struct swim *swim);

/* Call it after merging a push/pull `message` that omits the local member or lists it as dead, and
 * that has brought `arrivals` live members. Counts the local member's death, if it was one. */
void death_notice_on_state(struct swim *swim, struct span message,
                           const struct death_evidence *evidence, uint32_t arrivals);

/* Returns whether a dead message comes from a minority that was apart from us. It must then be
 * applied as a suspicion, or members that never lost contact would declare each other failed. */
bool death_notice_overrule(struct swim *swim, const struct suspect_message *dead);

/* Tells a failed member that has just become alive again. */
void death_notice_on_return(struct swim *swim, uint32_t member);

/* Repeats the dead messages, which may have been lost. Call it once per probe interval. */
void death_notice_on_tick(struct swim *swim);

void death_notice_fini(struct swim *swim);

#endif
