/* The agent's state machine: how it reacts to signals and leave requests, and how it exits
 * (docs/agent.md).
 *
 *     STARTING -> RUNNING -> LEAVING -> STOPPING
 *
 * An agent can also go from STARTING to LEAVING, and a failed RPC leave returns to the previous
 * phase. Whether or not the agent leaves the cluster, LEAVING first lets the jobs of its HTTP
 * clients stop. It then gives the events that it has already received
 * up to leave_timeout to reach their handlers. */
#ifndef AGENT_LIFECYCLE_H
#define AGENT_LIFECYCLE_H

#include "config.h"
#include "event_handlers.h"
#include "log.h"
#include "node.h"

#include <sys/types.h>

struct connection;

/* The exit status after losing a name conflict. It tells the service manager not to restart the
 * agent, which would only lose again. */
enum { EXIT_NAME_CONFLICT = 3 };

enum agent_phase {
    AGENT_STARTING, /* until -join has finished and the log starts to stream */
    AGENT_RUNNING,
    AGENT_LEAVING,  /* shutting down, with or without a graceful leave */
    AGENT_STOPPING, /* the event loop is about to return for the last time */
};

/* All pointers are borrowed. */
struct lifecycle_config {
    struct loop *loop;
    struct agent_log *log;
    const struct agent_config *settings; /* read on each use, because a reload changes them */
    struct node *node;
    struct event_handlers *handlers;
    void *context;
    void (*changed)(void *context); /* the phase, or the progress of the shutdown, has changed */
    void (*reload)(void *context);  /* SIGHUP asks for a reload */
    /* Calls `done` once no client runs a job any more, which may be before it returns. */
    void (*stop_jobs)(void *context, loop_callback *done, void *done_context);
};

/* Others may read the fields. A zeroed struct is in phase AGENT_STARTING and has no node. */
struct lifecycle {
    struct lifecycle_config config;
    enum agent_phase phase;
    int exit_status;     /* valid in AGENT_STOPPING */
    const char *failure; /* why the node stopped by itself, or NULL; printed last on exit */
    bool reload_pending; /* SIGHUP arrived during startup */

    void (*after_jobs)(struct lifecycle *lifecycle); /* set while jobs are stopping */
    struct loop_timer timeout;                       /* fires at `deadline` */
    uint64_t deadline;      /* for the rest of the shutdown, in loop_now time */
    bool draining_handlers; /* the last step of AGENT_LEAVING has begun */
    int status_after_draining;

    /* The leave that an RPC client has requested. `done` is NULL if none is in progress. */
    struct {
        node_done *done;
        void *context;
        enum agent_phase previous_phase; /* restored if the leave fails */
    } client_leave;
};

/* Returns false if memory runs out. */
bool lifecycle_init(struct lifecycle *lifecycle, const struct lifecycle_config *config);
/* Accepts a zeroed struct. */
void lifecycle_fini(struct lifecycle *lifecycle);

/* Ends startup, and performs a reload that was requested during it. */
void lifecycle_set_running(struct lifecycle *lifecycle);

/* A signal_callback whose context is the lifecycle. SIGINT leaves the cluster unless
 * skip_leave_on_interrupt is set, and SIGTERM leaves only with leave_on_terminate. A second signal
 * exits immediately, unless an event handler sent it. */
void lifecycle_on_signal(void *context, int number, pid_t sender);

/* Shuts down with status 1 and without a leave, so the cluster sees a failure. */
void lifecycle_exit_without_leave(struct lifecycle *lifecycle);

/* Leaves the cluster for an RPC client and calls `done` with the result. The agent keeps running
 * until lifecycle_exit_after_leave, so that the client gets its response. */
void lifecycle_leave_for_client(struct lifecycle *lifecycle, const struct connection *client,
                                node_done *done, void *done_context);
void lifecycle_exit_after_leave(struct lifecycle *lifecycle);

/* Shuts down because the protocol has decided so: after a lost name conflict, for example. */
void lifecycle_on_node_stopped(struct lifecycle *lifecycle, enum stop_reason reason);

#endif
