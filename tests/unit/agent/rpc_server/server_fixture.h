/* A fixture that runs the RPC server on a real event loop and loopback connections, in front of a
 * fake node whose commands complete when the test says so. */
#ifndef TESTS_SERVER_FIXTURE_H
#define TESTS_SERVER_FIXTURE_H

#include "rpc_request.h"
#include "rpc_server.h"

#define PATIENCE_NS UINT64_C(20000000000)

/* The calls that the fake node has received. */
struct fake_member {
    node_done *done; /* of the pending command */
    void *context;
    unsigned joins, leaves, lefts;
    size_t join_count; /* addresses of the last join */
    char forced[64];   /* "name prune" of the last force-leave */
    char tags[64];
    enum serf_state state; /* the state after a leave */
    size_t stats_size;     /* size of the stats response; 0 for an empty one */

    unsigned events, queries, cancels, responses;
    unsigned events_sent;  /* `events` at the last node_send_events */
    uint64_t wait_timeout; /* of the last event that was awaited */
    uint32_t last_query;   /* ID of the last query; 0 rejects the next one */
    char question[128];    /* "name payload: nodes | tags, acks, relay, timeout" */
    uint32_t responded;    /* the query that was answered */
    char response[64];
    node_keys_done *keys_done;
    void *keys_context;
    enum key_operation key_operation;
    size_t key_size;
    bool inside; /* inside a callback, where synchronous commands are not allowed */
};
extern struct fake_member fake;

struct member_view fake_member(void);
/* Completes the pending command with this result. */
void finish(bool ok, uint32_t count, const char *error);

/* --- the server --- */

struct world {
    struct loop *loop;
    struct agent_log *log;
    struct rpc_server *server;
    int output;
    struct log_subscriber listener;
    struct buffer lines; /* everything that was logged */
    struct agent_metrics metrics;
};

/* Starts the server on a free loopback port. An empty `auth_key` disables authentication. */
void world_open(struct world *world, const char *auth_key);
void world_open_at(struct world *world, const char *at, const char *auth_key);
void world_close(struct world *world);
void turn(struct world *world);
unsigned count_logged(struct world *world, const char *text);
void wait_logged(struct world *world, const char *text);
/* Runs the loop until the count is 1. */
void wait_until(struct world *world, const unsigned *count);

/* --- a client --- */

struct peer {
    struct world *world;
    int descriptor;
    bool closed; /* by the server */
    struct buffer input;
    size_t used;
    uint64_t seq;
};

void peer_connect(struct peer *peer, struct world *world);
/* Connects a client and completes the handshake. */
void peer_introduce(struct peer *peer, struct world *world);
void peer_close(struct peer *peer);
void peer_send(struct peer *peer, struct span bytes);
void peer_request(struct peer *peer, enum rpc_command command, const void *body);
void peer_receive(struct peer *peer);
/* The next object that the server sends; false when it closes instead. */
bool peer_next(struct peer *peer, struct span *object);
void expect_header(struct peer *peer, uint64_t seq, const char *error);
void expect_closed(struct peer *peer);
/* Lets the server run, then asserts that it has sent nothing more. */
void expect_silence(struct peer *peer);
/* Sends a join request with one address. */
struct rpc_join join_body(void);

#endif
