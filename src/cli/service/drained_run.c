/* Drains, runs the command, and ends the drain on every way out (see drained_run.h). */
#include "drained_run.h"

#include "agent_view.h"
#include "local_services.h"
#include "loop.h"
#include "process_group.h"
#include "stop_signals.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define STEP_NS (100 * NANOSECONDS_PER_MS)
/* Shorter than the 5 seconds that an event handler has between SIGTERM and SIGKILL. */
#define STOP_GRACE_NS (3 * NANOSECONDS_PER_S)
/* Longer than the 5 seconds that a healthy agent may take to broadcast the change. */
#define STALL_NOTICE_NS (6 * NANOSECONDS_PER_S)

enum { WATCHDOG_POLL_MS = 10 };

/* --- the drain --- */

static bool set_drain(const struct drained_run *run, struct rpc_client *client, bool enable,
                      struct buffer *error)
{
    const struct rpc_maintenance request = {.enable = enable,
                                            .reason = span_text(RPC_MAINTENANCE_TERMINATING),
                                            .service = span_text(run->service),
                                            .in_turn = getenv(ROLLOUT_VARIABLE) != NULL};
    return rpc_client_call(client, RPC_MAINTENANCE, &request, RPC_ANSWER_TIMEOUT_NS, NULL, error);
}

static bool has_temporary_entry(const struct drained_run *run, const json_t *report)
{
    const json_t *entry = local_services_maintenance(report, run->service);
    return strcmp(local_services_text(entry, "reason"), RPC_MAINTENANCE_TERMINATING) == 0;
}

/* An agent forgets the drain when it restarts, so this sets it again. */
static void keep_drain(const struct drained_run *run, struct rpc_client **client)
{
    struct rpc_open_failure failure;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (*client && client_wait(*client, loop_now(), &error))
        return;
    rpc_client_free(*client);
    *client =
        client_open(run->options, loop_now() + NANOSECONDS_PER_S, &failure, &error, IGNORED_ERROR);
    if (*client)
        set_drain(run, *client, true, &error);
}

static bool remove_entry(const struct drained_run *run, struct rpc_client *client,
                         struct buffer *error)
{
    SCOPED(json_decrefp) json_t *report = local_services_fetch(client, error);
    return report && (!has_temporary_entry(run, report) || set_drain(run, client, false, error));
}

/* A local agent that is stalled cannot even be connected to once its backlog is full. */
static bool is_stalled(const struct rpc_client *client, const struct rpc_open_failure *failure)
{
    if (client)
        return rpc_client_failure(client) == RPC_CLIENT_TIMED_OUT;
    return failure->code == RPC_OPEN_TIMED_OUT ||
           (failure->code == RPC_OPEN_CONNECT_FAILED && failure->local);
}

/* An agent that has exited has forgotten the drain, but a stalled one keeps it for however long the
 * stall lasts. */
static bool remove_entry_despite_stalls(const struct drained_run *run)
{
    for (;;) {
        struct rpc_open_failure failure;
        BUFFER(error, CLI_ERROR_SIZE_MAX);
        SCOPED(client_close)
        struct rpc_client *client =
            client_open(run->options, RPC_WAIT, &failure, &error, IGNORED_ERROR);
        if (client && remove_entry(run, client, &error))
            return true;
        if (!is_stalled(client, &failure))
            return false;
        poll(NULL, 0, STEP_NS / NANOSECONDS_PER_MS);
    }
}

/* --- signals --- */

/* The command may be halfway through a restart, so the drain has to stay. */
static void on_suspend(int number)
{
    static const char notice[] =
        "\nserf: the drain stays while this command is suspended; use fg or kill to end it\n";
    int error = errno;
    struct sigaction own;
    ssize_t written = write(STDERR_FILENO, notice, sizeof notice - 1);
    (void)written;
    sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, &own);
    raise(number);
    sigaction(number, &own, NULL);
    errno = error;
}

