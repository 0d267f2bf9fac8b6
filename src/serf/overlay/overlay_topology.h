/* Chooses the local member's neighbors on the ring overlay (overlay.h).
 *
 * The overlay members form three rings, each ordered by a different hash of their names. A member
 * forwards to its successor on every ring, so each member receives three copies. Because the orders
 * are independent, a thousand members are reached in about eight hops. When a member joins or
 * leaves, only those next to it change neighbors.
 *
 * In a small cluster the same member would often be the successor on all three rings, and its crash
 * would cut another member off. There, the successors are the next three members on ring 0.
 *
 * A member that is suspect or unreachable over UDP is not relied on to forward. It still gets a
 * copy, and so does the next healthy member after it.
 *
 * Serf agents have a position on ring 0 but forward nothing. Up to three overlay members before
 * each of them deliver to it.
 *
 * The rings ignore distance, so in a cluster that spans regions, the path to the next rack may cross
 * an ocean twice. There, a member also sends its own messages to up to NEIGHBORS_MAX members of its
 * region. If the region has more, its members form three rings of their own, on which they forward
 * every message too. These regional copies are only a shortcut: they are not repaired, and members
 * need not agree on who is near. */
#ifndef SERF_OVERLAY_TOPOLOGY_H
#define SERF_OVERLAY_TOPOLOGY_H

#include <stdint.h>

struct serf;

enum {
    OVERLAY_RINGS = 3,
    SERF_AGENT_COPIES = 3, /* overlay members that may deliver to one Serf agent */
    NEIGHBORS_MAX = 32,    /* in one list */
    SMALL_OVERLAY = 7,     /* with fewer other overlay members, only ring 0 is used */
};

/* A list of slots in the member table. A member may have departed since the list was made. */
struct neighbors {
    uint32_t members[NEIGHBORS_MAX], count;
};

struct overlay_topology {
    struct neighbors successors;   /* including the unreliable members that are skipped */
    struct neighbors predecessors; /* at most OVERLAY_RINGS */
    /* Entry n lists the Serf agents that have n overlay members between this member and them. */
    struct neighbors serf_agents[SERF_AGENT_COPIES];
    /* Members of this region other than the successors; empty unless the cluster spans regions. */
    struct neighbors regional;
    uint32_t regional_successors; /* the first so many of them also get forwarded messages */
    uint32_t member_count;        /* other live overlay members */
    uint32_t serf_agent_count;    /* live Serf agents, or 0 if they are left to gossip */
    uint64_t revision;            /* of the member table when all of this was computed */
    uint64_t next_refresh;        /* it is not recomputed before this time */
};

/* Recomputes the topology if the member table has changed. That is O(n), so it is rate limited to
 * about 1% of the CPU, and the topology may be slightly stale afterward. */
void overlay_refresh(struct serf *serf);

/* Returns whether the slot holds a member other than the local one that is alive or suspect. */
bool overlay_is_live_peer(const struct serf *serf, uint32_t member);

/* Returns whether it also is an overlay member, and neither suspect nor unreachable over UDP. */
bool overlay_is_reliable_peer(const struct serf *serf, uint32_t member);

bool neighbors_include(const struct neighbors *neighbors, uint32_t member);

/* Copies the neighbors that are still live to `members`, and returns their number. */
uint32_t neighbors_collect_live(const struct serf *serf, const struct neighbors *neighbors,
                                uint32_t members[NEIGHBORS_MAX]);

#endif
