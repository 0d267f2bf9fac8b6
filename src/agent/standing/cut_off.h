/* Decides whether this member's Kubernetes node is cut off, so that its jobs stop before their
 * successors start.
 *
 * Gossip alone cannot tell being cut off from being the last survivor. So while a member on another
 * node is in doubt, the agent *probes* a few such members, by opening a TCP connection. If none
 * accepts, it also probes the API server, as a *witness*. In calm times it *tests* the witness, because
 * a network policy may forbid it. The node is cut off in three situations:
 *
 * 1. Neither those members nor a witness that has passed its tests accept for three rounds. That takes
 *    about five seconds from the cut, and the others wait for more than ten. An outage of the API server
 *    alone therefore stops nothing, and neither does the loss of all peers.
 * 2. A job's candidate has no member on another node, and the witness, which has accepted since then,
 *    fails every test for CUT_OFF_LONE_NS. Kubernetes replaces the pod after about six minutes. The
 *    witness must once have accepted for CUT_OFF_PROOF_NS, because on k3s and EKS, a network policy
 *    takes effect only some seconds after the pod has started. A policy that is added later than that
 *    looks exactly like a cut.
 * 3. As in 1, but there is no witness, and the members were on two or more nodes. It is less likely that
 *    those fail at once than that this one is cut off. Nothing can show that they have, so this ends
 *    when they are reaped or removed.
 *
 * This module does no I/O. Times are nanoseconds. */
#ifndef STANDING_CUT_OFF_H
#define STANDING_CUT_OFF_H

#include "time_units.h"

#include <stddef.h>

#define CUT_OFF_ROUND_NS  (750 * NANOSECONDS_PER_MS) /* also the timeout of a probe */
#define CUT_OFF_RECENT_NS (2 * CUT_OFF_ROUND_NS)
#define CUT_OFF_PROOF_NS  (30 * NANOSECONDS_PER_S)
#define CUT_OFF_LONE_NS   (3 * NANOSECONDS_PER_MINUTE)
/* Between two probes of an unproven witness, and those of a lone candidate or a node that is cut off. */
#define CUT_OFF_WATCH_NS (10 * NANOSECONDS_PER_S)

/* A node that reaches only the witness again waits this long for its peers, which may have taken its
 * jobs over. They try to reconnect every 30 seconds. */
#define CUT_OFF_REJOIN_NS (35 * NANOSECONDS_PER_S)

/* The members on other nodes. */
struct remote_members {
    size_t healthy;
    size_t in_doubt;        /* suspect or unreachable */
    size_t just_failed;     /* within CUT_OFF_RECENT_NS */
    bool has_several_nodes; /* those three kinds together */
    size_t failed;          /* at any time */
};

struct cut_off_probes {
    bool members, witness;
};

/* A zeroed struct is a node that is connected, and has no witness yet. */
struct cut_off {
    bool is_cut_off;
    struct cut_off_probes probes;   /* of the current round */
    struct cut_off_probes accepted; /* the caller sets each when such a probe succeeds */

    /* The witness has failed this many tests in a row. */
    unsigned failed_tests;
    /* The witness has accepted a probe since the agent started. */
    bool has_ever_accepted;
    /* The witness has at some time accepted every probe for CUT_OFF_PROOF_NS. */
    bool is_proven;
    /* The witness is proven, and has accepted a probe since this member last had a healthy peer on
     * another node. */
    bool has_accepted_alone;
    /* The witness was last probed at this time. It is 0 before the first probe. */
    uint64_t probed_at;
    /* The witness has accepted every probe since the first time, or none since the second. The time
     * that does not apply is 0. */
    uint64_t accepting_since, silent_since;

    uint64_t doubted_at;    /* the last round in which a member was in doubt */
    unsigned silent_rounds; /* in a row, in which nothing has accepted */
    bool had_several_nodes; /* when they began */
};

/* Ends a round and begins the next, for which the caller must then make `probes`. Call it at least
 * CUT_OFF_ROUND_NS after the last time. */
void cut_off_next_round(struct cut_off *state, struct remote_members remote, bool is_candidate,
                        uint64_t now);

/* Returns whether the witness has failed so many tests that it no longer counts. */
bool cut_off_lacks_witness(const struct cut_off *state);

/* For a node that is cut off, returns whether that is only presumed, as in the third situation. */
bool cut_off_is_presumed(const struct cut_off *state);

#endif
