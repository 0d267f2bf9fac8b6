/* Reaps children when a signalfd reports SIGCHLD.
 *
 * Signals coalesce, so one SIGCHLD can stand for several children, and every watched child is
 * polled by its PID. Only orphan reaping waits for "any child", because that could steal a child
 * from a library.
 *
 * waitid(P_ALL, WNOWAIT) keeps returning the same zombie. If that is a watched child whose owner
 * still needs it, it hides all others, and orphans are found through /proc instead. */
#include "reaper.h"

#include "list.h"
#include "process_table.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CORE_DUMPED = 0x80 };

struct reaper {
    struct loop_watch signals; /* a signalfd of SIGCHLD */
    struct child *children;
    bool orphans;
};

/* Converts the result of waitid into the status encoding of waitpid. */
static int wait_status(const siginfo_t *info)
{
    if (info->si_code == CLD_EXITED)
        return (info->si_status & 0xff) << 8;
    return info->si_status | (info->si_code == CLD_DUMPED ? CORE_DUMPED : 0);
}

/* Returns whether a child selected by `which` and `pid` has exited, without reaping it. */
static bool has_ended(idtype_t which, pid_t pid, siginfo_t *info)
{
    *info = (siginfo_t){};
    return waitid(which, (id_t)pid, info, WEXITED | WNOHANG | WNOWAIT) == 0 && info->si_pid > 0;
}

static bool is_watched(const struct reaper *reaper, pid_t pid)
{
    const struct child *child = reaper->children;
    while (child && child->pid != pid)
        child = child->next;
    return child != NULL;
}

static bool reap_if_orphan(void *context, const struct process_entry *entry)
{
    if (entry->ended && entry->parent == getpid() && !is_watched(context, entry->pid))
        waitpid(entry->pid, NULL, WNOHANG);
    return true;
}

static void reap_orphans(struct reaper *reaper)
{
    siginfo_t info;
    while (has_ended(P_ALL, 0, &info)) {
        if (is_watched(reaper, info.si_pid)) {
            process_visit_all(reap_if_orphan, reaper);
            return;
        }
        waitpid(info.si_pid, NULL, WNOHANG);
    }
}

/* Returns a watched child whose exit has not been reported yet, or NULL. Each search starts from
 * the head of the list, because callbacks may change it. */
static struct child *next_ended(struct reaper *reaper, siginfo_t *info)
{
    struct child *child = reaper->children;
    while (child && (child->ended || !has_ended(P_PID, child->pid, info)))
        child = child->next;
    return child;
}

static void on_child(void *context)
{
    struct reaper *reaper = context;
    struct signalfd_siginfo signal_info;
    struct child *child;
    siginfo_t info;
    while (read(reaper->signals.descriptor, &signal_info, sizeof signal_info) > 0)
        ;
    while ((child = next_ended(reaper, &info))) {
        child->ended = true;
        child->callback(child->context, wait_status(&info));
    }
    if (reaper->orphans)
        reap_orphans(reaper);
}

struct reaper *reaper_new(struct loop *loop, bool orphans)
{
    struct reaper *reaper = calloc(1, sizeof *reaper);
    sigset_t child;
    if (!reaper)
        return NULL;
    reaper->orphans = orphans || getpid() == 1;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    signal(SIGCHLD, SIG_DFL); /* if SIGCHLD is ignored, the kernel reaps children itself */
    sigprocmask(SIG_BLOCK, &child, NULL);
    int descriptor = signalfd(-1, &child, SFD_NONBLOCK | SFD_CLOEXEC);
    if (descriptor >= 0 && loop_watch_init(&reaper->signals, loop, descriptor, on_child, reaper) &&
        loop_watch_set(&reaper->signals, LOOP_READ))
        return reaper;
    reaper->signals.descriptor = descriptor;
    reaper_free(reaper);
    return NULL;
}

void reaper_free(struct reaper *reaper)
{
    if (!reaper)
        return;
    while (reaper->children)
        child_unwatch(reaper->children);
    loop_watch_fini(&reaper->signals);
    if (reaper->signals.descriptor >= 0)
        close(reaper->signals.descriptor);
    free(reaper);
}

void reaper_watch(struct reaper *reaper, struct child *child, pid_t pid, child_ended *callback,
                  void *context)
{
    assert(pid > 0 && callback);
    *child = (struct child){.pid = pid, .callback = callback, .context = context};
    LIST_ADD(reaper->children, child);
}

void child_unwatch(struct child *child)
{
    if (!child->link)
        return;
    LIST_REMOVE(child);
    child->link = NULL;
    if (child->ended)
        waitpid(child->pid, NULL, WNOHANG);
}
