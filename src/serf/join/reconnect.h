/* Contacts members at their last known addresses, to heal partitions and restarts.
 *
 * At every reconnect_interval, a member may contact one failed member (Serf specification, 3.6).
 * The probability is such that the whole cluster tries each failed member about once per interval,
 * whatever its size. Peers from the snapshot that have not been seen since the restart
 * (known_peers.h) count as failed.
 *
 * That alone can leave a partition in place for a minute after the network is back, and much longer
 * if most failed members are really dead. But the smaller side of a partition always lists at least
 * as many failed members as live ones. A member in that position also sends a single ping eight
 * times per interval, and prefers the members that failed last. A cluster with a few failed members
 * sends none of these. The same timer paces the probes of seed_members.h.
 *
 * After a restart, reconnects would be too slow, so the member first rejoins (8.3): it sweeps through the
 * known peers in quick succession until one answers. It sends no join intent, because its status
 * has not changed, and it accepts the events that it missed. HashiCorp Serf sweeps once and skips
 * failed peers. But when a whole cluster loses power, the last members to stop have seen the others
 * fail. So here the sweep includes them, and the periodic reconnect repeats it while the member is
 * alone.
 *
 * A remembered address may belong to another cluster by now, and a push/pull with it would merge
 * the two. So each contact starts with an identity probe: a member, including a HashiCorp Serf
 * agent, answers only pings that carry its own name. Addresses that the operator supplies (join.h)
 * are trusted without a probe. */
#ifndef SERF_RECONNECT_H
#define SERF_RECONNECT_H

#include "number_map.h"
#include "snapshot.h"
#include "time_units.h"
#include "timer_heap.h"

struct serf;

enum { RECONNECT_PROBES_MAX = 32 };

/* A probe is cheap, so the sweep moves on after this time without waiting for the answer. */
#define REJOIN_SPACING_NS (100 * NANOSECONDS_PER_MS)

struct reconnect {
    struct timer timer;           /* fires every reconnect_interval */
    struct timer partition_timer; /* fires eight times as often */
    struct number_map probes;     /* probe id -> struct reconnect_probe, owned */

    /* The sweep after a restart. */
    struct timer rejoin_timer; /* probes the next known peer */
    uint32_t rejoin_probes;    /* how many of `probes` belong to the sweep */
    struct atom *candidate;    /* the name of the peer being joined (reference held), or NULL */
    bool rejoining;            /* no peer has been found since the restart */
};

/* Loads the known peers from a snapshot, and schedules the sweep. Returns false when out of
 * memory. */
bool reconnect_restore(struct serf *serf, const struct snapshot *snapshot);

/* Starts the periodic timers, unless reconnect_interval is 0. */
void reconnect_start(struct serf *serf);

/* The handlers of the timers. */
void reconnect_partition_timer(struct serf *serf);
void reconnect_timer(struct serf *serf);
void reconnect_rejoin_timer(struct serf *serf);

/* Takes the result of an identity probe. Ignores a probe that this module did not start. */
void reconnect_probe_done(struct serf *serf, uint32_t probe, bool answered);

/* Stops looking for a member that has joined. */
void reconnect_member_joined(struct serf *serf, uint32_t member);

/* Cancels all probes and ends the sweep, for leaving and shutdown. The known peers remain, because
 * the snapshot still lists them. */
void reconnect_stop(struct serf *serf);

#endif
