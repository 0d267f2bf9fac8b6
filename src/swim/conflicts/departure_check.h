/* Departure checks: one source says that a member has left, and another that it is alive.
 *
 * Incarnations cannot settle that. A restarted member counts from 1 again, so a departed member's
 * incarnation expires after gossip_to_the_dead_time. From then on, the outdated list of a peer
 * that was cut off looks just like the news of a restart, and an old leave like a new one. An
 * identity probe decides instead:
 *
 * - An alive message about a member that has left is held back until that member answers, unless
 *   the message came from the member's own address.
 * - A live member that a peer lists as left is dropped only if it does not answer. The failure
 *   detector would need a round of probes and the longest suspicion, because no other member
 *   confirms it.
 *
 * A member that has returned is sent its old leave, and refutes it. That corrects the peers that
 * still hold the leave: one that learned of it late, or HashiCorp Serf 0.9.4, where it never expires.
 *
 * Every implementation of memberlist answers the probe, so a member can return whatever it runs. If
 * a probe is lost or not started, the next push/pull shows the same difference again.
 *
 * Only the intent gives a leave its Lamport time. If the members that saw a leave have missed both
 * that intent and the leaver's latest join, they cannot tell which came last. They list the member
 * as left and the others as failed, until it is reaped or forced to leave. The same goes for a
 * second leave, if the members that still list the first have missed the return in between. */
#ifndef SWIM_DEPARTURE_CHECK_H
#define SWIM_DEPARTURE_CHECK_H

#include "swim.h"

/* Each check may hold a stream, and half of the streams must remain for other uses. Further
 * checks wait for the next push/pull. */
enum { DEPARTURE_CHECKS_MAX = 128 };

struct departure_checks {
    struct departure_check *first; /* an owned list */
    uint32_t count;
};

/* Examines a validated alive message about a member at `address` that is not live, received from
 * `source`. Returns true if the caller must ignore it for now. It is passed to state_apply_alive
 * again, with `rebroadcast`, if the member answers. */
bool departure_check_holds_back(struct swim *swim, const struct alive_message *alive,
                                const struct endpoint *address, const struct endpoint *source,
                                bool rebroadcast);

/* Examines a validated leave from a peer's state, which may be that of a previous instance. Returns
 * true if the caller must ignore it. It is applied later if the member does not answer. */
bool departure_check_defers_leave(struct swim *swim, const struct suspect_message *leave);

/* Asks a live peer to refute its leave at the incarnation `left_at`. Does nothing if that is 0, or
 * below the peer's incarnation. */
void departure_check_send_leave(struct swim *swim, uint32_t member, uint32_t left_at);

/* Discards the held-back messages that a member's leave overrides. A member still answers pings
 * for a moment after it has announced its leave. */
void departure_check_on_leave(struct swim *swim, const struct suspect_message *leave);

void departure_check_fini(struct swim *swim);
void departure_check_check_invariants(const struct swim *swim);

#endif
