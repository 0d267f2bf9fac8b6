/* Reports the exit of child processes on the event loop, and reaps them. As process 1 of a
 * container, this process also inherits every orphan and must reap those too, or they remain
 * zombies.
 *
 * The kernel may reuse a PID, and the ID of the process group it leads, as soon as the process has
 * been reaped. A watched child therefore stays a zombie until its owner calls child_unwatch. Until
 * then, a signal to its group can only reach processes that the child started. */
#ifndef OS_REAPER_H
#define OS_REAPER_H

#include <sys/types.h>

#include "loop.h"

struct reaper;

/* Called when a child has exited. `status` is encoded as by waitpid(2). */
typedef void child_ended(void *context, int status);

/* A watch on one child. It is embedded in its owner, and its fields are private. */
struct child {
    struct child *next, **link;
    pid_t pid;
    bool ended; /* it has exited, but has not been reaped */
    child_ended *callback;
    void *context;
};

/* Creates the reaper; a process has at most one. SIGCHLD stays blocked from then on. Children
 * without a watch are left alone, unless this is process 1 or `orphans` is set: then they are
 * reaped. Returns NULL if memory or descriptors run out. */
struct reaper *reaper_new(struct loop *loop, bool orphans);

/* Unwatches all children and frees the reaper. NULL is ignored. */
void reaper_free(struct reaper *reaper);

/* Calls `callback` once, from the loop, when the child has exited. Call this in the loop turn that
 * started the child, before the reaper can mistake it for an orphan. */
void reaper_watch(struct reaper *reaper, struct child *child, pid_t pid, child_ended *callback,
                  void *context);

/* Removes the watch and reaps the child if it has exited, so its PID must not be used afterwards.
 * A child that is still running is left alone. A second call does nothing. */
void child_unwatch(struct child *child);

#endif
