/* The agent's event handlers: runs scripts for events of the cluster, logs their output, and answers
 * queries with it (docs/events.md). */
#ifndef AGENT_EVENT_HANDLERS_H
#define AGENT_EVENT_HANDLERS_H

#include "config.h"
#include "log.h"
#include "loop.h"
#include "effect.h"
#include "reaper.h"
#include "snapshot.h"

struct event_handlers;

struct event_handlers_config {
    struct loop *loop;
    struct reaper *reaper;
    struct agent_log *log;
    const char *self_name;       /* borrowed */
    const struct text_map *tags; /* borrowed; those of this member, which may change */
    void *context;
    /* Answers a query. False with the reason in `error`. Called from the loop. */
    bool (*respond)(void *context, uint32_t query, struct span payload, struct buffer *error);
    /* All handlers of the query have ended. If there was no answer, this is the exit status and the
     * output of the first that failed, or 0. */
    void (*report_status)(void *context, uint32_t query, uint8_t status, struct span output);
    struct agent_metrics *metrics;
    uint64_t hang_after; /* nanoseconds until a script is reported as hanging; 0: a minute */
};

struct event_handlers_settings {
    const struct text_list *handlers;
    int64_t concurrency;     /* handlers that run side by side, each of them one event at a time */
    int64_t time_limit;      /* nanoseconds; 0: none */
    const char *directory;   /* of further handlers, after the others: handler_spec.h; NULL: none */
    bool hide_failed_output; /* report only the exit status of a failed query handler */
};

/* Begins without handlers. NULL when memory is out. */
struct event_handlers *event_handlers_new(const struct event_handlers_config *config);

/* Scripts that run go on, and can still write. NULL is ignored. */
void event_handlers_free(struct event_handlers *handlers);

/* Replaces the handlers; see handler_queue_set. Scripts that run keep their time limit. */
bool event_handlers_set(struct event_handlers *handlers,
                        const struct event_handlers_settings *settings, struct buffer *error);

/* Queues an event of the cluster (event_key_of). The loop runs the scripts. */
void event_handlers_enqueue(struct event_handlers *handlers, const struct effect *event);

/* Scripts that run at present. */
size_t event_handlers_running(const struct event_handlers *handlers);

/* Runs of handlers that wait at present. */
size_t event_handlers_waiting(const struct event_handlers *handlers);
/* The same while a script hangs, else 0. */
size_t event_handlers_blocked(const struct event_handlers *handlers);

/* --- the agent's end ---
 *
 * The agent waits for its scripts before it ends. It does not wait for a script that asked for the
 * end, for example to install another version: that script waits for the agent. It runs on after
 * the end, and is never stopped. */

/* The process `asker` has asked for the agent's end, by a signal or over RPC. True when it belongs
 * to a script. If that can't be known, since the process is gone or is the service manager, the
 * agent waits for the scripts that run, but does not stop them. 0: a process of another container,
 * or the terminal. */
bool event_handlers_shutdown_requested(struct event_handlers *handlers, pid_t asker);

/* To be called once. Takes no more events. Calls back once, from the loop, when no event waits for
 * its handler, and all scripts have ended that began at `since` (loop_now's time) or later. */
void event_handlers_finish(struct event_handlers *handlers, uint64_t since, loop_callback *finished,
                           void *context);

/* Logs each script that event_handlers_finish still waits for. Returns how many run. */
size_t event_handlers_log_running(const struct event_handlers *handlers);

struct handler_event;

/* Gives up what waits. Events that no script has got go to `keep`, which returns whether they come again after the
 * next start. The log says what is lost. NULL: none is kept. */
void event_handlers_abandon_pending(struct event_handlers *handlers,
                                    bool (*keep)(void *context, const struct handler_event *event),
                                    void *context);

/* Appends the section "event_handlers" of `serf info`: a map from "user:deploy" to the script, the
 * last script where several have one filter. */
void event_handlers_describe(const struct event_handlers *handlers, struct buffer *out);

#endif
