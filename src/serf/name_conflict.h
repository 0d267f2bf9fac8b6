/* Name conflict resolution (Serf specification, 3.7).
 *
 * When two members use the same name, each of them sends a query that asks all others at which
 * address they list that name. The one that is in the minority shuts down. There are three
 * differences from HashiCorp Serf:
 *
 * - A member that gets no response at all stays.
 * - Both members can lose if the lists change between their votes. So the loser probes the other
 *   one again after a random delay, and shuts down only if that one still answers.
 * - A voter first checks that the address it lists still answers. Otherwise a member that restarted
 *   at a new address after a crash would be outvoted by its own previous instance. */
#ifndef SERF_NAME_CONFLICT_H
#define SERF_NAME_CONFLICT_H

#include "queries.h"

enum { CONFLICT_PROBES_MAX = 32 }; /* beyond that, votes are cast without a probe */

/* A response that waits for an identity probe. */
struct pending_vote {
    uint32_t probe;
    uint32_t query;         /* the open query's id */
    struct atom *name;      /* reference held */
    struct endpoint listed; /* the address that is probed */
};

struct name_conflict {
    /* The vote on the local member's name. */
    bool running;
    uint32_t responses, matching; /* `matching` name the local address */
    uint64_t lost_until; /* after a lost vote: shut down if the other member answers before then */

    /* Votes on other names that wait for an identity probe. */
    struct number_map probes; /* probe id -> struct pending_vote, owned */
};

/* Logs that the name of `member` is also being claimed from the address `other`. */
void name_conflict_log(struct serf *serf, uint32_t member, const struct endpoint *other);

/* Called when another member has answered to the local name. Starts a vote if
 * config.resolve_name_conflicts is set, or queues EFFECT_STOP if a vote has just been lost. */
void name_conflict_detected(struct serf *serf);

/* Responds to a "_serf_conflict" query about `name`, possibly after an identity probe. */
void name_conflict_handle_query(struct serf *serf, struct open_query *query, struct span name);

/* Takes the result of an identity probe. Ignores a probe that this module did not start. */
void name_conflict_probe_done(struct serf *serf, uint32_t probe, bool answered);

/* Cancels the probes and drops the votes that wait for them. For leaving and shutdown. */
void name_conflict_stop(struct serf *serf);

#endif
