/* Sends a query for a few named members straight to them, so that its cost does not depend on the
 * size of the cluster.
 *
 * Each target gets its own copy, which names only that member and requests an ack. The copy of a
 * target that stays silent is broadcast, which also reaches it over an indirect path. Every copy
 * has its own query id, so the other targets forward it instead of taking it for a duplicate.
 *
 * The rest of the cluster does not witness the Lamport time of a direct query, and members drop a
 * query that is too far behind their clock or their snapshot. So a query is broadcast whenever the
 * clock has run too far ahead of the last broadcast, and snapshots leave direct queries out. A
 * HashiCorp Serf agent would record them, so a query that names one is broadcast too. Earlier
 * releases record them as well but cannot be recognized, so the sender broadcasts its clock when a
 * member joins or restarts. */
#ifndef SERF_DIRECT_QUERY_H
#define SERF_DIRECT_QUERY_H

#include "intern.h"
#include "serf.h"
#include "serf_message.h"

enum { DIRECT_TARGETS_MAX = 16 }; /* a query that names more members is broadcast */

/* A zeroed struct stands for a query that was broadcast. */
struct direct_query {
    struct direct_target {
        struct atom *name;     /* reference held while the target is pending, otherwise NULL */
        struct atom *fallback; /* likewise; the message to broadcast */
    } targets[DIRECT_TARGETS_MAX];
    uint32_t count;   /* the copy for targets[n] has the query's id plus n */
    uint32_t pending; /* targets that have neither replied nor had their copy broadcast */
};

/* Sends `query` to the members that `parameters` names, other than the local one. Returns false,
 * without sending anything, if the query has to be broadcast instead. */
bool direct_query_send(struct serf *serf, struct direct_query *direct,
                       const struct serf_query_parameters *parameters,
                       const struct query_message *query);

/* Notes that the member `name` has the query, because it has sent an ack, response or status. */
void direct_query_confirm(struct serf *serf, struct direct_query *direct, struct span name);

/* Broadcasts the copies of the pending targets. `ltime` and `id` are those of the query. */
void direct_query_fall_back(struct serf *serf, struct direct_query *direct, uint64_t ltime,
                            uint32_t id);

/* Broadcasts a query that selects no member, if the last local direct query is newer than the last
 * broadcast. Call it when another member may have restarted from a snapshot. */
void direct_query_announce_clock(struct serf *serf);

void direct_query_fini(struct serf *serf, struct direct_query *direct);

#endif