static void handle_suspension(void (*handler)(int))
{
    const struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART | SA_NODEFER};
    struct sigaction before;
    if (sigaction(SIGTSTP, NULL, &before) == 0 && before.sa_handler != SIG_IGN)
        sigaction(SIGTSTP, &action, NULL);
}

/* --- ending the drain --- */

/* A child process that ends the drain, even if we die first, as from SIGKILL. It waits for the end of
 * a pipe whose only writer we are. */
struct watchdog {
    pid_t pid;
    int pipe[2];
};

/* Returns false and sets errno on failure. Call watchdog_finish in either case. */
static bool watchdog_start(struct watchdog *watchdog, const struct drained_run *run)
{
    char byte;
    *watchdog = (struct watchdog){.pid = -1, .pipe = {-1, -1}};
    if (pipe2(watchdog->pipe, O_CLOEXEC) == 0)
        watchdog->pid = fork();
    if (watchdog->pid != 0) /* in its own group, it survives a SIGKILL to ours */
        return watchdog->pid > 0 && setpgid(watchdog->pid, watchdog->pid) == 0;
    close(watchdog->pipe[1]);
    /* It may outlive us, and must not keep a reader of our output waiting. */
    for (int descriptor = STDIN_FILENO; descriptor <= STDERR_FILENO; descriptor++)
        if (descriptor != watchdog->pipe[0])
            close(descriptor);
    _exit(read(watchdog->pipe[0], &byte, 1) == 0 && remove_entry_despite_stalls(run) ? 0 : 1);
}

/* After a signal, a user at the keyboard expects the prompt soon. A supervisor gets a longer wait,
 * because it may kill the watchdog as soon as we exit. */
static bool has_waited_enough(uint64_t waited)
{
    return stop_signal &&
           waited >= (stop_signal == SIGINT ? STALL_NOTICE_NS : RPC_ANSWER_TIMEOUT_NS);
}

enum watchdog_result { WATCHDOG_SUCCEEDED, WATCHDOG_FAILED, WATCHDOG_STILL_WAITING };

/* Makes the watchdog end the drain, and waits for it. */
static enum watchdog_result watchdog_finish(struct watchdog *watchdog)
{
    uint64_t start = loop_now();
    bool has_warned = false;
    int status = -1;
    for (size_t i = 0; i < 2 && watchdog->pipe[i] >= 0; i++)
        close(watchdog->pipe[i]);
    while (watchdog->pid > 0 && waitpid(watchdog->pid, &status, WNOHANG) == 0) {
        uint64_t waited = loop_now() - start;
        if (waited >= STALL_NOTICE_NS && !has_warned) {
            advise("waiting for the agent; the drain ends once it answers, even if you interrupt "
                   "this command");
            has_warned = true;
        }
        if (has_waited_enough(waited))
            return WATCHDOG_STILL_WAITING;
        poll(NULL, 0, WATCHDOG_POLL_MS);
    }
    return status == 0 ? WATCHDOG_SUCCEEDED : WATCHDOG_FAILED;
}

/* Replaces the connection, because the old one may have broken unnoticed. Returns false after
 * printing the reason. */
static bool end_drain(const struct drained_run *run, struct watchdog *watchdog,
                      struct rpc_client **client)
{
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    enum watchdog_result result = watchdog_finish(watchdog);
    rpc_client_free(*client);
    *client = result == WATCHDOG_STILL_WAITING ? NULL : client_options_connect(run->options);
    if (!*client)
        return false;
    if (result == WATCHDOG_SUCCEEDED || remove_entry(run, *client, &error))
        return true;
    client_error(run->options, "Error ending maintenance", &error);
    return false;
}

/* --- the command --- */

static bool must_hold_back(const struct drained_run *run, uint64_t drained_at)
{
    int64_t elapsed = (int64_t)(loop_now() - drained_at);
    return elapsed < run->delay || (elapsed < run->busy_limit && run->is_busy(run->context));
}

