/* The init process of a container.
 *
 * The kernel does not deliver a signal to process 1 unless it has a handler, so an ordinary program
 * in that place ignores SIGTERM. Process 1 also inherits the container's orphans, which remain
 * zombies until it reaps them. */
#include "container_init.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* Collects the processes that have ended. If `child` is one of them, this process ends, too. */
static void collect(pid_t child)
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
    signal(SIGCHLD, SIG_DFL); /* when ignored, the kernel would collect the child and its status */
    pid_t child = fork();
    if (child <= 0) { /* without a child, process 1 has to do it all */
        sigprocmask(SIG_SETMASK, &before, NULL);
        return;
    }
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(&all, &info);
        if (number == SIGCHLD)
            collect(child);
        else if (number > 0 && info.si_code != SI_KERNEL) /* a terminal's go to both processes */
            kill(child, number);
    }
}
