/* Decides whether this member is on the wrong side of a cluster that is split by its key.
 *
 * An agent that accepts our label but not our key belongs to this cluster, since a foreign node would
 * refuse the label. If a seed node does that, both sides would run every job. Both are refused alike,
 * so the side that yields must be known from its own past:
 *
 * - A *newcomer* has been refused ever since it started. It may have met other newcomers, as the pods
 *   of a rollout with a wrong key do, so each says in its push/pulls that it is one. A member is
 *   *established* after a few joins without a conflict, or once it has stopped waiting for silent seed
 *   nodes. There is no conflict if it has joined established members, or has returned to the addresses
 *   in its snapshot, and its side is the larger one.
 * - A member is *locked out* if it has lost at least half of its cluster, their addresses refuse it, and
 *   no key query has reached it since. It has then missed a rotation, whereas the members that took part
 *   have had such a query. Members that crash and return to their addresses with another key look alike,
 *   so a single one is not enough.
 *
 * The refusing side may have no candidate for a job, and no member can find out. A conflict therefore
 * expires, and the split then counts as a partition like any other. */
#ifndef SERF_KEY_CONFLICT_H
#define SERF_KEY_CONFLICT_H

#include "standing.h"
#include "time_units.h"

struct join;
struct serf;

#define KEY_CONFLICT_EXPIRY_NS (15 * NANOSECONDS_PER_MINUTE)

/* Zero-initialize before use. */
struct key_conflict_state {
    enum key_conflict kind;
    uint64_t since;
    uint32_t clean_joins; /* in a row, without evidence of a conflict */
    bool is_established;

    /* The callers maintain these. */
    bool has_met_established; /* it has merged a state whose sender did not say that it is new */
    bool has_lost_member;     /* to a failure, since the last key query */
};

/* Takes the result of a JOIN_ATTEMPT or JOIN_CHECK, after seed_refusals_join_ended. */
void key_conflict_join_ended(struct serf *serf, const struct join *join);

/* Call after such a join if it has reached no other member, once list_trust.h knows of it too. */
void key_conflict_found_no_peer(struct serf *serf);

/* Call before the member gets new seed nodes. */
void key_conflict_seeds_changing(struct serf *serf);

/* Returns whether this member must say in its push/pulls that it is new. */
bool key_conflict_is_new(const struct serf *serf);

#endif
