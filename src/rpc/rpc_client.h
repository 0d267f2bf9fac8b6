/* A blocking RPC client (agent specification, 1.3 and section 4), used by the commands and the
 * library.
 *
 * Every wait has a timeout, unless the caller passes RPC_WAIT for a command that takes as long as
 * the cluster needs. Timeouts are in nanoseconds, and deadlines are on the clock of loop_now. */
#ifndef RPC_RPC_CLIENT_H
#define RPC_RPC_CLIENT_H

#include "rpc_address.h"
#include "rpc_dial.h"
#include "rpc_message.h"

enum { RPC_ANSWER_SIZE_MAX = 256 * 1024 * 1024 }; /* enough for a million members */

#define RPC_WRITE_DEADLINE_NS (10 * NANOSECONDS_PER_S)
#define RPC_ANSWER_TIMEOUT_NS (30 * NANOSECONDS_PER_S)

struct rpc_client;

/* Connects, sends the handshake and authenticates, unless `auth_key` is empty. The client borrows
 * `address`. On failure, returns NULL with the reason in `error`, such as "dial tcp 127.0.0.1:7373:
 * connect: connection refused" or "client closed". If the peer is not an RPC server, `advice` says
 * what it is and which port to use. */
struct rpc_client *rpc_client_open(const char *address, const char *auth_key, struct buffer *error,
                                   struct buffer *advice);
/* Like rpc_client_open, but gives up at `deadline` (or never, for RPC_WAIT), and classifies a
 * failure in `failure`. */
struct rpc_client *rpc_client_open_until(const char *address, const char *auth_key,
                                         uint64_t deadline, struct rpc_open_failure *failure,
                                         struct buffer *error, struct buffer *advice);
void rpc_client_free(struct rpc_client *client);

/* Called for each record of a stream. `body` is one encoded value, valid only during the call. */
typedef void rpc_client_record(void *context, uint64_t seq, struct span body);
void rpc_client_on_record(struct rpc_client *client, rpc_client_record *callback, void *context);

/* Sends a command and waits for the response. For an event, `timeout` is extended by the event's
 * `wait`. `body` points to the command's request struct, or is NULL. Unless `answer` is NULL, it
 * receives the response body, which is valid until the next call. On failure, returns false with
 * the agent's message, "client closed" or "EOF" in `error`. */
bool rpc_client_call(struct rpc_client *client, enum rpc_command command, const void *body,
                     uint64_t timeout, struct span *answer, struct buffer *error);

/* Why the last rpc_client_call, rpc_client_next or rpc_client_take failed. */
enum rpc_client_failure {
    RPC_CLIENT_GOOD,
    RPC_CLIENT_REFUSED,   /* the agent answered with an error */
    RPC_CLIENT_TOO_LARGE, /* the request exceeds a limit, and was not sent */
    /* After a call has timed out, the client cannot be used again, because a late response would be
     * mistaken for a record. */
    RPC_CLIENT_TIMED_OUT,
    RPC_CLIENT_LOST, /* the connection was closed, or the peer does not speak RPC */
};
enum rpc_client_failure rpc_client_failure(const struct rpc_client *client);

/* Returns the Seq of the last request. */
uint64_t rpc_client_seq(const struct rpc_client *client);

/* Waits for one record and passes it to the callback. Returns false with the reason in `error` if
 * the deadline passes or the connection is closed. A partly received record is resumed by the next
 * call. */
bool rpc_client_next(struct rpc_client *client, uint64_t deadline, struct buffer *error);

/* Like rpc_client_next, but never waits. If `read` is false, it does not read from the socket
 * either, and only delivers a record that is already buffered. */
bool rpc_client_take(struct rpc_client *client, bool read, struct buffer *error);

/* Returns how long to wait for the last record of a query: its timeout plus 30 seconds, or 5
 * minutes if the timeout is 0 and so left to the agent. */
uint64_t rpc_query_time_limit(int64_t timeout);

/* Returns the socket, for use with poll. The client still owns it. */
int rpc_client_descriptor(const struct rpc_client *client);

/* Delivers records until the connection is closed. */
void rpc_client_listen(struct rpc_client *client);

#endif
