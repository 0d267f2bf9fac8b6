/* The agent's phases and its shutdown sequence. Exit status 0 means that the cluster was told about
 * the leave. */
#include "lifecycle.h"
#include "connection.h"

#include <signal.h>
#include <unistd.h>

static void report_change(struct lifecycle *lifecycle)
{
    lifecycle->config.changed(lifecycle->config.context);
}

static uint64_t leave_timeout(const struct lifecycle *lifecycle)
{
    return (uint64_t)lifecycle->config.settings->leave_timeout;
}

/* Stops the event loop. The first status given is the one that the process exits with. */
static void stop(struct lifecycle *lifecycle, int status)
{
    if (lifecycle->phase != AGENT_STOPPING)
        lifecycle->exit_status = status;
    lifecycle->phase = AGENT_STOPPING;
    report_change(lifecycle);
    loop_stop(lifecycle->config.loop);
}

/* --- draining the event handlers --- */

static void on_handlers_drained(void *context)
{
    struct lifecycle *lifecycle = context;
    stop(lifecycle, lifecycle->status_after_draining);
}

/* Waits until the deadline for queued events, and for scripts that started at `since` or later.
 * Then exits with `status`. */
static void drain_handlers(struct lifecycle *lifecycle, int status, uint64_t since)
{
    if (lifecycle->phase == AGENT_STOPPING || lifecycle->draining_handlers)
        return;
    lifecycle->draining_handlers = true;
    lifecycle->status_after_draining = status;
    report_change(lifecycle);
    loop_timer_set(&lifecycle->timeout, lifecycle->deadline);
    event_handlers_finish(lifecycle->config.handlers, since, on_handlers_drained, lifecycle);
}

static void on_timeout(void *context)
{
    struct lifecycle *lifecycle = context;
    struct agent_log *log = lifecycle->config.log;
    if (lifecycle->draining_handlers) {
        size_t count = event_handlers_log_running(lifecycle->config.handlers);
        agent_log_printf(log, LOG_LEVEL_WARN,
                         "agent: %zu event handlers still run; not waiting any longer", count);
        stop(lifecycle, lifecycle->status_after_draining);
        return;
    }
    agent_log_printf(log, LOG_LEVEL_WARN, "serf: timeout while waiting for graceful leave");
    stop(lifecycle, 1);
}

/* Tells the event handlers that `process` has requested the shutdown, and returns whether it
 * belongs to one of them. Such a script is waiting for the agent to exit, so the agent must not
 * wait for it. PID 1 waits anyway, because its exit kills every script. */
static bool note_requester(struct lifecycle *lifecycle, pid_t process)
{
    return getpid() != 1 && event_handlers_shutdown_requested(lifecycle->config.handlers, process);
}

/* --- shutting down --- */

static void on_jobs_stopped(void *context)
{
    struct lifecycle *lifecycle = context;
    void (*next)(struct lifecycle *lifecycle) = lifecycle->after_jobs;
    lifecycle->after_jobs = NULL;
    lifecycle->deadline = loop_now() + leave_timeout(lifecycle);
    if (lifecycle->phase == AGENT_LEAVING)
        next(lifecycle);
}

/* Jobs have stop timeouts of their own, so leave_timeout counts from when they have stopped. */
static void begin_shutdown(struct lifecycle *lifecycle, void (*next)(struct lifecycle *lifecycle))
{
    lifecycle->phase = AGENT_LEAVING;
    lifecycle->after_jobs = next;
    report_change(lifecycle);
    lifecycle->config.stop_jobs(lifecycle->config.context, on_jobs_stopped, lifecycle);
}

/* The coalesced events are now queued for their handlers. A script that had already run for longer
 * than leave_timeout when the shutdown began is probably stuck, and is not waited for. */
static void on_events_flushed(void *context, bool ok, uint32_t count, struct span error)
{
    struct lifecycle *lifecycle = context;
    uint64_t window = 2 * leave_timeout(lifecycle);
    (void)ok;
    (void)count;
    (void)error;
    drain_handlers(lifecycle, 1, lifecycle->deadline > window ? lifecycle->deadline - window : 0);
}

static void flush_events(struct lifecycle *lifecycle)
{
    loop_timer_set(&lifecycle->timeout, lifecycle->deadline);
    node_release_events(lifecycle->config.node, on_events_flushed, lifecycle);
}

void lifecycle_exit_without_leave(struct lifecycle *lifecycle)
{
    begin_shutdown(lifecycle, flush_events);
}

static void on_leave_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct lifecycle *lifecycle = context;
    (void)count;
    if (ok) {
        drain_handlers(lifecycle, 0, 0);
        return;
    }
    agent_log_alarm(lifecycle->config.log, LOG_LEVEL_ERR, "Error: %.*s", SPAN_PRINT(error));
    stop(lifecycle, 1);
}

static void start_leave(struct lifecycle *lifecycle)
{
    loop_timer_set(&lifecycle->timeout, lifecycle->deadline);
    node_leave(lifecycle->config.node, on_leave_done, lifecycle);
}

