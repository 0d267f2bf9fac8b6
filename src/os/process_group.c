/* Runs, waits for and stops a shell command's process group.
 *
 * PR_SET_PDEATHSIG reaches only the shell, so the group is also tied to us by a lifeline: a pipe
 * whose read end the command inherits, set up for signal-driven I/O with SIGKILL as the signal and
 * the group as the recipient. We hold the only write end. When we die it closes, which is an I/O
 * event on the read end, and the kernel sends the signal. */
#include "process_group.h"

#include "loop.h"
#include "program.h"
#include "time_units.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LIFELINE_DESCRIPTOR_MIN = 64, /* above the numbers that scripts redirect */
    POLL_STEP_MAX_MS = 32,
};

/* A killed process can linger, in uninterruptible sleep or as another parent's zombie. */
#define KILL_WAIT_NS NANOSECONDS_PER_S

static void close_if_open(int *descriptor)
{
    if (*descriptor >= 0)
        close(*descriptor);
    *descriptor = -1;
}

/* --- starting --- */

static void arm_lifeline(int read_end)
{
    fcntl(read_end, F_SETOWN, -getpid());
    fcntl(read_end, F_SETSIG, SIGKILL);
    fcntl(read_end, F_SETFL, O_ASYNC);
    if (fcntl(read_end, F_DUPFD, LIFELINE_DESCRIPTOR_MIN) < 0)
        fcntl(read_end, F_SETFD, 0);
}

