/* Waits for a child with its signals blocked, so that no handler is needed (see foreground_child.h). */
#include "foreground_child.h"

#include "loop.h"
#include "program.h"
#include "time_units.h"

#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int STATUS_SIGNALED = 128;

bool foreground_child_start(struct foreground_child *child, char *const *arguments)
{
    static const int awaited[] = {SIGCHLD, SIGHUP,  SIGINT,  SIGQUIT,
                                  SIGTERM, SIGUSR1, SIGUSR2, SIGALRM};
    sigset_t before;
    pid_t parent = getpid();
    sigemptyset(&child->signals);
    for (size_t i = 0; i < sizeof awaited / sizeof *awaited; i++)
        sigaddset(&child->signals, awaited[i]);
    signal(SIGCHLD, SIG_DFL); /* If it were ignored, the kernel would discard the exit status. */
    sigprocmask(SIG_BLOCK, &child->signals, &before);
    child->pid = fork();
    if (child->pid != 0)
        return child->pid > 0;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(EXIT_FAILURE);
    sigprocmask(SIG_SETMASK, &before, NULL);
    _exit(program_execute(arguments));
}

/* The terminal sends the signals of its keys to the whole process group, so the child has those. */
static bool is_for_child(const siginfo_t *info)
{
    bool is_from_key =
        info->si_code == SI_KERNEL && (info->si_signo == SIGINT || info->si_signo == SIGQUIT);
    return info->si_signo != SIGCHLD && !is_from_key;
}

bool foreground_child_wait(struct foreground_child *child, uint64_t deadline)
{
    while (waitpid(child->pid, &child->wait_status, WNOHANG) != child->pid) {
        siginfo_t info;
        uint64_t now = loop_now();
        if (now >= deadline)
            return false;
        const struct timespec timeout = {.tv_sec = (time_t)((deadline - now) / NANOSECONDS_PER_S),
                                         .tv_nsec = (long)((deadline - now) % NANOSECONDS_PER_S)};
        if (sigtimedwait(&child->signals, &info, &timeout) > 0 && is_for_child(&info))
            kill(child->pid, info.si_signo);
    }
    return true;
}

int foreground_child_status(const struct foreground_child *child)
{
    return WIFSIGNALED(child->wait_status) ? STATUS_SIGNALED + WTERMSIG(child->wait_status)
                                           : WEXITSTATUS(child->wait_status);
}

void foreground_child_exit(const struct foreground_child *child)
{
    if (WIFSIGNALED(child->wait_status)) {
        sigset_t fatal;
        sigemptyset(&fatal);
        sigaddset(&fatal, WTERMSIG(child->wait_status));
        prctl(PR_SET_DUMPABLE, 0); /* A core dump of this process would only mislead. */
        signal(WTERMSIG(child->wait_status), SIG_DFL);
        sigprocmask(SIG_UNBLOCK, &fatal, NULL);
        raise(WTERMSIG(child->wait_status));
    }
    exit(foreground_child_status(child));
}
