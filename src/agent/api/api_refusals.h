/* Logs and counts the requests that the HTTP API refuses.
 *
 * Frameworks often discard the error of a failed publish, so the agent keeps the only trace of it.
 * Every error response passes through here, and a route has nothing to do for that. Each kind has
 * its own rate limit, so that a client that polls a wrong path cannot hide a refused event. */
#ifndef API_API_REFUSALS_H
#define API_API_REFUSALS_H

#include "api_error.h"
#include "api_server.h"
#include "connection.h"
#include "metrics.h"
#include "rpc_log_limiter.h"

struct api_refusals {
    struct agent_metrics *metrics; /* borrowed */
    struct rpc_log_limiter logs[REFUSAL_KINDS];
    bool logging; /* for the limiters */
};

/* Returns false if memory runs out. The struct must start zeroed, and must not move afterward. */
bool api_refusals_init(struct api_refusals *refusals, const struct api_server_config *config);
/* Also accepts a zeroed struct, or one whose initialization has failed. */
void api_refusals_fini(struct api_refusals *refusals);

/* Records the error with which a client's request is answered. */
void api_refusals_add(struct api_refusals *refusals, const struct connection *client,
                      enum api_error error, const char *message);

#endif
