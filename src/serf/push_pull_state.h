/* The Serf layer's part of a push/pull (Serf specification, section 9): the Lamport clocks, the
 * time of each member's last intent, the members that have left, and the recent user events.
 *
 * What is learned from a state is not rebroadcast, because the peer has already gossiped it. cserf
 * adds two fields that HashiCorp Serf ignores: "Failed" (failed_members.h) and "Time", the sender's
 * wall clock. */
#ifndef SERF_PUSH_PULL_STATE_H
#define SERF_PUSH_PULL_STATE_H

#include "buffer.h"
#include "endpoint.h"

struct serf;

/* Appends the local state. This is the `local_state` hook of the SWIM layer, like LocalState in
 * memberlist. `join` is set if the push/pull is part of a join. */
void push_pull_state_write(void *context, bool join, struct buffer *out);

/* Merges a state that `from` sent on `stream`. A malformed state is logged and changes nothing. */
void push_pull_state_merge(struct serf *serf, struct span bytes, uint32_t stream,
                           const struct endpoint *from);

#endif
