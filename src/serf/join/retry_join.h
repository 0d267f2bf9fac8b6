/* How a member finds its cluster, and makes sure that it found all of it. A service address leads a member that
 * starts to no member yet, to any member, or to itself. Three phases make every start end in one cluster.
 *
 * Trying: the join addresses are asked until another member answers, one at a time in random order. Three answers are
 * enough, and members that an answer names are not asked. The first retry comes within half a second, later ones
 * further apart, up to the retry interval; half of each wait is drawn at random. Tries overlap: one that hangs delays
 * no other. Names are resolved again at every try.
 *
 * Checking: one address is asked again, at least CHECKS_MIN times in five seconds and until several exchanges in a row
 * have taught no new member: {1,2} and {3,4,5} would otherwise both be content. Addresses of live members and our own
 * are left out, since they teach nothing new. A check sends no join intent.
 *
 * Watching: a member that is alone asks the addresses at the retry interval, without an end. Where a label or a key
 * keeps other clusters out, or the host says so, checks go on although other members are known, the more rarely the
 * more there are: so clusters that formed on both sides of a broken network find each other. Checks are closer
 * together while an address may have no member. If a member of another cluster has it and refuses them, each wait is
 * twice the last. Without that protection there are no such checks: an old address would one day merge two clusters
 * that have nothing to do with each other. */
#ifndef SERF_JOIN_POLICY_H
#define SERF_JOIN_POLICY_H

#include "timer_heap.h"

enum {
    TRIES_AT_ONCE_MAX = 8,   /* overlapping tries; more wait for one to end */
    LOOKUPS_AT_ONCE_MAX = 2, /* of one name: the second is there because the first may get lost */
    LONELY_TRIES = 3,        /* behind a service address one alone may be chance */
    TRY_PEERS = 3,           /* whose state is enough for one try */
    CHECKS_MIN = 4,
    CHECKS_MAX = 24,    /* if they keep failing, or lead back to oneself: some minutes */
    CHECK_CONTACTS = 3, /* addresses that one check asks, until one answers */
    QUIET_CHECKS = 3,   /* real exchanges in a row that taught nothing */
    REFUSALS_MAX = 12,  /* doublings: from seconds to hours */
};

struct address_list {
    char **texts; /* owned */
    uint32_t count;
};

enum join_policy_phase {
    POLICY_OFF,
    POLICY_TRYING,
    POLICY_CHECKING,
    POLICY_WATCHING,
};

struct join_policy {
    enum join_policy_phase phase;
    struct timer timer; /* the next try or check */
    uint64_t started;
    uint64_t young_until;  /* tries are close together so long */
    uint64_t interval;     /* the longest wait between tries */
    uint32_t max_attempts; /* 0: for ever */
    bool replay, watch;
    bool satisfied; /* somebody answered, if only oneself: max_attempts no longer counts */
    uint32_t failures;
    uint32_t lonely;     /* tries in a row in which every address led to oneself */
    uint64_t told_until; /* that tries found nobody else is known; 0: it is news */
    uint32_t waits;      /* tries since the phase began, for the back-off */
    uint32_t in_flight;
    uint32_t checks, quiet_checks;
    uint64_t next_look; /* while watching; UINT64_MAX: never */
    bool vacant;        /* there may be an address where no member lives */
    bool departed;      /* a member has gone since the last check began */
    bool vacancy_logged;
    uint32_t answered_checks;   /* in a row, none of whose addresses failed */
    uint32_t refusals;          /* checks in a row that led to another cluster */
    struct address_list asked;  /* until a peer answers, and while alone */
    struct address_list joined; /* by a command at the start: only checked */
};

struct join;
struct serf;

void policy_timer(struct serf *serf);
void policy_try_ended(struct serf *serf, const struct join *join);
/* Its address may be a join address that somebody else gets. */
void policy_member_departed(struct serf *serf);
void policy_fini(struct serf *serf);

#endif
