/* How an agent stops (docs/install.md). INT leaves the cluster first; TERM does so only
 * with leave_on_terminate; a second one ends it immediately, unless an event handler sent it.
 * Whichever way, events that came before still reach their handlers. Status 0 means that the
 * cluster has been told, 3 that our name is somebody else's; everything else is 1. */
#include "agent_state.h"

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

static const int signal_numbers[] = {SIGINT, SIGTERM, SIGHUP};

/* Ends the loop; the process will exit with this status. */
static void stop(struct agent *agent, int status)
{
    if (agent->phase != AGENT_STOPPING)
        agent->status = status;
    agent->phase = AGENT_STOPPING;
    agent_service_tell(agent);
    loop_stop(agent->loop);
}

/* --- event handlers at the end --- */

static void on_finished(void *context)
{
    struct agent *agent = context;
    stop(agent, agent->end_status);
}

/* Waits for scripts that began after `since`, at most for the time that a leave may take. */
static void finish_handlers(struct agent *agent, int status, uint64_t since)
{
    if (agent->phase == AGENT_STOPPING || agent->finishing)
        return;
    agent->finishing = true;
    agent->end_status = status;
    agent_service_tell(agent);
    loop_timer_set(&agent->leave_timer, agent->leave_deadline);
    event_handlers_finish(agent->handlers, since, on_finished, agent);
}

static void leave_timed_out(void *context)
{
    struct agent *agent = context;
    if (agent->finishing) {
        size_t count = event_handlers_log_running(agent->handlers);
        agent_log_printf(agent->log, LOG_LEVEL_WARN,
                         "agent: %zu event handlers still run; not waiting any longer", count);
        stop(agent, agent->end_status);
        return;
    }
    agent_log_printf(agent->log, LOG_LEVEL_WARN, "serf: timeout while waiting for graceful leave");
    stop(agent, 1);
}

/* As process 1 the agent takes all scripts with it, so that none can outlive it. */
static bool asked_by_script(struct agent *agent, pid_t process)
{
    return getpid() != 1 && event_handlers_shutdown_requested(agent->handlers, process);
}

/* --- signals --- */

static void begin_end(struct agent *agent)
{
    agent->phase = AGENT_LEAVING;
    agent->leave_deadline = loop_now() + (uint64_t)agent->config.leave_timeout;
    loop_timer_set(&agent->leave_timer, agent->leave_deadline);
}

/* A script that has run for longer than a leave may take does not delay an end without one. */
static void events_released(void *context, bool ok, uint32_t count, struct span error)
{
    struct agent *agent = context;
    uint64_t patience = 2 * (uint64_t)agent->config.leave_timeout;
    (void)ok;
    (void)count;
    (void)error;
    finish_handlers(agent, 1,
                    agent->leave_deadline > patience ? agent->leave_deadline - patience : 0);
}

void agent_stop_without_leave(struct agent *agent)
{
    begin_end(agent);
    node_release_events(agent->node, events_released, agent);
}

static void signal_leave_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct agent *agent = context;
    (void)count;
    if (!ok)
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "Error: %.*s", SPAN_PRINT(error));
    if (ok)
        finish_handlers(agent, 0, 0);
    else
        stop(agent, 1);
}

static void leave_by_signal(struct agent *agent)
{
    agent_log_notice(agent->log, "Gracefully shutting down agent...");
    agent_log_printf(agent->log, LOG_LEVEL_INFO, "agent: requesting graceful leave from Serf");
    begin_end(agent);
    agent_service_tell(agent);
    node_leave(agent->node, signal_leave_done, agent);
}

static void reload(struct agent *agent)
{
    service_manager_notify(agent->service, SERVICE_RELOADING, "Reloading the configuration");
    agent_reload(agent);
    agent_service_tell(agent);
}

/* A hangup asks for a reload, which an agent at its end does not need. */
static void signalled_at_end(struct agent *agent, int number, pid_t sender)
{
    if (number == SIGHUP)
        agent_log_printf(agent->log, LOG_LEVEL_INFO,
                         "agent: SIGHUP ignored: the agent is stopping");
    else if (!asked_by_script(agent, sender))
        stop(agent, 1);
}

