/* A member's *standing* answers one question: is the rest of its cluster carrying on without it?
 *
 * Everything that depends on the answer takes it from standing_of, and acts as this table says.
 *
 *                   joining           connected   alone                    apart
 *  watchers         not-joined        usable      isolated if it has lost  isolated
 *                                                 its peers, else usable
 *  caches           bypassed          used        used while usable        bypassed
 *  jobs             wait              run         run                      stop, and abstain
 *  owners of keys   none              chosen      chosen, and act as       chosen, but do not act
 *                                                 owners while usable
 *  DNS, no match    SERVFAIL          NXDOMAIN    NXDOMAIN while usable    SERVFAIL
 *  serf render      keeps the file    writes      writes, but never        writes, but never
 *                                                 empties it if isolated   empties it
 *  releases         unknown, until    judged      judged                   judged
 *                   no peer answers
 *  serf event       waits, until its  sends       sends, and warns if it   sends, and warns
 *                   former peers are              has lost its peers
 *                   found to be down
 *  liveness probe   passes            passes      passes                   fails after a missed
 *                                                                          rotation
 *  status           not known yet     judged      says that it is alone    names the reason
 *
 * The readiness probe passes from the end of discovery on, whatever the standing becomes. A partition
 * must not remove every pod from its Service. */
#ifndef WIRE_STANDING_H
#define WIRE_STANDING_H

#include "member_list_state.h"
#include "span.h"

enum standing_kind { STANDING_JOINING, STANDING_CONNECTED, STANDING_ALONE, STANDING_APART };

enum standing_reason {
    STANDING_SEEKING,         /* joining: it is looking for its seed nodes or its former peers */
    STANDING_NO_ANSWER,       /* joining: it has tried all of them, and keeps trying */
    STANDING_REFUSED,         /* joining: they have another key */
    STANDING_LEARNING,        /* joining: it has had gossip, but no member list yet */
    STANDING_HAS_PEERS,       /* connected */
    STANDING_FIRST,           /* alone: it has met no member, and expects none */
    STANDING_LAST,            /* alone: all others have left */
    STANDING_LOST_PEERS,      /* alone: they have failed, or it has stopped waiting for them */
    STANDING_CUT_OFF,         /* apart: its Kubernetes node has lost its network (cut_off.h) */
    STANDING_OTHER_KEY,       /* apart: it has started beside a cluster that has another key */
    STANDING_MISSED_ROTATION, /* apart: its cluster has changed the key without it */
};

/* A zeroed struct is that of a member that has just started. */
struct standing {
    enum standing_kind kind;
    enum standing_reason reason;
};

/* Which side of a split by keys a member is on (key_conflict.h). */
enum key_conflict {
    KEY_CONFLICT_NONE,
    KEY_CONFLICT_NEWCOMER,   /* it has started beside members that have another key */
    KEY_CONFLICT_ONE_PEER,   /* it has lost its only peer, whose address now has another key */
    KEY_CONFLICT_LOCKED_OUT, /* the same for several peers, which were at least half of its cluster */
};

struct standing_facts {
    /* From the core. */
    enum member_list_state list;
    enum key_conflict key_conflict;
    bool has_met;           /* another member, since it started */
    bool has_peers;         /* that are alive */
    bool finds_no_peer;     /* see list_trust.h */
    bool knows_only_gossip; /* likewise */

    /* From the agent. */
    bool is_discovering; /* in a way that the core does not see, such as mDNS */
    bool is_cut_off;
};

struct standing standing_of(const struct standing_facts *facts);

/* Returns what watchers and other clients are told. */
enum member_list_state standing_list_state(struct standing standing);

/* Returns whether the member expects to hear from its cluster at any moment. */
static inline bool standing_awaits_cluster(struct standing standing)
{
    return standing.kind == STANDING_JOINING && standing.reason != STANDING_NO_ANSWER;
}

static inline bool standing_has_other_key(struct standing standing)
{
    return standing.reason == STANDING_REFUSED || standing.reason == STANDING_OTHER_KEY ||
           standing.reason == STANDING_MISSED_ROTATION;
}

#define CUT_OFF_TEXT "this node is cut off from the other nodes and from the Kubernetes API server"
#define OTHER_KEY_TEXT "other members of this cluster use another encryption key"

/* Returns CUT_OFF_TEXT or OTHER_KEY_TEXT if the member may run no jobs for that reason. Returns NULL
 * for any other standing. */
const char *standing_trouble(struct standing standing);

/* --- over RPC --- */

/* While an agent runs no jobs, the "agent" section of its stats has this key, with the reason. */
#define JOBS_HALTED_KEY      "jobs_halted"
#define JOBS_HALTED_SHUTDOWN "shutdown"

/* Returns the value of JOBS_HALTED_KEY for this standing, or NULL if standing_trouble returns NULL. */
const char *standing_halt_name(struct standing standing);

/* Lets an RPC client reconstruct an agent's standing from its stats, which have the state of its member
 * list and the value of JOBS_HALTED_KEY. The stats do not tell all reasons apart, so rely on the result
 * only for standing_trouble and standing_list_state. */
struct standing standing_from_stats(enum member_list_state list, struct span halted);

#endif
