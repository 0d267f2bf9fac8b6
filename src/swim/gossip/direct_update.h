/* Sends a change of the local member's metadata directly to the live members, so that it arrives
 * after one network hop. The change is gossiped as well, which covers lost datagrams, members that
 * the sender does not know yet, and everything that the limits below hold back.
 *
 * A token bucket limits the datagrams that a member sends for this. Every member has the same
 * budget and spreads it evenly, so it is also what a member receives on average if the whole
 * cluster changes its metadata in a loop, whatever the size of the cluster.
 *
 * When many members change together, the last retransmission of each change waits for the whole
 * backlog of gossip. A change or a leave that has been sent directly therefore waits only as long
 * as its gossip would take without a backlog, and then succeeds. If the bucket has held it back
 * until then, it is sent anyway, and counts against later changes. */
#ifndef SWIM_DIRECT_UPDATE_H
#define SWIM_DIRECT_UPDATE_H

#include "swim.h"

/* The refill rate of the bucket, which holds DIRECT_RECIPIENTS_MAX datagrams. A change also costs
 * at least this many, so that a small cluster gets ten changes at once and then one per second. */
enum { DIRECT_UPDATE_DATAGRAMS_PER_S = 100 };

/* The datagrams that changes can borrow from the bucket while their gossip is overdue. In the
 * largest cluster, the bucket pays for one change, and this for eight more. That covers the drain,
 * the restart and the new version of a deploy. Any further change waits for broadcast_timeout. */
enum { DIRECT_UPDATE_OVERDRAFT = 8192 };

struct direct_update {
    uint64_t full_at;  /* when the bucket will be full again */
    bool is_held_back; /* the current metadata has only been gossiped */
};

/* Sends the local member's alive message to up to DIRECT_RECIPIENTS_MAX live members, or to none if
 * the bucket cannot pay for all of them. Returns whether it was sent. */
bool direct_update_send(struct swim *swim);

/* Call when the gossip about the current metadata is overdue. Sends a change that the bucket has
 * held back, if the overdraft allows it. Returns false if the change still depends on gossip. */
bool direct_update_send_overdue(struct swim *swim);

/* Sends a change that the bucket has held back. Call it before a leave, which can overtake gossip:
 * nothing corrects the metadata of a member that has left. */
void direct_update_flush(struct swim *swim);

#endif
