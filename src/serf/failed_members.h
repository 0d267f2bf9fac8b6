/* Tells a new member about the members that failed before it started.
 *
 * The SWIM layer forgets a dead member after a while, so neither gossip nor its member list would
 * mention it. cserf members therefore add their failed members to the state that they send during a
 * join, under a key that HashiCorp Serf ignores. A member uses that list only from the first state
 * it receives. Later on, it would bring back members that others have removed. */
#ifndef SERF_FAILED_MEMBERS_H
#define SERF_FAILED_MEMBERS_H

#include "buffer.h"

struct serf;

struct failed_members {
    bool seen_state; /* a push/pull state has been received since the start */
};

/* Appends the "Failed" field of a state: a msgpack array of at most 1,000 failed members. With
 * `is_short`, each has the short form of its metadata, if there is one. */
void failed_members_write(const struct serf *serf, bool is_short, struct buffer *out);

/* Call this for every state, with that field or an empty span. If it is the first state, the
 * members are added as failed, without a member event. Invalid entries are skipped. */
void failed_members_merge(struct serf *serf, struct span encoded);

#endif
