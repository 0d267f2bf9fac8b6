/* An agent's view of the cluster, for the commands that act on it: its member list, and whether that
 * list can be trusted.
 *
 * The agent decides that (standing.h). The same rule is applied here only where the agent
 * lacks the facts or the rule: an agent without a snapshot does not know that it was in a cluster
 * before its restart, and a HashiCorp Serf agent reports no state at all. */
#ifndef CLI_AGENT_VIEW_H
#define CLI_AGENT_VIEW_H

#include "client_requests.h"
#include "standing.h"
#include "tag_keys.h"
#include "time_units.h"

/* How long a restarted agent counts as not joined, and after which it counts as isolated. Its peers
 * try to reconnect every 30 seconds. */
#define AGENT_VIEW_REJOIN_NS NANOSECONDS_PER_MINUTE

/* A zeroed struct is an empty view. It is kept across reconnects. */
struct agent_view {
    char *name; /* owned; the agent's own member */
    struct member_list list;
    struct standing standing;     /* see standing_from_stats */
    enum member_list_state state; /* follows from that */
    size_t alive;                 /* members, including the agent's own */
    bool stale;                   /* the list may have changed since it was fetched */
    bool wants_changes; /* set by the caller: subscribe to changes too (rpc_stream.changes) */
    /* Set by the caller: the only tags that it reads, or NULL for all. Borrowed. */
    const struct tag_keys *tag_keys;
    bool ignores_other_tags; /* set by the caller: a change of those does not make the view stale */

    const char *job_tag, *job_service; /* set by the caller, or NULL. Borrowed. */

    bool is_shutting_down;      /* see JOBS_HALTED_KEY */
    bool hides_failure;         /* of that service; see HIDDEN_FAILURES_SECTION */
    uint64_t runner_stopped_by; /* of that job, or 0; see MISSING_RUNNERS_SECTION */

    struct standing reported; /* by the agent */
    uint64_t fingerprint;     /* of the agent's member counters */
    bool reconnected;         /* and the agent has known no other member since */
    uint64_t reconnected_at;
    size_t former_alive, former_failed; /* other members in the last list that had any */
};

void agent_view_fini(struct agent_view *view);

/* Subscribes a new connection to member events. Each of them, and each gap in the stream, marks the
 * view as stale, except as `ignores_other_tags` says. The functions that take a `timeout` apply it to all their requests together, and
 * return false with the reason in `error`. */
bool agent_view_subscribe(struct agent_view *view, struct rpc_client *client, uint64_t timeout,
                          struct buffer *error);

/* Asks the agent for its state, which is cheap, and fetches the list if that shows a change or the
 * view is stale. Joins, leaves and failures show at once, although their events are coalesced. */
bool agent_view_refresh(struct agent_view *view, struct rpc_client *client, uint64_t timeout,
                        struct buffer *error);

/* Derives `standing`, `state` and `alive` from `list` and `reported`. agent_view_refresh calls this. */
void agent_view_assess(struct agent_view *view, uint64_t now);

/* Fetches only the state that the agent reports. Call it before fetching the list. */
bool client_read_list_state(struct rpc_client *client, enum member_list_state *state,
                            struct buffer *error);

/* Waits for a record, a signal or `deadline`. Returns false if the connection is lost. */
bool client_wait(struct rpc_client *client, uint64_t deadline, struct buffer *error);

#endif
