/* The members that the snapshot lists but that have not been seen since the restart.
 *
 * They stay outside the member table, because nothing says that they still exist. reconnect.h
 * contacts them. A peer is removed when it joins, when it is known to have left, or after
 * reconnect_timeout. */
#ifndef SERF_KNOWN_PEERS_H
#define SERF_KNOWN_PEERS_H

#include "snapshot.h"

struct serf;

struct known_peers {
    /* Owned; in the order in which they are contacted. `failed_at` is 0 until the peer's absence
     * has been recorded in the snapshot. */
    struct snapshot_peer *peers;
    uint32_t count;
    uint32_t next;           /* the peers before this index were contacted in the current sweep */
    struct hash_index index; /* by name */
    bool outdated; /* the snapshot is so old that the cluster has reaped the missing members */
    /* This member was never in a cluster with them, as when the snapshot came with a machine image.
     * They are a way to find the cluster, but are not missing from it. */
    bool inherited;
};

/* Copies the snapshot's peers in random order, those that were alive before those that had failed.
 * Skips the local member and expired peers. Call it after event_membership_restore. Returns false
 * when out of memory. */
bool known_peers_load(struct serf *serf, const struct snapshot *snapshot);

/* Returns whether more than reconnect_timeout has passed since a Unix time. Returns false if that
 * time is 0 or the wall clock is unknown. */
bool known_peers_timed_out(const struct serf *serf, uint64_t since);

/* Shuffles all peers for a new sweep. When out of memory, it forgets them. */
void known_peers_restart_sweep(struct serf *serf);

/* Makes a peer that was already contacted in this sweep the next one again. */
void known_peers_requeue(struct serf *serf, struct span name);

/* Removes a peer, and returns whether it was there. */
bool known_peers_remove(struct serf *serf, struct span name);

/* Records peers that are still absent as failed, and removes those that have timed out. Inherited
 * peers are removed once the member has joined. */
void known_peers_expire(struct serf *serf);

void known_peers_fini(struct serf *serf);

#endif
