/* Majority leases, which keep a job that requires a quorum from running on two members at once.
 *
 * Member lists cannot do that, because the two sides of a partition notice it at different times,
 * and with one-way or non-transitive faults they may never agree. So a holder asks the live members
 * for their votes, and repeats that while it runs. A member votes for one holder at a time, and its
 * vote is binding for the duration that was asked for. Any two majorities share a member, so no
 * other holder gets a quorum before that time has passed since the last successful round began.
 * This relies on clocks that run at about the same rate, not on synchronized ones.
 *
 * Votes are kept only in memory. A member that has run for less than the requested duration may
 * have forgotten one, so its vote is tentative. That is enough for a renewal, since the holder's
 * valid lease rules out any other. It is also enough if 2 * quorum - 1 members agree. The quorum is
 * a majority only if there are no more, so they include the member of any earlier holder, which
 * would object. If that member has restarted, the holder reclaims its vote while the job is still
 * stopping. To give it time, a member votes for no new holder in its first LEASE_RECLAIM_NS. A
 * cluster can therefore start, or do a rolling restart, without waiting for a whole lease.
 *
 * A request travels in a ping and the vote in its ack (swim_ask). An agent that does not know
 * leases acknowledges the ping all the same. That counts as a vote, so jobs run in mixed clusters,
 * but such a vote binds no one. */
#ifndef SERF_LEASES_H
#define SERF_LEASES_H

#include "buffer.h"
#include "lease_request.h"
#include "timer_heap.h"

struct serf;

enum {
    LEASE_VOTES_MAX = 4096, /* jobs for which a member has a binding vote; further ones wait */
    LEASE_ROUNDS_MAX = 256, /* requests of the local member in progress */
};

struct leases {
    struct lease_vote *votes; /* owned; expired entries are reused */
    uint32_t vote_count;
    struct lease_round *rounds; /* owned; a list */
    uint32_t round_count;
};

/* Implements serf_lease. */
uint32_t leases_request(struct serf *serf, const struct lease_request *request);

/* Appends the local member's vote. Returns false if the question is not about a lease. */
bool leases_answer(struct serf *serf, struct span question, struct buffer *out);

/* Counts the vote in an ack. Returns false if no round is waiting for it. */
bool leases_answered(struct serf *serf, uint32_t sequence, struct span answer);

void leases_timer(struct serf *serf, struct timer *timer);

/* For a member that starts to leave: fails its rounds, and shortens its leases to their stop time,
 * because their holders will no longer be able to release them. */
void leases_leave(struct serf *serf);

void leases_fini(struct serf *serf);

#endif
