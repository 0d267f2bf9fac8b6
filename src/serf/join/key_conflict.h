/* Decides whether this member is on the wrong side of a cluster that is split by its key.
 *
 * An agent that accepts our label but not our key belongs to this cluster, since a foreign node would
 * refuse the label. If a seed node does that, both sides would run every job. Both are refused alike,
 * so the side that yields must be known from its own past:
 *
 * - A *newcomer* has been refused ever since it started, by seed nodes that it has never met. It may
 *   have met other newcomers, as the pods of a rollout with a wrong key do.
 * - A member is *locked out* if it has lost at least half of its cluster, their addresses refuse it, and
 *   no key query has reached it since. It has then missed a rotation, whereas the members that took part
 *   have had such a query. Members that crash and return to their addresses with another key look alike.
 *
 * The refusing side may have no candidate for a job, and no member can find out. A conflict therefore
 * expires, and the split then counts as a partition like any other. */
#ifndef SERF_KEY_CONFLICT_H
#define SERF_KEY_CONFLICT_H

#include "serf.h"
#include "time_units.h"

struct join;

#define KEY_CONFLICT_EXPIRY_NS (15 * NANOSECONDS_PER_MINUTE)

/* Zero-initialize before use. */
struct key_conflict_state {
    enum key_conflict kind;
    uint64_t since;
    uint32_t clean_joins; /* in a row, without evidence of a conflict */
    bool is_established;  /* no longer a newcomer */
    bool has_lost_member; /* to a failure, since the last key query; the callers maintain this */
};

/* Takes the result of a JOIN_ATTEMPT or JOIN_CHECK, after seed_refusals_join_ended. */
void key_conflict_join_ended(struct serf *serf, const struct join *join);

#endif
