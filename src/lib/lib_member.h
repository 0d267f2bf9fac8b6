/* The internals of an embedded member, shared by four files:
 *
 *     lib_member.c    lifecycle, dispatch, and reading the member's state
 *     lib_command.c   the commands, user events and queries that the program sends
 *     lib_callback.c  delivers the node's events to the program's callbacks
 *     lib_outage.c    reports that the member was dropped, or that a peer is unreachable */
#ifndef LIB_LIB_MEMBER_H
#define LIB_LIB_MEMBER_H

#include "continuity.h"
#include "lib_node_cache.h"
#include "node.h"

#include <cserf/member.h>
#include <cserf/types.h>
#include <sys/types.h>

/* A pending command, and the callback for its completion. */
struct pending_command {
    struct pending_command *next, **link;
    struct cserf_member *member;
    cserf_done_callback *done;
    cserf_join_callback *join_done;       /* used instead of `done` for a join */
    cserf_key_report_callback *keys_done; /* used instead of `done` for a key operation */
    void *context;
    bool joins_leave; /* a repeated leave, which completes together with the first */
};

/* A query that the program has sent, and that is still collecting responses. */
struct pending_query {
    struct pending_query *next, **link;
    uint32_t query;
    cserf_answer_callback *callback;
    void *context;
};

struct cserf_member {
    pid_t process; /* that last dispatched it, or else created it */
    struct loop *loop;
    int descriptor;          /* the loop's epoll descriptor */
    struct node *node;       /* NULL once the member has stopped */
    struct keyring *keyring; /* owned; NULL without encryption */
    char *label;             /* owned, and borrowed by the core; NULL if none */
    struct pending_command *waits;
    struct pending_command *leave; /* the pending command that started the leave, or NULL */
    struct pending_query *queries;
    bool retry_watch; /* copied from the configuration */
    bool dispatching;
    bool submitting; /* a command is being passed to the node right now */
    bool freed;      /* freed by a callback; it is destroyed when the dispatch ends */

    cserf_event_callback *on_event;
    void *event_context;
    cserf_gap_callback *on_gap;
    void *gap_context;
    cserf_dropped_callback *on_dropped;
    void *dropped_context;
    cserf_reachability_callback *on_reachability;
    void *reachability_context;
    cserf_log_callback *on_log;
    enum log_level log_level;
    void *log_context;
    cserf_keys_callback *on_keys;
    void *keys_context;

    struct continuity continuity;
    struct change_cursor changes;
    struct number_map unreachable_peers; /* owned; by slot in the member table */

    struct node_cache lookups;   /* the nodes that the lookup functions have returned */
    struct node_view event_node; /* the node of the event being delivered */
    struct buffer text;          /* the other strings of that event */
    /* Log lines for the next dispatch: a level byte and a C string each. */
    struct buffer lines;
    char bound[ENDPOINT_TEXT_SIZE], advertised[ENDPOINT_TEXT_SIZE];
};

/* lib_member.c */
/* In a forked child that has not dispatched the member, disowns its loop (loop_disown). */
void member_disown_if_inherited(struct cserf_member *member);
/* Returns CSERF_CLOSED if that has happened, and otherwise CSERF_OK. */
enum cserf_code member_check_owned(const struct cserf_member *member, struct cserf_error *error);

/* lib_outage.c: each makes the callbacks for what has changed since its previous call. */
void member_report_drop(struct cserf_member *member);
void member_report_reachability(struct cserf_member *member);

/* lib_callback.c */
struct node_callbacks member_callbacks(struct cserf_member *member);
/* Delivers the log lines that were queued outside of a dispatch. */
void member_flush_log(struct cserf_member *member);
const struct cserf_node *node_view_from_member(struct node_view *view,
                                               const struct member_view *member);

/* lib_command.c */
struct pending_query *member_find_query(const struct cserf_member *member, uint32_t query);
void pending_query_free(struct pending_query *pending);
/* Discards all pending commands and queries without calling their callbacks. The node must have
 * been freed. */
void member_drop_commands(struct cserf_member *member);

#endif