/* A signal that was already ignored when we started, as under nohup, stays ignored. */
static void reset_signals(void)
{
    struct sigaction old;
    sigset_t none;
    for (int number = 1; number < NSIG; number++)
        if (number == SIGPIPE || number == SIGTTOU ||
            (sigaction(number, NULL, &old) == 0 && old.sa_handler != SIG_IGN))
            signal(number, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

[[noreturn]] static void execute(const struct process_group_options *options, pid_t parent,
                                 int lifeline, int input)
{
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    arm_lifeline(lifeline);
    if (input >= 0)
        dup2(input, STDIN_FILENO);
    dup2(options->output, STDOUT_FILENO);
    if (options->errors_to_output)
        dup2(options->output, STDERR_FILENO);
    reset_signals();
    if (getppid() != parent)
        _exit(STATUS_NOT_EXECUTABLE);
    if (options->program)
        _exit(program_execute(options->program));
    execl("/bin/sh", "sh", "-c", options->command, "sh", options->argument, (char *)NULL);
    _exit(program_report_failure("/bin/sh", errno));
}

/* The command need not read its input, so a closed pipe is no error. */
static void feed_input(struct process_group *group)
{
    while (group->input >= 0 && group->unsent.size > 0) {
        ssize_t size = write(group->input, group->unsent.data, group->unsent.size);
        if (size < 0 && errno == EAGAIN)
            return;
        group->unsent = size < 0 ? SPAN_EMPTY : span_from(group->unsent, (size_t)size);
    }
    close_if_open(&group->input);
}

bool process_group_start(struct process_group *group, const struct process_group_options *options)
{
    assert(group->id == 0);
    int input[2] = {-1, -1};
    pid_t parent = getpid(), child = -1;
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before); /* a handler may stop the group */
    *group = (struct process_group){.lifeline = {-1, -1}, .input = -1, .terminal = -1};
    if (pipe2(group->lifeline, O_CLOEXEC) == 0 && (!options->input || pipe2(input, O_CLOEXEC) == 0))
        child = fork();
    if (child == 0)
        execute(options, parent, group->lifeline[0], input[0]);
    int error = errno;
    close_if_open(&input[0]);
    group->input = input[1];
    if (child > 0) {
        setpgid(child, child); /* whichever of the two processes runs first */
        group->id = child;
    } else {
        process_group_release(group);
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (child > 0 && options->input) {
        fcntl(group->input, F_SETFL, O_NONBLOCK);
        group->unsent = *options->input;
        feed_input(group);
    }
    errno = error;
    return child > 0;
}

/* --- the terminal --- */

/* The kernel stops a background group that reads the terminal, as sudo does for a password. */
static void lend_terminal(struct process_group *group)
{
    group->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (group->terminal < 0 || tcgetpgrp(group->terminal) != getpgrp() ||
        tcsetpgrp(group->terminal, group->id) != 0) {
        close_if_open(&group->terminal);
        return;
    }
    group->wants_terminal = false;
    kill(-group->id, SIGCONT);
}

static void reclaim_terminal(struct process_group *group)
{
    if (group->terminal < 0)
        return;
    void (*before)(int) = signal(SIGTTOU, SIG_IGN);
    tcsetpgrp(group->terminal, getpgrp());
    signal(SIGTTOU, before);
    close_if_open(&group->terminal);
}

/* Ctrl-Z reaches only the group that has the terminal, but the user's shell is waiting for ours.
 * If there is no such shell, the kernel discards the signal, and the command just continues. */
static void suspend_with(struct process_group *group)
{
    reclaim_terminal(group);
    kill(0, SIGTSTP);
    lend_terminal(group);
    if (group->terminal < 0) /* we were resumed in the background */
        kill(-group->id, SIGCONT);
}

static void on_stopped(struct process_group *group, int signal_number)
{
    if (signal_number == SIGTTIN || signal_number == SIGTTOU)
        group->wants_terminal = group->terminal < 0;
    else if (group->terminal >= 0)
        suspend_with(group);
}

/* --- waiting and stopping --- */

static void reap(struct process_group *group)
{
    int status;
    for (pid_t pid; (pid = waitpid(-group->id, &status, WNOHANG | WUNTRACED)) > 0;) {
        if (WIFSTOPPED(status)) {
            on_stopped(group, WSTOPSIG(status));
        } else if (pid == group->id) {
            group->exited = true;
            group->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
    }
    /* The shell has moved to another group, or SIGCHLD is ignored and the kernel has reaped it. */
    if (!group->exited && errno == ECHILD && waitpid(group->id, NULL, WNOHANG) != 0)
        group->exited = true;
}

static bool has_exited(struct process_group *group)
{
    errno = 0;
    reap(group);
    if (group->wants_terminal)
        lend_terminal(group);
    return group->exited;
}

static bool is_gone(struct process_group *group)
{
    return has_exited(group) && kill(-group->id, 0) != 0 && errno == ESRCH;
}

/* Nothing signals that a group has become empty, so this polls, quickly at first. */
static bool wait_until(struct process_group *group, bool (*is_done)(struct process_group *),
                       uint64_t deadline)
{
    for (int step = 1;; step = step < POLL_STEP_MAX_MS ? 2 * step : step) {
        feed_input(group);
        if (is_done(group))
            return true;
        if (loop_now() >= deadline)
            return false;
        poll(&(struct pollfd){.fd = group->input, .events = POLLOUT}, 1, step);
    }
}

bool process_group_wait(struct process_group *group, uint64_t deadline)
{
    assert(group->id > 0);
    return wait_until(group, has_exited, deadline);
}

bool process_group_stop(struct process_group *group, uint64_t grace)
{
    if (group->id == 0)
        return true;
    /* Orphans become our children, because a container's process 1 may never reap them. */
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    kill(-group->id, SIGTERM);
    kill(-group->id, SIGCONT);
    bool obeyed = wait_until(group, is_gone, loop_now() + grace);
    if (!obeyed) {
        kill(-group->id, SIGKILL);
        wait_until(group, is_gone, loop_now() + KILL_WAIT_NS);
    }
    prctl(PR_SET_CHILD_SUBREAPER, 0);
    process_group_release(group);
    return obeyed;
}

void process_group_release(struct process_group *group)
{
    reclaim_terminal(group);
    group->id = 0;
    if (group->lifeline[0] >= 0)
        fcntl(group->lifeline[0], F_SETFL, 0);
    close_if_open(&group->lifeline[0]);
    close_if_open(&group->lifeline[1]);
    close_if_open(&group->input);
}
