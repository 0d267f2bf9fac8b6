/* Join and leave intents (Serf specification, 3.2 and 3.3).
 *
 * An intent says what a member means to do, which is how a graceful leave is told apart from a
 * failure. Gossip duplicates and reorders intents, so each carries a Lamport time and the newest
 * one wins. A member that receives a leave intent about itself while it is alive refutes it with a
 * newer join intent. */
#ifndef SERF_INTENTS_H
#define SERF_INTENTS_H

#include "serf_message.h"

struct serf;

struct intents {
    uint64_t last_refutation; /* when this member last refuted a leave intent; 0 if never */
};

/* Apply an intent, which may be any input from a peer. They return true if it is new and should be
 * rebroadcast. `in_state` means that it was derived from a push/pull state. */
bool intents_handle_join(struct serf *serf, const struct join_intent *intent, bool in_state);
bool intents_handle_leave(struct serf *serf, const struct leave_intent *intent);

/* Gossips a new join intent for the local member. The encoded message stays in serf->scratch. */
void intents_broadcast_join(struct serf *serf);

/* Returns the Lamport time of the last intent about a member, or 0 if there was none.
 *
 * For the local member it is at least 1. A seed node that others joined may never have sent an
 * intent, and its peers need a nonzero time to see that they have met it (event_cutoff.h). */
uint64_t intents_status_ltime(const struct serf *serf, uint32_t member);

/* Sends a leave intent directly to the member that it is about. Only that member can refute it, and
 * gossip may not reach it. */
void intents_send_leave_to_subject(struct serf *serf, const struct leave_intent *intent);

/* Sends a fresh leave intent to members that are listed as leaving but are still up. One that is
 * staying refutes it, and one that really is leaving ignores it. Called at every reap interval. */
void intents_challenge_leaving(struct serf *serf);

#endif
