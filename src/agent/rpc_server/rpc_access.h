/* Decides what a client of rpc_addr may do, over RPC and over the HTTP API (docs/agent.md).
 *
 * A token is checked elsewhere, and a client that has it may do everything. Without one:
 *
 *     Caller                                              Read  Participate    Operate  Manage  Keys
 *     root and the agent's user                           yes   yes            yes      yes     yes
 *     a user in rpc_users, over TCP                       yes   yes            yes      yes     yes
 *     any user, on loopback in a container's own network  yes   yes            yes      yes     yes
 *     an application in rpc_users                         yes   yes            no       no      no
 *     another or an unknown user, on loopback             yes   without a key  likewise no      no
 *     anyone else, on an address that is not loopback     yes   yes            yes      yes     no
 *
 * Without a key, the gossip port lets any user participate and operate, so refusing that here would
 * break applications and protect nothing. An rpc_addr on the network is a request for remote control,
 * but not for publishing the keys.
 *
 * Whoever can open a Unix socket may do everything, until the agent opens it for an application
 * (socket_sharing.h). From then on, the agent judges the callers itself. Besides those in the table,
 * it admits only the socket's group, if the socket's mode does. That lasts until the agent exits,
 * because an application that has been removed may still have a connection in the backlog. */
#ifndef AGENT_RPC_ACCESS_H
#define AGENT_RPC_ACCESS_H

#include "connection.h"
#include "event_filter.h"
#include "log.h"
#include "rpc_address.h"
#include "serf.h"
#include "text_map.h"

enum rpc_right {
    RPC_RIGHT_NONE = 0,
    RPC_RIGHT_READ = 1,        /* the members and the status */
    RPC_RIGHT_PARTICIPATE = 2, /* events, queries, tags and jobs */
    RPC_RIGHT_OPERATE = 4,     /* joins, force-leaves, maintenance, services and deploys */
    RPC_RIGHT_MANAGE = 8,      /* the log, the handlers' commands, the checks' output, and leave */
    RPC_RIGHT_KEYS = 16,
};

struct rpc_access_config {
    /* rpc_users, which a reload changes; borrowed, and may be NULL. */
    const struct text_list *users;
    const char *timeout_tag; /* reconnect_timeout_tag; borrowed, and may be NULL */
    bool has_key;
    bool has_own_network; /* only the containers of the agent's pod can reach its loopback */
};

struct user_list {
    uid_t *users; /* owned */
    size_t count;
};

struct rpc_access {
    struct rpc_access_config config;
    bool checks_callers;             /* there is no token */
    char socket_path[RPC_PATH_SIZE]; /* empty for TCP */
    bool has_shared_socket;          /* now or earlier */
    int lookup; /* for tcp_owner_find; open all the time, in case descriptors run out */
    struct user_list administrators, applications;
    bool trusts_all_users; /* rpc_users has "*" */
    uid_t overflow_user;   /* see user_namespace.h */
};

enum rpc_origin { RPC_UNCHECKED, RPC_FROM_SOCKET, RPC_FROM_LOOPBACK, RPC_FROM_NETWORK };

/* A zeroed caller may do everything. */
struct rpc_caller {
    enum rpc_origin origin;
    bool has_user;
    /* The kernel has reported the overflow user, which stands for any user outside the agent's user
     * namespace. `has_user` is then false. */
    bool is_unmapped;
    /* The caller belongs to the group that owns the Unix socket, and that group may use the socket. */
    bool is_in_socket_group;
    bool is_application;
    uid_t user;
    unsigned denied; /* a set of enum rpc_right */
};

/* `socket_path` is NULL for TCP. Call rpc_access_read_users next. */
void rpc_access_init(struct rpc_access *access, const struct rpc_access_config *config,
                     const char *socket_path, bool has_token);
/* Accepts a zeroed struct. */
void rpc_access_fini(struct rpc_access *access);

/* Resolves the names in rpc_users, and logs a warning for each one that is unknown. */
void rpc_access_read_users(struct rpc_access *access, struct agent_log *log);

/* Opens a Unix socket to the present applications, and closes it to the former ones. Call it whenever
 * those have changed, or the socket has been created. It logs a failure. */
void rpc_access_share_socket(struct rpc_access *access, struct agent_log *log);

/* Identifies the caller of a connection that has just been accepted, before anything is read. */
struct rpc_caller rpc_caller_identify(const struct rpc_access *access,
                                      const struct connection *connection);

/* Applies the current rpc_users to a caller. Returns false if it has lost a right. */
bool rpc_caller_review(struct rpc_caller *caller, const struct rpc_access *access);

static inline bool rpc_caller_may(const struct rpc_caller *caller, enum rpc_right right)
{
    return (caller->denied & right) == 0;
}

/* Return the right that it takes to send, receive or answer an event or a query. */
enum rpc_right rpc_right_for_event(struct event_key event);
enum rpc_right rpc_right_for_query(struct span name);

/* Returns the right that it takes to set or hold some tags, and delete others. `timeout_tag` is as in
 * struct rpc_access_config. */
enum rpc_right rpc_right_for_tags(const struct tag *set, size_t set_count,
                                  const struct span *deleted, size_t deleted_count,
                                  const char *timeout_tag);

enum { RPC_REFUSAL_SIZE_MAX = 512 };

/* Appends why the caller lacks the right, and the fix. */
void rpc_caller_explain(const struct rpc_caller *caller, enum rpc_right right, struct buffer *out);

#endif