static void signalled(struct agent *agent, int number, pid_t sender)
{
    if (agent->phase == AGENT_LEAVING || agent->phase == AGENT_STOPPING) {
        signalled_at_end(agent, number, sender);
        return;
    }
    agent_log_notice(agent->log, "Caught signal: %s",
                     number == SIGINT    ? "interrupt"
                     : number == SIGTERM ? "terminated"
                                         : "hangup");
    bool starting = agent->phase == AGENT_STARTING;
    agent->reload_due = starting && number == SIGHUP;
    if (agent->reload_due)
        return;
    if (number == SIGHUP) {
        reload(agent);
        return;
    }
    asked_by_script(agent, sender);
    if (number == SIGINT ? !agent->config.skip_leave_on_interrupt
                         : agent->config.leave_on_terminate)
        leave_by_signal(agent);
    else
        agent_stop_without_leave(agent);
}

void agent_signals_catch_up(struct agent *agent)
{
    if (agent->reload_due)
        reload(agent);
    agent->reload_due = false;
}

/* The descriptor names each signal's sender. One a turn, so that they stay in order. */
static void on_signals(void *context)
{
    struct agent *agent = context;
    struct signalfd_siginfo info;
    if (read(agent->signals.descriptor, &info, sizeof info) == sizeof info)
        signalled(agent, (int)info.ssi_signo, info.ssi_code <= 0 ? (pid_t)info.ssi_pid : 0);
}

/* Event handlers do not inherit the mask (process.h). */
static sigset_t hold_signals(void)
{
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < sizeof signal_numbers / sizeof signal_numbers[0]; i++)
        sigaddset(&set, signal_numbers[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return set;
}

void agent_signals_hold(void)
{
    signal(SIGXFSZ, SIG_IGN); /* a file that may not grow is an error value, as a full disk is */
    sigset_t hangup;
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    sigprocmask(SIG_BLOCK, &hangup, NULL);
    if (getpid() == 1)
        hold_signals();
}

bool agent_signals_init(struct agent *agent)
{
    /* Writes to a peer that is gone fail instead; USR1 and USR2 would end the process. */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
    if (!loop_timer_init(&agent->leave_timer, agent->loop, leave_timed_out, agent))
        return false;
    sigset_t set = hold_signals();
    for (size_t i = 0; i < sizeof signal_numbers / sizeof signal_numbers[0]; i++)
        signal(signal_numbers[i], SIG_DFL); /* one that is ignored never comes */
    int descriptor = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    if (descriptor < 0)
        return false;
    return loop_watch_init(&agent->signals, agent->loop, descriptor, on_signals, agent) &&
           loop_watch_set(&agent->signals, LOOP_READ);
}

/* Signals stay blocked: a late one must not replace the agent's own exit status. */
void agent_signals_fini(struct agent *agent)
{
    if (agent->signals.event) {
        loop_watch_fini(&agent->signals);
        close(agent->signals.descriptor);
    }
    loop_timer_fini(&agent->leave_timer);
}

/* --- RPC --- */

static void rpc_leave_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct agent *agent = context;
    node_done *done = agent->leave_done;
    void *done_context = agent->leave_context;
    agent->leave_done = NULL;
    if (!ok && agent->phase == AGENT_LEAVING) {
        agent->phase = agent->phase_before;
        loop_stop(agent->loop); /* a start may have waited for this */
    }
    agent_service_tell(agent);
    done(done_context, ok, count, error);
}

void agent_rpc_leave(void *context, const struct connection *client, node_done *done,
                     void *done_context)
{
    struct agent *agent = context;
    agent_log_printf(agent->log, LOG_LEVEL_INFO, "agent: requesting graceful leave from Serf");
    if (event_handlers_running(agent->handlers) > 0)
        asked_by_script(agent, connection_remote_process(client));
    if (agent->phase >= AGENT_LEAVING) { /* the node knows what to answer to a second leave */
        node_leave(agent->node, done, done_context);
        return;
    }
    agent->phase_before = agent->phase;
    agent->phase = AGENT_LEAVING;
    agent->leave_deadline = loop_now() + (uint64_t)agent->config.leave_timeout;
    agent->leave_done = done;
    agent->leave_context = done_context;
    agent_service_tell(agent);
    node_leave(agent->node, rpc_leave_done, agent);
}

void agent_rpc_left(void *context)
{
    finish_handlers(context, 0, 0);
}

void agent_node_stopped(void *context, enum stop_reason reason)
{
    struct agent *agent = context;
    if (reason == STOP_RETRY_JOIN_EXHAUSTED && agent->phase == AGENT_RUNNING) {
        agent_stop_without_leave(agent);
        return;
    }
    if (reason != STOP_RETRY_JOIN_EXHAUSTED)
        agent_log_printf(agent->log, LOG_LEVEL_WARN, "agent: Serf shutdown detected, quitting");
    stop(agent, reason == STOP_NAME_CONFLICT ? EXIT_NAME_CONFLICT : 1);
}
