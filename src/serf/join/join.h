/* One join: resolves a list of addresses, and does a push/pull with the results (memberlist
 * specification, 9.1).
 *
 * The join command, retry_join.h and reconnect.h all use this module. A command contacts every
 * address, several at a time. Automatic joins contact one address at a time, in random order, and
 * stop early: a thousand members that start together must not each fetch the whole member list a
 * thousand times. */
#ifndef SERF_JOIN_H
#define SERF_JOIN_H

#include "effect.h"
#include "number_map.h"

struct join;
struct serf;

enum {
    JOINS_MAX = 1024,          /* in progress */
    CONTACTS_AT_ONCE_MAX = 16, /* push/pulls in progress for one join */
    /* Requests of retry_join that may wait at one seed node. If the address is a load balancer after
     * all, the third gets past two members that hang. */
    UNANSWERED_ATTEMPTS_MAX = 3,
};

/* Only the first two broadcast a join intent when they succeed. */
enum join_purpose {
    JOIN_COMMAND, /* serf_join */
    JOIN_ATTEMPT, /* retry_join is looking for the cluster */
    JOIN_CHECK,   /* retry_join is checking whether the seed nodes know more members */
    JOIN_REJOIN,  /* reconnect is joining a peer from the snapshot */
    JOIN_LOOKUP,  /* only resolves the seed addresses, for seed_members.h */
};

/* One item of the address list. It may resolve to several contacts. */
struct join_address_entry {
    struct join *join;
    char *text;         /* owned; as it was given */
    uint32_t request;   /* the id of the pending EFFECT_RESOLVE, or 0 */
    char *error;        /* owned; why it could not be resolved, or NULL */
    bool lists_members; /* it resolves to members, and not to a load balancer */
};

enum contact_state {
    CONTACT_WAITING,
    CONTACT_RUNNING,
    CONTACT_DONE,
    CONTACT_FAILED,
};

/* One resolved address. */
struct contact {
    struct endpoint endpoint;
    uint32_t entry; /* its index in the address list */
    enum contact_state state;
    char *error; /* owned; why it failed */
    enum error_code code;
    uint64_t rejected_at; /* when the peer rejected the push/pull (see struct join), or 0 */
    bool key_differs;     /* that was because of the key */
};

/* Called when a join has ended, just before it is freed. It may start other joins. */
typedef void join_callback(struct serf *serf, const struct join *join);

struct join {
    struct join *next;
    enum join_purpose purpose;
    join_callback *done;
    uint32_t command; /* the id of a JOIN_COMMAND */
    bool replay;      /* deliver user events from before the join */
    bool waits_long;  /* its only contact has the long timeout for a reply */
    uint64_t dial_timeout;
    struct join_address_entry *entries; /* owned */
    uint32_t entry_count;
    struct contact *contacts; /* owned; in the order in which they are started */
    uint32_t contact_count, contacts_started;
    struct {
        uint32_t stream, contact;
    } running[CONTACTS_AT_ONCE_MAX];
    uint32_t unresolved, running_count;

    /* The result. */
    uint32_t reached;     /* contacts that completed a push/pull, including this member itself */
    uint32_t peers;       /* those of them that were other members */
    uint32_t new_members; /* live members that they introduced */
    uint32_t skipped;     /* addresses not contacted because they belong to known members */
    bool refused;         /* a peer accepted the connection, but the push/pull failed */
    bool rejected;        /* the same, other than by a timeout without any response */
    bool timed_out;       /* the same, by such a timeout */
    bool spared_a_seed;   /* a contact failed untried, because of UNANSWERED_ATTEMPTS_MAX */
};

struct joins {
    struct join *first; /* owned; a list of the joins in progress */
    uint32_t count;
    struct number_map streams;     /* stream id -> struct join */
    struct number_map resolutions; /* request id -> struct join_address_entry */
    uint32_t last_resolution;
    bool has_explained_port; /* see explain_implied_port */
};

/* Implements serf_join, and returns the command's id. */
uint32_t join_command(struct serf *serf, const struct span *addresses, size_t count, bool replay);

/* Starts a join, copying the addresses. Returns NULL if JOINS_MAX are in progress or memory ran
 * out.
 *
 * `done` is never called from within this function. The caller first finishes its bookkeeping, and
 * must then call join_end_if_done, because every address may have failed already. */
struct join *join_start(struct serf *serf, enum join_purpose purpose, const struct span *addresses,
                        size_t count, bool replay, uint64_t dial_timeout, join_callback *done);

/* Calls `done` and frees the join, if no lookup and no push/pull is pending. */
void join_end_if_done(struct serf *serf, struct join *join);

/* Takes the answer to an EFFECT_RESOLVE. `complete` is false if part of the lookup failed. Unknown
 * requests are ignored. */
void join_resolved(struct serf *serf, uint32_t request, const struct endpoint *endpoints,
                   size_t count, bool complete, const char *error);

/* Takes an EFFECT_SWIM_JOIN_DONE. */
void join_push_pull_done(struct serf *serf, const struct effect *effect);

/* Cancels what has not yet announced this member to a peer, because the member is leaving. A
 * push/pull that has already sent the local state runs to its end. */
void joins_stop(struct serf *serf);

/* Frees all joins without calling `done`. */
void joins_fini(struct serf *serf);

#endif
