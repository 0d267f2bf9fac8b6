/* Upper bounds on the time that the protocol may take.
 *
 * Each bound is the sum of the steps involved, for the settings of a configuration and N members.
 * Section numbers refer to the memberlist and Serf specifications and to the SWIM paper.
 *
 *   spread     A broadcast reaches all members within log2(N) + T gossip intervals, where T is the
 *              retransmit limit (memberlist, 7.10). Before that, a queue with one message per
 *              member drains at gossip_nodes datagrams per interval.
 *   repair     A member that missed a broadcast learns of it at its next push/pull. That takes
 *              push_pull_interval, scaled by ceil(log2(N)) - 4 above 32 members (memberlist, 7.2),
 *              plus tcp_timeout.
 *   suspicion  A probe at the worst health score, the longest suspicion, and a spread. After this
 *              long on a healthy network, nothing remains of an earlier reason to fail a member.
 *   crash      Where clocks or lists differ, a dead member goes unprobed for k intervals with
 *              probability e^-k (SWIM, 3.1), and never for more than 2N - 1 (SWIM, 4.3). The bound
 *              allows PROBE_ROUNDS intervals and a suspicion.
 *   suspected  Where they agree, it is probed within two intervals and their slack
 *              (probe_schedule.h). That probe fails after an interval and the wait for late nacks.
 *   detected   From then on, each interval adds a confirmation. The suspicion lasts for
 *              suspicion_time, or until the final ping after the last confirmation. Then a spread.
 *   reconnect  When two sides list each other as failed, they usually find each other within
 *              USUAL_HEALING_S, as docs/joining.md promises. Each dead member draws some of the
 *              probes, so the checker allows this time once more for each of them.
 *   healing    Once the sides are in contact, the refutations spread in both directions, and a
 *              repair reaches the members that missed one.
 *   move       For a member that returns at another address: the crash bound of its previous
 *              instance, gossip_to_the_dead_time, and the rest of the probe round at whose end the
 *              dead name is reaped (memberlist, 7.4).
 *   missed leave  A leave whose gossip has ended spreads only by the periodic push/pull. Restarted
 *              members no longer list it, so it may start from a single member, and takes log2(N)
 *              repairs to reach the rest. */
#ifndef SIM_BOUNDS_H
#define SIM_BOUNDS_H

#include "serf.h"

enum {
    PROBE_ROUNDS = 20, /* e^-20: one crash in 500 million takes longer */
    USUAL_HEALING_S = 15,
    BOUND_MESSAGE_BYTES = 128, /* of an alive message with its framing */
};

struct bounds { /* nanoseconds */
    uint64_t spread, repair, suspicion;
    uint64_t crash, healing, reconnect, move, missed_leave;
    uint64_t suspected, detected; /* 0 if the scenario cannot promise them */
};

/* Computes the bounds. `longest_delay` is the one-way latency of the slowest link. */
struct bounds bounds_for(const struct serf_config *config, uint32_t members,
                         uint64_t longest_delay);

#endif