static void leave_and_exit(struct lifecycle *lifecycle)
{
    struct agent_log *log = lifecycle->config.log;
    agent_log_notice(log, "Gracefully shutting down agent...");
    agent_log_printf(log, LOG_LEVEL_INFO, "agent: requesting graceful leave from Serf");
    begin_shutdown(lifecycle, start_leave);
}

static const char *describe_stop(enum stop_reason reason)
{
    if (reason == STOP_RETRY_JOIN_EXHAUSTED)
        return "Error joining the cluster: no seed node could be joined within "
               "retry_max_attempts; check retry_join, or set retry_max_attempts to 0 to keep "
               "trying";
    if (reason == STOP_NAME_CONFLICT)
        return "Error: another member already has this node name; set a unique one with -node";
    return NULL;
}

void lifecycle_on_node_stopped(struct lifecycle *lifecycle, enum stop_reason reason)
{
    lifecycle->failure = describe_stop(reason);
    if (reason == STOP_RETRY_JOIN_EXHAUSTED && lifecycle->phase == AGENT_RUNNING) {
        lifecycle_exit_without_leave(lifecycle);
        return;
    }
    if (reason != STOP_RETRY_JOIN_EXHAUSTED)
        agent_log_printf(lifecycle->config.log, LOG_LEVEL_WARN,
                         "agent: Serf shutdown detected, quitting");
    stop(lifecycle, reason == STOP_NAME_CONFLICT ? EXIT_NAME_CONFLICT : 1);
}

/* --- signals --- */

static void on_signal_during_shutdown(struct lifecycle *lifecycle, int number, pid_t sender)
{
    if (number == SIGHUP)
        agent_log_printf(lifecycle->config.log, LOG_LEVEL_INFO,
                         "agent: SIGHUP ignored: the agent is stopping");
    else if (!note_requester(lifecycle, sender))
        stop(lifecycle, 1);
}

void lifecycle_on_signal(void *context, int number, pid_t sender)
{
    struct lifecycle *lifecycle = context;
    const struct agent_config *settings = lifecycle->config.settings;
    if (lifecycle->phase >= AGENT_LEAVING) {
        on_signal_during_shutdown(lifecycle, number, sender);
        return;
    }
    agent_log_notice(lifecycle->config.log, "Caught signal: %s",
                     number == SIGINT    ? "interrupt"
                     : number == SIGTERM ? "terminated"
                                         : "hangup");
    if (number == SIGHUP) {
        if (lifecycle->phase == AGENT_STARTING)
            lifecycle->reload_pending = true;
        else
            lifecycle->config.reload(lifecycle->config.context);
        return;
    }
    note_requester(lifecycle, sender);
    if (number == SIGINT ? !settings->skip_leave_on_interrupt : settings->leave_on_terminate)
        leave_and_exit(lifecycle);
    else
        lifecycle_exit_without_leave(lifecycle);
}

/* --- a leave requested over RPC --- */

static void on_client_leave_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct lifecycle *lifecycle = context;
    node_done *done = lifecycle->client_leave.done;
    lifecycle->client_leave.done = NULL;
    if (!ok && lifecycle->phase == AGENT_LEAVING) {
        lifecycle->phase = lifecycle->client_leave.previous_phase;
        loop_stop(lifecycle->config.loop); /* lets startup continue if -join has finished by now */
    }
    report_change(lifecycle);
    done(lifecycle->client_leave.context, ok, count, error);
}

static void start_client_leave(struct lifecycle *lifecycle)
{
    node_leave(lifecycle->config.node, on_client_leave_done, lifecycle);
}

void lifecycle_leave_for_client(struct lifecycle *lifecycle, const struct connection *client,
                                node_done *done, void *done_context)
{
    const struct lifecycle_config *config = &lifecycle->config;
    agent_log_printf(config->log, LOG_LEVEL_INFO, "agent: requesting graceful leave from Serf");
    if (event_handlers_running(config->handlers) > 0)
        note_requester(lifecycle, connection_remote_process(client));
    if (lifecycle->after_jobs) {
        done(done_context, false, 0, span_text("Leave already in progress"));
        return;
    }
    if (lifecycle->phase >= AGENT_LEAVING) { /* the node knows how to answer a second leave */
        node_leave(config->node, done, done_context);
        return;
    }
    lifecycle->client_leave.done = done;
    lifecycle->client_leave.context = done_context;
    lifecycle->client_leave.previous_phase = lifecycle->phase;
    begin_shutdown(lifecycle, start_client_leave);
}

void lifecycle_exit_after_leave(struct lifecycle *lifecycle)
{
    drain_handlers(lifecycle, 0, 0);
}

/* --- setup --- */

bool lifecycle_init(struct lifecycle *lifecycle, const struct lifecycle_config *config)
{
    *lifecycle = (struct lifecycle){.config = *config};
    return loop_timer_init(&lifecycle->timeout, config->loop, on_timeout, lifecycle);
}

void lifecycle_set_running(struct lifecycle *lifecycle)
{
    lifecycle->phase = AGENT_RUNNING;
    report_change(lifecycle);
    if (lifecycle->reload_pending)
        lifecycle->config.reload(lifecycle->config.context);
    lifecycle->reload_pending = false;
}

void lifecycle_fini(struct lifecycle *lifecycle)
{
    loop_timer_fini(&lifecycle->timeout);
}
