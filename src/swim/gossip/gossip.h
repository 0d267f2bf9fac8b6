/* Dissemination: queues membership updates, and sends them in gossip rounds and piggybacked on
 * pings and acks (memberlist specification, 1.4, 7.9 and 7.10).
 *
 * A member has at most one queued broadcast, and a queued broadcast holds no bytes. The message is
 * encoded from the member's record when it is sent. Every change to a record replaces or cancels
 * its broadcast, so the two never disagree. */
#ifndef SWIM_GOSSIP_H
#define SWIM_GOSSIP_H

#include "broadcast_queue.h"
#include "swim.h"

enum {
    GOSSIP_NODES_MAX = 16, /* config.gossip_nodes is capped at this */
    /* Queued arrivals. Beyond this limit the most transmitted ones are dropped, and push/pull
     * spreads them instead. */
    ARRIVALS_MAX = 1024,
    ARRIVALS_SLACK = 512, /* the queue may overshoot by this much, which amortizes pruning */
};

/* The values of broadcast.kind. */
enum broadcast_kind {
    BROADCAST_ALIVE = 1, /* a refutation or new metadata */
    BROADCAST_SUSPECT,
    BROADCAST_DEAD,
    BROADCAST_ARRIVAL, /* a member has joined, returned or moved, or has new large metadata */
};

/* Broadcasts about the local member that the Serf layer waits for. */
enum gossip_wait {
    GOSSIP_WAIT_LEAVE,  /* ends with EFFECT_SWIM_LEFT */
    GOSSIP_WAIT_UPDATE, /* ends with EFFECT_SWIM_UPDATED */
    GOSSIP_WAITS,
};

struct gossip {
    /* Changes to known members are sent before arrivals, so that thousands of joins cannot delay
     * the report of a failure. */
    struct broadcast_queue changes, arrivals;
    struct timer timer;  /* armed only while there may be something to send */
    uint64_t last_round; /* the next round is at least one interval after this time */
    uint64_t pause;      /* and this much later, while a starved member paces a backlog of joins */
    uint64_t unpaced_until; /* see swim_suspend_pacing */
    struct timer waits[GOSSIP_WAITS];
    uint64_t wait_deadlines[GOSSIP_WAITS];
};

/* gossip_init sets up the queues. gossip_start follows once the local member exists. */
void gossip_init(struct swim *swim);
void gossip_start(struct swim *swim);
void gossip_fini(struct swim *swim);

/* Queues a broadcast about `member`, replacing any earlier one. `reporter` is the name in the From
 * field of a suspect or dead message, and is otherwise ignored. With `notify`, the end of the
 * broadcast ends the matching wait. Returns false if memory runs out or the message does not fit in
 * a datagram. */
bool gossip_queue(struct swim *swim, uint32_t member, enum broadcast_kind kind,
                  struct span reporter, bool notify);

/* Drops the queued broadcast about `member`, if there is one. */
void gossip_cancel(struct swim *swim, uint32_t member);

/* Preallocates space for `count` more arrivals. Failure is harmless. */
void gossip_reserve_arrivals(struct swim *swim, uint32_t count);

/* Fills the rest of the datagram under construction with queued broadcasts. */
void gossip_piggyback(struct swim *swim);

/* Keeps a new gossip round from being scheduled for one interval. A round that is already scheduled
 * still runs. */
void gossip_postpone(struct swim *swim);

/* Makes the next round due now, for a broadcast that has just missed the previous one. */
void gossip_hasten(struct swim *swim);

uint32_t gossip_queue_depth(const struct swim *swim);

/* Starts waiting for a broadcast that is queued with `notify`. */
void gossip_wait_begin(struct swim *swim, enum gossip_wait wait, uint64_t timeout);
bool gossip_wait_is_pending(const struct swim *swim, enum gossip_wait wait);

/* Handles the timer of a wait, whose broadcast is overdue (see swim_broadcast_time). The wait
 * succeeds if the message was `sent_directly`, and otherwise continues until its timeout. The
 * broadcast stays queued in either case. */
void gossip_wait_on_timer(struct swim *swim, enum gossip_wait wait, bool sent_directly);

/* gossip_wait_end reports the end of the wait to the Serf layer. gossip_wait_cancel does not. */
void gossip_wait_end(struct swim *swim, enum gossip_wait wait, bool timed_out);
void gossip_wait_cancel(struct swim *swim, enum gossip_wait wait);

void gossip_check_invariants(const struct swim *swim);

#endif
