/* Runs one query through the agent and reports its progress to callbacks.
 *
 * `serf query`, `serf reachability` and `serf status -all` share this. Records without a sender,
 * which some agents send at the deadline, are skipped. */
#ifndef CLI_QUERY_RUN_H
#define CLI_QUERY_RUN_H

#include "rpc_client.h"

/* Any callback may be NULL. The spans are valid only during the call. */
struct query_observer {
    void *context;
    void (*dispatched)(void *context);
    void (*ack)(void *context, struct span from);
    void (*response)(void *context, struct span from, struct span payload);
    /* The member's event handler exited with this status and did not send a response. */
    void (*status)(void *context, struct span from, uint8_t status, struct span output);
    /* A member failed, left or was reaped. This is called only if the caller has opened an event
     * stream on the same connection, as responders_fetch does. */
    void (*gone)(void *context, struct span name);
    /* Called before each wait for a record. Returning true ends the query early. */
    bool (*satisfied)(void *context);
    uint64_t poll_interval; /* unless 0, the most nanoseconds between two calls of `satisfied` */
};

enum query_end {
    QUERY_DONE,
    QUERY_SATISFIED,
    QUERY_REFUSED, /* the query was not sent; the reason is in `error` */
    QUERY_LOST,    /* the query was sent, but the connection ended before it was done */
};

/* Sends the query and blocks until it ends. Replaces the client's record callback, and clears it
 * before returning. */
enum query_end query_run(struct rpc_client *client, const struct rpc_query *query,
                         const struct query_observer *observer, struct buffer *error);

#endif
