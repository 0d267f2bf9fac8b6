/* Finds the machines that this member cannot reach, within config.failover_time.
 *
 * A failure is gossiped, runs handlers and moves jobs, so it has to be certain, and that takes
 * seconds. "Unreachable" is a second verdict, which is local and only steers traffic. Its sole output
 * is member_record.unreachable, which nothing else in the core acts on.
 *
 * 1. A member sends heartbeats to its successors on a ring, up to the first that does the same at
 *    least as often. That is normally one member, so the cost does not grow with the cluster.
 * 2. An unanswered ping is retried, along with a TCP handshake. The peer's kernel accepts or refuses
 *    that even if the agent is starved or restarting, and either counts as an answer.
 * 3. If the silence lasts, the member alerts all others. None takes its word: each one probes the
 *    machine in the same way, and reaches its own verdict.
 * 4. The verdict ends with the next answer. If it recurs, a hold-down keeps it from flapping.
 *
 * Silence is measured in attempts rather than in time, so a stall of the local process costs a peer
 * at most one attempt.
 *
 * A silent machine stays reachable until it has failed if the member that sends it heartbeats can
 * still reach it. A member that has several peers and loses all of them at once blames its own
 * link. */
#ifndef SWIM_REACHABILITY_H
#define SWIM_REACHABILITY_H

#include "swim.h"

/* Members beyond these limits are left to the failure detector. */
enum {
    REACHABILITY_SUCCESSORS_MAX = 16,
    REACHABILITY_WATCHES_MAX = 256,
    REACHABILITY_ALERTS_PER_S = 100, /* datagrams; further alerts are not sent */
    REACHABILITY_ALERT_BURST = 4096,
};

/* To all members together that stay silent. Their handshakes are not limited by this, so a machine
 * that returns is noticed just as soon. */
enum { REACHABILITY_RECHECK_PINGS_PER_S = 25 };

/* A member that becomes unreachable again within HOLD_DOWN_MEMORY_NS must answer reliably for the
 * hold-down time before it is reachable. That time doubles with each recurrence. */
#define HOLD_DOWN_MIN_NS    (10 * NANOSECONDS_PER_S)
#define HOLD_DOWN_MAX_NS    (80 * NANOSECONDS_PER_S)
#define HOLD_DOWN_MEMORY_NS (5 * NANOSECONDS_PER_MINUTE)

struct ring_successor {
    uint64_t distance;
    uint32_t member;
};

struct reachability {
    struct timer timer; /* never armed without failover_time */
    uint64_t next_heartbeat;
    struct member_watch *watches; /* owned */
    size_t watch_count;
    struct ring_successor ring[REACHABILITY_SUCCESSORS_MAX]; /* nearest first */
    uint32_t ring_count;
    uint64_t ring_revision;   /* of the member table when `ring` was computed */
    uint64_t heard_at;        /* the latest answer or alert, which shows that our own link works */
    uint64_t peak_round_trip; /* a decaying maximum over the probes; 0 before the first */
    uint32_t peak_samples;    /* how many probes it covers; saturates */
    uint64_t alerts_full_at;  /* when the token bucket of alerts is full again */
    uint64_t next_turn;       /* the earliest time that is free for a paced ping */
};

void reachability_start(struct swim *swim);
void reachability_fini(struct swim *swim);
void reachability_on_timer(struct swim *swim);

/* Returns false if the ack does not answer a ping of this module. */
bool reachability_on_ack(struct swim *swim, const struct ack_message *ack);

/* Starts to verify a peer's claim that a machine is silent. */
void reachability_on_alert(struct swim *swim, const struct nack_message *alert);

/* Records the round-trip time of one of the failure detector's direct probes. */
void reachability_note_round_trip(struct swim *swim, uint64_t round_trip);

/* Forgets a member that has died, left or changed its address, along with its verdicts. When its link
 * returns, some paths work a moment later than others, and that must not cause a hold-down. */
void reachability_abandon(struct swim *swim, uint32_t member);

void reachability_check_invariants(const struct swim *swim);

#endif
