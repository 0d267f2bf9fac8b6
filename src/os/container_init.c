/* The init process of a container.
 *
 * The kernel does not deliver a signal to process 1 unless it has a handler, so an ordinary program
 * in that place ignores SIGTERM. Process 1 also inherits the container's orphans, which remain
 * zombies until it reaps them. */
#include "container_init.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* Reaps all processes that have exited. If `child` is among them, exits with its status. */
static void reap_all(pid_t child)
{
    int status;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
        if (ended == child)
            _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

void container_init_fork(void)
{
    sigset_t all, before;
    if (getpid() != 1)
        return;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    signal(SIGCHLD, SIG_DFL); /* if SIGCHLD is ignored, the kernel discards the child's status */
    pid_t child = fork();
    if (child <= 0) { /* if fork failed, the program continues as process 1 */
        sigprocmask(SIG_SETMASK, &before, NULL);
        return;
    }
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(&all, &info);
        if (number == SIGCHLD)
            reap_all(child);
        else if (number > 0 && info.si_code != SI_KERNEL) /* the terminal already signals both */
            kill(child, number);
    }
}
