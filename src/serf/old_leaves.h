/* Old leaves: which of the members that have left a push/pull state omits.
 *
 * Every replaced pod stays listed for tombstone_timeout, so these names can far outnumber the live
 * members. Once gossip and a few push/pulls have spread a leave, only two kinds of peer need it:
 *
 * - One that missed it, and still lists the member as alive or failed. Its state shows that.
 * - One that joined later. It never lists the member, but buffers the leave (intent_buffer.h) to
 *   check outdated lists against it. That is also why a hash over the leaves would seldom agree.
 *
 * A routine request (swim.h) therefore has no old leaves. It has the sender's *horizon* instead,
 * which says how far back it knows the leaves, and the reply has only those from before that. The
 * reply also says how far back the responder's list goes, which extends the horizon. A newcomer thus
 * gets each leave about once, even if it meets only other newcomers at first.
 *
 * A request without a horizon, as from HashiCorp Serf, gets all leaves. So does one whose sender has
 * missed a leave. If the responder has missed one, a push/pull with all leaves follows. */
#ifndef SERF_OLD_LEAVES_H
#define SERF_OLD_LEAVES_H

#include "serf_message.h"
#include "swim.h"

struct serf;

struct old_leaves {
    uint64_t met_at;    /* when the first state from another member was merged */
    uint64_t inherited; /* for how long before that peers have supplied the leaves */
};

/* What one state says about leaves. All zeros omits nothing. */
struct leave_selection {
    uint64_t omitted_below; /* old leaves that are younger than this are omitted */
    uint32_t horizon_s;     /* the state's "Horizon", or 0 if it has none */
};

/* Selects the leaves for a state. Takes time linear in the size of the peer's request. */
struct leave_selection old_leaves_select(const struct serf *serf,
                                         const struct swim_state_request *request);

/* Returns whether a state with this selection omits the member in a slot, which may be free. */
bool old_leaves_omits(const struct serf *serf, const struct leave_selection *selection,
                      uint32_t member);

/* Call it when the members of a state have been merged, and before its events are. */
void old_leaves_note_state(struct serf *serf, const struct serf_push_pull *state, bool reply);

/* The `needs_omitted` hook of the SWIM layer. A malformed state needs nothing. */
bool old_leaves_are_needed(void *context, struct span remote_state);

#endif
