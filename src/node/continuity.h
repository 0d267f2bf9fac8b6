/* Detects the moments after which an application's state may be stale. The HTTP API reports them as
 * resets, and the library through its dropped callback. */
#ifndef NODE_CONTINUITY_H
#define NODE_CONTINUITY_H

#include "node.h"

/* What an observer has seen so far. A zeroed struct observes from the start of the node. */
struct continuity {
    bool has_met_cluster;   /* there has been another live member */
    uint64_t history_skips; /* see serf_metrics.h */
    uint64_t drops;         /* how often other members have dropped this one */
};

struct discontinuity {
    bool joined;  /* it has joined a cluster, whose earlier events it does not get */
    bool dropped; /* other members may have taken over its keys (death_notice.h) */
};

/* Returns what has happened since the previous call, in constant time. */
struct discontinuity continuity_update(struct continuity *continuity, const struct node *node);

#endif
