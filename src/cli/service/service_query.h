/* Restricts a query to the healthy instances of a service, as the HTTP API does (query_plan.h).
 *
 * Filters on the tags that carry health take the same space in a cluster of any size. Where they
 * would select other members than the definition of "healthy" does, the instances are named. */
#ifndef CLI_SERVICE_QUERY_H
#define CLI_SERVICE_QUERY_H

#include "client_requests.h"

/* Replaces one of the filters of `query` with a stricter one, which it writes to the empty buffer
 * `storage`. Returns false with the reason in `error`, also if no instance would be queried. */
bool service_query_restrict(struct rpc_query *query, const char *service, struct rpc_client *client,
                            struct buffer *storage, struct buffer *error);

#endif
