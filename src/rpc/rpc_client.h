/* A blocking RPC client (agent specification, 1.3 and section 4). Every wait has an end, unless a
 * command takes as long as the cluster does. */
#ifndef CLIENT_RPC_CLIENT_H
#define CLIENT_RPC_CLIENT_H

#include "rpc_address.h"
#include "rpc_dial.h"
#include "rpc_message.h"

enum { RPC_ANSWER_SIZE_MAX = 256 * 1024 * 1024 }; /* a cluster of a million members */

#define RPC_WRITE_DEADLINE_NS UINT64_C(10000000000)
#define RPC_ANSWER_TIMEOUT_NS UINT64_C(30000000000)

struct rpc_client;

/* Connects, shakes hands and, unless `auth_key` is empty, shows the token. NULL with the reason in
 * `error`, as in "dial tcp 127.0.0.1:7373: connect: connection refused" or "client closed". Where
 * the address is not that of an RPC server, `advice` says which port is. */
struct rpc_client *rpc_client_open(const char *address, const char *auth_key, struct buffer *error,
                                   struct buffer *advice);
/* The same until `deadline` (loop_now's time, or RPC_WAIT). After a failure, `may_recover` says
 * whether another attempt can go well: nobody listens, there is no answer in time, or the
 * connection is closed without a word. So does a port forwarder (docker-proxy, ssh -L) whose agent
 * does not listen yet, but also an agent's gossip port. */
struct rpc_client *rpc_client_open_until(const char *address, const char *auth_key,
                                         uint64_t deadline, struct rpc_open_failure *failure,
                                         struct buffer *error, struct buffer *advice);
void rpc_client_free(struct rpc_client *client);

/* Called for each record of a stream; `body` is one encoded value, borrowed. */
typedef void rpc_client_record(void *context, uint64_t seq, struct span body);
void rpc_client_on_record(struct rpc_client *client, rpc_client_record *callback, void *context);

/* Sends a command and waits for the answer, of an event for as much longer as the event waits.
 * `body` is the command's structure, or NULL. `answer` becomes the body, borrowed until the next
 * call; it may be NULL. False with the agent's words, "client closed" or "EOF" in `error`. */
bool rpc_client_call(struct rpc_client *client, enum rpc_command command, const void *body,
                     uint64_t timeout, struct span *answer, struct buffer *error);

/* Why the last call, or the last rpc_client_next or _take, failed. */
enum rpc_client_failure {
    RPC_CLIENT_GOOD,
    RPC_CLIENT_REFUSED,   /* the agent answered with an error */
    RPC_CLIENT_TOO_LARGE, /* nothing was sent */
    RPC_CLIENT_TIMED_OUT, /* an answer that comes later would be taken for a record: after a call
                             the client is of no more use */
    RPC_CLIENT_LOST,      /* the agent went away, or what it says is no RPC */
};
enum rpc_client_failure rpc_client_failure(const struct rpc_client *client);

/* The Seq of the last call. */
uint64_t rpc_client_seq(const struct rpc_client *client);

/* Hands over one record. False with the reason in `error` when none has come by the deadline
 * (RPC_WAIT or loop_now's time), or the agent went away. The next call continues a part. */
bool rpc_client_next(struct rpc_client *client, uint64_t deadline, struct buffer *error);

/* The same without waiting. Without `read`, only what an earlier call has read is handed over. */
bool rpc_client_take(struct rpc_client *client, bool read, struct buffer *error);

/* How long to wait for a query's last record: its timeout and 30 seconds (0: 5 minutes). */
uint64_t rpc_query_patience(int64_t timeout);

/* For poll: borrowed. */
int rpc_client_descriptor(const struct rpc_client *client);

/* Hands over records until the agent goes away. */
void rpc_client_listen(struct rpc_client *client);

#endif