/* Returns the exit status. Prints nothing, because a blocked output must not prolong the drain. */
static int execute(const struct drained_run *run, struct rpc_client **client, struct buffer *error)
{
    const struct process_group_options options = {
        .command = run->command,
        .output = run->options->json_output ? STDERR_FILENO : STDOUT_FILENO};
    struct process_group group = {};
    for (uint64_t drained_at = loop_now(); !stop_signal && must_hold_back(run, drained_at);) {
        poll(NULL, 0, STEP_NS / NANOSECONDS_PER_MS);
        keep_drain(run, client);
    }
    if (!stop_signal && !process_group_start(&group, &options)) {
        buffer_printf(error, "the command could not be started: %s", strerror(errno));
        return 1;
    }
    while (!stop_signal && !process_group_wait(&group, loop_now() + STEP_NS))
        keep_drain(run, client);
    if (stop_signal) {
        process_group_stop(&group, STOP_GRACE_NS);
        buffer_printf(error, "interrupted by signal %d", (int)stop_signal);
        return 128 + stop_signal;
    }
    process_group_release(&group);
    if (group.status != 0 && !(group.status == 1 && run->command_prints_errors))
        buffer_printf(error, "the command exited with status %d", group.status);
    return group.status;
}

static int execute_drained(const struct drained_run *run, struct rpc_client **client)
{
    struct watchdog watchdog;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int status = 1;
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, the exit status would be lost */
    stop_signals_catch(stop_signals_record, SA_RESTART);
    handle_suspension(on_suspend);
    if (!watchdog_start(&watchdog, run))
        buffer_printf(&error, "cannot start a process: %s", strerror(errno));
    else if (set_drain(run, *client, true, &error))
        status = execute(run, client, &error);
    handle_suspension(SIG_DFL);
    /* Even a request that has failed may have taken effect. */
    bool has_ended = end_drain(run, &watchdog, client);
    stop_signals_catch(SIG_DFL, 0);
    if (status != 0) {
        if (error.size > 0)
            client_error(run->options, "Error", &error);
        return status;
    }
    return stop_signal ? 128 + stop_signal : !has_ended;
}

/* Maintenance that is still in effect is an operator's, and no failure of the command. */
static bool wait_for_health(const struct drained_run *run, struct rpc_client *client,
                            bool accept_standby, struct buffer *error)
{
    SCOPED(json_decrefp) json_t *report = local_services_fetch(client, error);
    if (!report)
        return false;
    const struct health_wait wait = {run->service, run->wait, accept_standby,
                                     run->hides_check_output};
    return local_services_maintenance(report, run->service) ||
           local_services_maintenance(report, NULL) || local_services_wait(client, &wait, error);
}

int drained_run(const struct drained_run *run, struct rpc_client **client)
{
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    SCOPED(json_decrefp) json_t *before = local_services_fetch(*client, &error);
    if (!before)
        return client_error(run->options, "Error querying agent", &error);
    if (has_temporary_entry(run, before)) {
        buffer_printf(&error,
                      "another serf maint -run or a shutdown hook is draining %s; try again when "
                      "it has finished",
                      run->service ? run->service : "this machine");
        return client_error(run->options, "Error", &error);
    }
    bool accept_standby = !run->service || local_services_is_standby(before, run->service);
    int status = execute_drained(run, client);
    if (status != 0 || run->wait <= 0)
        return status;
    uint64_t deadline = loop_now() + (uint64_t)run->wait;
    if (wait_for_health(run, *client, accept_standby, &error))
        return 0;
    /* An earlier failure is one of the agent, and says nothing about the application. */
    if (run->unhealthy_prefix && loop_now() >= deadline)
        return client_error(run->options, run->unhealthy_prefix, &error);
    return client_error(run->options, "Error waiting after maintenance", &error);
}
