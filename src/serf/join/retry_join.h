/* Discovery: finds the cluster through the seed nodes, and makes sure that it has found all of it.
 *
 * A seed address may be a load balancer or a Kubernetes Service, which leads to any member, to none
 * yet, or back to the caller. Members that start together can therefore form separate clusters.
 * Three phases make every start converge on one.
 *
 * Joining. The seeds are contacted one at a time, in random order, until another member answers.
 * Three answers end an attempt, and members that an answer has listed are skipped. The first retry
 * comes within half a second, then the delay backs off to the retry interval, with half of it
 * random. Attempts overlap, so that one that hangs delays no other, but they skip a seed node that
 * already owes several replies, because more requests would only slow it down. Names are resolved
 * again each time. If a slow seed node is the only one, one request waits for it much longer. Neither
 * rule applies to an address that may be a Service, where the next request can get past a pod that
 * hangs.
 *
 * Checking. One seed is contacted again, at least CHECKS_MIN times in five seconds, until several
 * push/pulls in a row have introduced no new member. Otherwise the groups {1,2} and {3,4,5} would
 * both consider themselves joined. The local address and those of live members are skipped, because
 * they have nothing new to offer. A check sends no join intent.
 *
 * Watching. A member that is alone goes back to joining, forever. A member that has peers keeps
 * checking, less often in larger clusters, so that clusters that formed on the two sides of a
 * partition find each other. Checks are more frequent while a seed address may have no member, and
 * back off exponentially if a foreign node has taken one over. They run only if a label or a key
 * keeps other clusters out, or the driver asks for them. Otherwise a stale address would one day
 * merge two unrelated clusters, and the more careful probes of seed_members.h take their place. */
#ifndef SERF_RETRY_JOIN_H
#define SERF_RETRY_JOIN_H

#include "join.h"
#include "seed_refusals.h"
#include "serf.h"
#include "timer_heap.h"

enum {
    ATTEMPTS_AT_ONCE_MAX = 8,     /* overlapping attempts and checks */
    LOOKUPS_AT_ONCE_MAX = 2,      /* per name; the second covers the loss of the first */
    SELF_ONLY_ATTEMPTS = 3,       /* behind a load balancer, reaching oneself once may be chance */
    LATE_SELF_ONLY_ATTEMPTS = 20, /* the same for an isolated member (list_trust.c) */
    ATTEMPT_PEERS = 3,            /* answers that end one attempt */
    CHECKS_MIN = 4,
    CHECKS_MAX = 24,    /* a few minutes' worth, if they keep failing or reaching this member */
    CHECK_CONTACTS = 3, /* addresses that one check tries until one answers */
    QUIET_CHECKS = 3,   /* consecutive checks without a new member that end the phase */
    REFUSALS_MAX = 12,  /* doublings of the delay, from seconds to hours */
};

struct address_list {
    char **texts; /* owned */
    uint32_t count;
};

enum retry_join_phase {
    RETRY_JOIN_OFF,
    RETRY_JOIN_JOINING,
    RETRY_JOIN_CHECKING,
    RETRY_JOIN_WATCHING,
};

struct retry_join_state {
    enum retry_join_phase phase;
    struct timer timer;         /* starts the next attempt or check */
    uint32_t in_flight;         /* attempts and checks that have not ended */
    uint32_t backoff_steps;     /* delays since the backoff was last reset */
    struct address_list seeds;  /* used in all phases */
    struct address_list joined; /* reached by a join command at startup; only ever checked */

    /* Options; see struct retry_join. */
    uint64_t interval;
    uint32_t max_attempts;
    bool replay, watch, may_be_balanced;

    /* Joining. */
    uint64_t started;
    uint64_t fast_until; /* until then, delays and dial timeouts are short */
    bool reached_any; /* some member answered, if only this one: max_attempts no longer applies */
    bool timed_out;   /* an attempt has waited in vain for a reply */
    uint32_t failures;
    char failure[512]; /* see serf_join_failure; empty if there is none */
    uint64_t failing_since;
    uint32_t self_only_attempts; /* consecutive attempts in which every seed led back here */
    uint64_t quiet_until;        /* until then, attempts are logged at debug level */

    /* Checking and watching. */
    uint32_t checks, quiet_checks;
    uint64_t next_check; /* while watching; UINT64_MAX if none is planned */
    bool vacant;         /* some seed address may have no member */
    bool departed;       /* a member has departed since the last check started */
    bool vacancy_logged;
    uint32_t answered_checks; /* consecutive checks in which no address failed */
    uint32_t refusals;        /* consecutive checks that a foreign node refused */

    struct seed_refusals refusing; /* empty without `watch`, since only checks keep it current */
};

/* Implements serf_retry_join. */
void retry_join_configure(struct serf *serf, const struct span *addresses, size_t count,
                          const struct retry_join *options);

void retry_join_timer(struct serf *serf);

/* Starts an additional check, whose result goes only to `done`. The phase must not be RETRY_JOIN_OFF.
 * The result and the caller's duty are those of join_start. */
struct join *retry_join_new_check(struct serf *serf, join_callback *done);

/* Resolves all addresses again for seed_members.h, and contacts none. */
void retry_join_look_up(struct serf *serf);

/* Notes that a member has departed. Its address may be a seed address that a replacement takes
 * over, so checks become more frequent. If it was the last one, joining starts over at once. */
void retry_join_member_departed(struct serf *serf);

/* Has a member that is joining try again at once, and then as often as at its start. */
void retry_join_reset_backoff(struct serf *serf);

/* Stops discovery and frees the address lists. Joins in progress run to their end. */
void retry_join_fini(struct serf *serf);

#endif
