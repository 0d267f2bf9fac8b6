/* Works out which members have yet to reply to a local query, and retries the query with them.
 *
 * A broadcast reaches every member only with high probability, and replies travel over UDP. Once
 * the broadcast should have finished, the query is therefore sent directly to the live members that
 * are still silent. A member that has already replied repeats its reply, and does not run its
 * handlers again. */
#ifndef SERF_PENDING_RESPONDERS_H
#define SERF_PENDING_RESPONDERS_H

#include "query_collector.h"

/* Returns the number of members that are alive or suspect, including the local one. */
uint32_t live_count(const struct serf *serf);

/* Sends the collector's retry message to a bounded number of the members that have not replied,
 * starting at a random one. */
void pending_responders_retry(struct serf *serf, const struct collector *collector);

/* Returns whether every live member has responded. */
bool pending_responders_none(const struct serf *serf, const struct collector *collector);

/* Iterates over the members that should have responded by the end of a query but did not. Start
 * with `*position` at 0; returns false after the last one.
 *
 * These are the members that were there from the start and have not left. One that failed during
 * the query is included, because it may come back. */
bool pending_responders_next(const struct serf *serf, const struct collector *collector,
                             uint32_t *position, uint32_t *member);

#endif
