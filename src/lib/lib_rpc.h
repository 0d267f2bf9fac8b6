/* The internals of the library's RPC client, shared by three files:
 *
 *     lib_rpc.c         the connection, streams and dispatch
 *     lib_rpc_calls.c   one function for each command
 *     lib_rpc_record.c  delivers stream records to the program's callbacks */
#ifndef LIB_LIB_RPC_H
#define LIB_LIB_RPC_H

#include <cserf/rpc.h>

#include "lib_member.h"
#include "rpc_client.h"

/* A stream, monitor or query, to which the agent sends records tagged with `seq`. */
struct subscription {
    struct subscription *next, **link;
    uint64_t seq;
    cserf_event_callback *on_event; /* exactly one of these three is used */
    cserf_line_callback *on_line;
    cserf_answer_callback *on_answer;
    void *context;
    bool done;    /* the last record of a query has arrived */
    bool stopped; /* gets no more callbacks, and is freed when the current call ends */
};

struct cserf_rpc {
    struct rpc_client *client; /* owned */
    char *address;             /* owned, and borrowed by `client` */
    uint64_t time_limit;       /* nanoseconds */
    struct subscription *subscriptions;
    cserf_gap_callback *on_gap; /* NULL if the program has not asked for gaps */
    void *gap_context;
    bool entered; /* a call or a dispatch is in progress, so callbacks may be running */
    bool lost;    /* the connection was closed or timed out, and cannot be used again */
    struct node_view view;
    struct buffer text; /* the strings that are passed to a callback */
};

/* --- lib_rpc.c --- */

/* Every public function starts with rpc_enter, which rejects calls from a callback (CSERF_BUSY) and
 * on a lost connection (CSERF_CLOSED). Call rpc_exit only if it returned CSERF_OK. */
enum cserf_code rpc_enter(struct cserf_rpc *rpc, struct cserf_error *error);
/* Delivers the records that arrived together with the response, ends the call and returns
 * `code`. */
enum cserf_code rpc_exit(struct cserf_rpc *rpc, enum cserf_code code);

/* Converts the client's last failure to the public error type, and notes a lost connection. */
enum cserf_code rpc_failed(struct cserf_rpc *rpc, struct buffer *reason, struct cserf_error *error);

/* Sends one command and waits for the response, within the time limit. Unless `answer` is NULL, it
 * receives the body, which is valid until rpc_exit. */
enum cserf_code rpc_call(struct cserf_rpc *rpc, enum rpc_command command, const void *body,
                         struct span *answer, struct cserf_error *error);
/* Combines rpc_enter, rpc_call and rpc_exit, for a command whose response has no body. */
enum cserf_code rpc_simple_call(struct cserf_rpc *rpc, enum rpc_command command, const void *body,
                                struct cserf_error *error);
enum cserf_code rpc_malformed(struct cserf_error *error);

/* Registers a copy of `wanted` for the records of the next request. Returns NULL if memory runs
 * out. */
struct subscription *subscription_new(struct cserf_rpc *rpc, const struct subscription *wanted);
void subscription_free(struct subscription *subscription);

/* --- lib_rpc_record.c --- */

/* Decodes a record and passes it to the subscription's callback. */
void rpc_deliver_record(struct cserf_rpc *rpc, struct subscription *to, struct span body);
/* Converts a member to the public type, stored in `view`. Returns NULL if memory runs out. */
const struct cserf_node *node_view_from_rpc_member(struct node_view *view,
                                                   const struct rpc_member *member);

#endif
