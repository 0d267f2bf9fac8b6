/* Runs a program as a child in such a way that the parent seems to have been replaced by it, although
 * the parent sees how it ends. They share the process group, the terminal and all files. The parent
 * passes signals on, ends as the child has ended, and takes the child along if it is killed. */
#ifndef OS_FOREGROUND_CHILD_H
#define OS_FOREGROUND_CHILD_H

#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

struct foreground_child {
    pid_t pid;
    sigset_t signals; /* those that the parent has blocked */
    int wait_status;  /* as from waitpid, once it has ended */
};

/* Starts the program as program_execute would. Returns false, with errno set, if there can be no
 * child. The caller must have only one thread. */
bool foreground_child_start(struct foreground_child *child, char *const *arguments);

/* Passes signals on until `deadline` (loop_now time). Returns true if the child has ended first. */
bool foreground_child_wait(struct foreground_child *child, uint64_t deadline);

/* Returns the status of a child that has ended, as a shell would: 128 plus the number of a signal. */
int foreground_child_status(const struct foreground_child *child);

/* Ends this process with the child's exit status, or by the signal that has ended the child. */
[[noreturn]] void foreground_child_exit(const struct foreground_child *child);

#endif
