/* Decides whether this member's Kubernetes node is cut off, so that its jobs stop before their
 * successors start.
 *
 * Gossip alone cannot tell being cut off from being the last survivor. So while a member on another
 * node is in doubt, the agent *calls* a few such members, by opening a TCP connection. If none accepts,
 * it also calls the API server, as a *witness*. The node is cut off once nothing has accepted for three
 * rounds. An outage of the API server alone therefore stops nothing, and neither does the loss of all
 * peers. That takes about five seconds from the cut, and the others wait for more than eleven.
 *
 * A witness counts only if it accepts in calm times, because a network policy may forbid it.
 *
 * This module does no I/O. Times are nanoseconds. */
#ifndef ELECTION_CUT_OFF_H
#define ELECTION_CUT_OFF_H

#include "time_units.h"

#include <stddef.h>

#define CUT_OFF_ROUND_NS  (750 * NANOSECONDS_PER_MS) /* also the timeout of a call */
#define CUT_OFF_RECENT_NS (2 * CUT_OFF_ROUND_NS)

/* A node that reaches only the witness again waits this long for its peers, which may have taken its
 * jobs over. They try to reconnect every 30 seconds. */
#define CUT_OFF_REJOIN_NS (35 * NANOSECONDS_PER_S)

/* The members on other nodes. */
struct remote_members {
    size_t healthy;
    size_t in_doubt;    /* suspect or unreachable */
    size_t just_failed; /* within CUT_OFF_RECENT_NS */
};

struct cut_off_calls {
    bool members, witness;
};

/* A zeroed struct is a node that is connected, and has no witness yet. */
struct cut_off {
    bool is_cut_off;
    struct cut_off_calls calls;    /* of the current round */
    struct cut_off_calls accepted; /* the caller sets each when such a call succeeds */

    unsigned witness_credit; /* the tests that it may still fail; at 0, there is no witness */
    uint64_t test_at;
    uint64_t doubted_at;                    /* the last round in which a member was in doubt */
    unsigned silent_rounds, witness_rounds; /* in a row */
};

/* Ends a round and begins the next, for which the caller must then make `calls`. Call it at least
 * CUT_OFF_ROUND_NS after the last time. */
void cut_off_next_round(struct cut_off *state, struct remote_members remote, uint64_t now);

#endif
