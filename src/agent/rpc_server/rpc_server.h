/* The agent's RPC server (agent specification, section 4). Requests of one connection are answered
 * in order, and a slow one (a join, a leave) holds up only that connection. A client that does not
 * read loses records, and in the end its connection. New clients replace the longest idle one. */
#ifndef AGENT_RPC_SERVER_H
#define AGENT_RPC_SERVER_H

#include "log.h"
#include "metrics.h"
#include "tcp.h"

enum {
    RPC_CLIENTS_MAX = 4096,      /* and half of the file descriptors that the process may open */
    RPC_STREAMS_MAX = 64,        /* of one connection */
    RPC_STREAM_FILTERS_MAX = 64, /* of one stream */
    RPC_TAGS_MAX = 512,          /* of one request; encoded tags have 512 bytes */
    RPC_QUERY_NODES_MAX = 1024,  /* that one query asks by name */
    RPC_OWN_QUERIES_MAX = 256,   /* of one connection that wait for their answers */
    RPC_OPEN_QUERIES_MAX = 1024, /* that one connection may respond to */
    RPC_FIRST_REQUEST_SIZE_MAX = 64 * 1024,   /* of a client that has not shown its token */
    RPC_INPUT_BYTES_MAX = 16 * 1024 * 1024,   /* unfinished requests of all clients together */
    RPC_RESPONSE_SIZE_MAX = 64 * 1024 * 1024, /* one response */
    RPC_UNREAD_SIZE_MAX = 1024 * 1024,        /* unsent bytes; beyond it records are dropped */
};

#define RPC_WRITE_TIMEOUT_NS  UINT64_C(60000000000) /* without a byte sent: the client is gone */
#define RPC_CLOSE_PATIENCE_NS UINT64_C(1000000000)  /* for the last bytes of a connection */

struct rpc_server_config {
    struct loop *loop;
    const char *address;  /* rpc_client.h, but not "none"; an empty host: all addresses */
    const char *auth_key; /* "": none; copied */
    struct node *node;
    struct agent_log *log;
    void *context;
    /* Appends a map of maps of strings, in the RPC dialect of msgpack. */
    void (*stats)(void *context, struct buffer *out);
    /* Appends a report about the last `seconds` in JSON. False: none has this name. */
    bool (*report)(void *context, struct span name, uint64_t seconds, struct buffer *out);
    /* Deletes, then sets. Spans are borrowed for the call. `done` comes from the loop. */
    void (*set_tags)(void *context, const struct tag *set, size_t set_count,
                     const struct span *deleted, size_t deleted_count, node_done *done,
                     void *done_context);
    /* `client` is borrowed for the call. */
    void (*leave)(void *context, const struct connection *client, node_done *done,
                  void *done_context);
    /* A leave over RPC is answered: end with status 0. The server may be freed from inside. */
    void (*left)(void *context);
    struct agent_metrics *metrics;
    bool check_only; /* an address that can't be listened on is refused, and nothing is opened */
};

struct rpc_server;

/* NULL with an `error` such as "listen tcp 127.0.0.1:7373: bind: address already in use". */
struct rpc_server *rpc_server_new(const struct rpc_server_config *config, struct buffer *error);

/* Closes the listener and every connection. Free the node right after, without running the loop in
 * between, since its commands must not call back any more. NULL is ignored. */
void rpc_server_free(struct rpc_server *server);

/* Sends events to the streams that want them, and answers to the clients that asked the query. */
void rpc_server_send(struct rpc_server *server, const struct effect *event);

#endif
