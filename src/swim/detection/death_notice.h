/* Tells a member that others may have taken over its work. That increments own_deaths, which the
 * HTTP API reports as the reset "dropped".
 *
 * Only a peer that has listed a member as failed knows that it did. When the member returns, the
 * peer therefore adds a notice to its pings, until a probe is answered. The notice says how long
 * ago the member returned, so repeating it causes no further reset.
 *
 * An isolated member declares everyone failed. It keeps those verdicts to itself, and takes the
 * reset in their place. Otherwise its return would clear every cache in the cluster.
 *
 * A HashiCorp Serf agent does neither, and its ack shows that. We
 * apply the rule on its behalf: a Serf agent that was away alone was isolated, whatever it says
 * about us, while two that were away together may have taken over our work.
 *
 * One outage can cause several resets, and the rule has these limits:
 *
 * - A member with a single peer cannot tell that peer's crash from its own isolation, so its
 *   verdict always counts.
 * - The small side of a partition takes itself for isolated while most of its probes fail. If the
 *   partition heals within ISOLATION_GRACE_INTERVALS after that, the large side may get no reset.
 * - If an isolated member learns at once that several peers have restarted at new addresses, one of
 *   those peers may get the reset in its place.
 * - Any peer's list can overrule the verdict of an isolated member. After most of a cluster has
 *   crashed, a survivor can thus list a crashed member as alive until it fails a second time.
 * - With a suspicion time of a second or less, cutting off one member can reset a few others.
 * - Two Serf agents that crash together and restart cause a reset, and so does a member's only peer
 *   if it restarts after being reaped. The reset can be missing if only one Serf agent of the other
 *   side returns, or if the partition heals before two of them have been declared failed. */
#ifndef SWIM_DEATH_NOTICE_H
#define SWIM_DEATH_NOTICE_H

#include "number_map.h"
#include "swim.h"

enum {
    /* Absences that are remembered in addition to one for each member in the table. The oldest
     * is forgotten first. */
    EXTRA_ABSENCES_MAX = 4096,
    /* The verdicts of an isolated member count after all if they still stand when it has been in
     * contact for this many probe intervals. It was then on the small side of a partition. */
    ISOLATION_GRACE_INTERVALS = 20,
};

/* The time for which a member was listed as failed. */
struct absence_period {
    uint64_t failed_at, returned_at;
};

struct death_notices {
    struct number_map absences;       /* owned; by a keyed hash of the name, to outlast reaping */
    struct absence_period serf_agent; /* of the latest Serf agent that has returned */
    uint64_t reset_at;                /* the latest reset, or the start of this instance */
    uint64_t isolated_at;             /* when the local member was last seen to be isolated */
    uint64_t accused_at;              /* when a peer that was away last said that we had failed */
    uint64_t counted_below;           /* deaths below this incarnation have had their reset */
    bool has_private_verdicts;        /* since the grace period last ended */
    bool was_isolated;                /* at a verdict, and the reset for that is still to come */
    bool is_notified;                 /* the next tick resets, once for all notices until then */
};

/* What a peer's push/pull state says about the local member. */
struct death_report {
    uint32_t incarnation; /* at which it lists the member as dead, or 0 */
    uint32_t absent;      /* its live members that we suspect, or that were absent */
    bool only_remembered; /* its Serf layer lists the member, but its SWIM layer does not */
};

void death_notice_start(struct swim *swim);
void death_notice_fini(struct swim *swim);

/* Call it once per probe interval. */
void death_notice_on_tick(struct swim *swim);

/* --- verdicts on others --- */

/* Returns whether a verdict that is reached now must not spread. */
bool death_notice_is_isolated(const struct swim *swim);

/* Call it before a live member is declared dead. */
void death_notice_on_failure(struct swim *swim, uint32_t member);

/* Call it when a member has become alive that was not live before. `was_listed` says that it was
 * still listed as failed, rather than reaped. Returns whether to ping it at once. */
bool death_notice_on_arrival(struct swim *swim, uint32_t member, bool was_listed);

/* Adds what the recipient of a ping has yet to be told about its absence. */
void death_notice_add_to_ping(const struct swim *swim, struct ping_message *ping);

/* Call it when a member has answered a probe itself, rather than through a helper. */
void death_notice_on_ack(struct swim *swim, uint32_t member, const struct ack_message *ack);

/* Returns whether a peer is failed, or was so recently that it may still spread the verdicts of its
 * side. Its dead messages must then be applied as suspicions, or members that never lost contact
 * would declare each other failed. */
bool death_notice_was_absent(const struct swim *swim, struct span name);

/* --- verdicts on the local member --- */

void death_notice_on_ping(struct swim *swim, const struct ping_message *ping);

/* Call it for a dead message about the local member. Each incarnation dies at most once. */
void death_notice_on_dead(struct swim *swim, const struct suspect_message *dead);

/* Call the first for each other live member in a state before any of them is applied, and the
 * second after the merge. */
void death_notice_survey(const struct swim *swim, struct death_report *report,
                         const struct push_node_state *node);
void death_notice_on_state(struct swim *swim, const struct death_report *report);

/* Resets the local member now. */
void death_notice_reset(struct swim *swim);

#endif
