/* Decides what a client of rpc_addr may do, over RPC and over the HTTP API (docs/agent.md).
 *
 * A token and the permissions of a Unix socket are checked elsewhere, and a client that passes those
 * checks may do everything. The rules here are for TCP without a token:
 *
 *     Caller                                                     Participate    Manage    Keys
 *     root, the agent's user, rpc_users                          yes            yes       yes
 *     any user, on loopback in a container's own network         yes            yes       yes
 *     another or an unknown user, on loopback                    without a key  no        no
 *     anyone else, on an address that is not loopback            yes            yes       no
 *
 * Everyone may read the members and the status. Without a key, the gossip port lets any user
 * participate, so refusing that here would break applications and protect nothing. An rpc_addr on
 * the network is a request for remote control, but not for publishing the keys. */
#ifndef AGENT_RPC_ACCESS_H
#define AGENT_RPC_ACCESS_H

#include "connection.h"
#include "log.h"
#include "text_map.h"

enum rpc_right {
    RPC_RIGHT_READ = 0,
    RPC_RIGHT_PARTICIPATE = 1, /* events, queries, tags, jobs, maintenance and joins */
    RPC_RIGHT_MANAGE = 2,      /* the log, the handlers' commands, the checks' output, and leave */
    RPC_RIGHT_KEYS = 4,
};

struct rpc_access_config {
    const struct text_list
        *users; /* rpc_users, which a reload changes; borrowed, and may be NULL */
    bool has_key;
    bool has_own_network; /* only the containers of the agent's pod can reach its loopback */
};

struct rpc_access {
    struct rpc_access_config config;
    bool checks_callers;
    int lookup;   /* for tcp_owner_find; open all the time, in case descriptors run out */
    uid_t *users; /* owned */
    size_t user_count;
    bool trusts_all_users; /* rpc_users has "*" */
};

/* A zeroed caller may do everything. */
struct rpc_caller {
    bool is_checked; /* it uses TCP without a token */
    bool on_loopback;
    bool has_user;
    uid_t user;
    unsigned denied; /* a set of enum rpc_right */
};

/* `checks_callers` is false for a Unix socket, and with a token. Call rpc_access_read_users next. */
void rpc_access_init(struct rpc_access *access, const struct rpc_access_config *config,
                     bool checks_callers);
/* Accepts a zeroed struct. */
void rpc_access_fini(struct rpc_access *access);

/* Resolves the names in rpc_users, and logs a warning for each one that is unknown. */
void rpc_access_read_users(struct rpc_access *access, struct agent_log *log);

/* Identifies the caller of a connection that has just been accepted, before anything is read. */
struct rpc_caller rpc_caller_identify(const struct rpc_access *access,
                                      const struct connection *connection);

/* Applies the current rpc_users to a caller. Returns false if it has lost a right. */
bool rpc_caller_review(struct rpc_caller *caller, const struct rpc_access *access);

static inline bool rpc_caller_may(const struct rpc_caller *caller, enum rpc_right right)
{
    return (caller->denied & right) == 0;
}

enum { RPC_REFUSAL_SIZE_MAX = 512 };

/* Appends why the caller lacks the right, and the fix. */
void rpc_caller_explain(const struct rpc_caller *caller, enum rpc_right right, struct buffer *out);

#endif
