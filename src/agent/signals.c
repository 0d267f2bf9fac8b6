/* The agent's signal mask and signalfd. Event handlers do not inherit either, because child.h
 * resets all signals in a new process. */
#include "signals.h"

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

static const int watched[] = {SIGINT, SIGTERM, SIGHUP};

static sigset_t block_watched(void)
{
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < sizeof watched / sizeof *watched; i++)
        sigaddset(&set, watched[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return set;
}

void signals_block_for_startup(void)
{
    sigset_t hangup;
    signal(SIGXFSZ, SIG_IGN); /* a file size limit becomes a write error, like a full disk */
    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    sigprocmask(SIG_BLOCK, &hangup, NULL);
    if (getpid() == 1)
        block_watched();
}

/* Reads one signal per loop iteration, so that each takes effect before the next is handled. */
static void on_readable(void *context)
{
    struct signal_watch *signals = context;
    struct signalfd_siginfo info;
    if (read(signals->watch.descriptor, &info, sizeof info) == sizeof info)
        signals->callback(signals->context, (int)info.ssi_signo,
                          info.ssi_code <= 0 ? (pid_t)info.ssi_pid : 0);
}

bool signal_watch_init(struct signal_watch *signals, struct loop *loop, signal_callback *callback,
                       void *context)
{
    signal(SIGPIPE, SIG_IGN); /* a write to a closed connection fails with EPIPE instead */
    signal(SIGUSR1, SIG_IGN); /* by default, these two would kill the agent */
    signal(SIGUSR2, SIG_IGN);
    sigset_t set = block_watched();
    /* A shell starts background jobs with SIGINT ignored. Undo whatever the parent has set. */
    for (size_t i = 0; i < sizeof watched / sizeof *watched; i++)
        signal(watched[i], SIG_DFL);
    signals->callback = callback;
    signals->context = context;
    int descriptor = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    return descriptor >= 0 &&
           loop_watch_init(&signals->watch, loop, descriptor, on_readable, signals) &&
           loop_watch_set(&signals->watch, LOOP_READ);
}

void signal_watch_fini(struct signal_watch *signals)
{
    if (!signals->watch.loop)
        return;
    loop_watch_fini(&signals->watch);
    close(signals->watch.descriptor);
}
