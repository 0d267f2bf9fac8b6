/* A shell command that runs in a process group of its own and cannot outlive us.
 *
 * Stopping it reaches everything that the shell has started. If we die without stopping it, even
 * from SIGKILL, the kernel kills the group. The waits here block, so this is for CLI commands and
 * not for the agent. Times are those of loop_now.
 *
 * The group borrows our terminal if it needs it. If it is then suspended, as by Ctrl-Z, so is the
 * caller, and the two resume together. */
#ifndef OS_PROCESS_GROUP_H
#define OS_PROCESS_GROUP_H

#include <sys/types.h>

#include "span.h"

struct process_group_options {
    const char *command;  /* for /bin/sh -c */
    const char *argument; /* becomes $1, unless it is NULL */
    /* If set, this program and its arguments are executed instead, in the place of the shell. */
    char *const *program;
    /* Standard input, which must stay valid until the group is released. NULL passes on ours. */
    const struct span *input;
    int output;            /* the descriptor that becomes standard output */
    bool errors_to_output; /* it becomes standard error too */
};

/* A zeroed struct has no group. */
struct process_group {
    pid_t id;    /* also the shell's process ID; 0 if there is no group */
    bool exited; /* the shell has; other processes of the group may remain */
    int status;  /* once it has exited: as a shell reports it, so 128 + N for signal N */
    int lifeline[2];
    int input;           /* the pipe to standard input, or -1 once everything is written */
    struct span unsent;  /* the rest of the input */
    int terminal;        /* our terminal while the group has borrowed it, otherwise -1 */
    bool wants_terminal; /* it is stopped until we are in the foreground and can lend it */
};

/* Returns false and sets errno on failure. If there is input, the caller must ignore SIGPIPE. */
bool process_group_start(struct process_group *group, const struct process_group_options *options);

/* Feeds the input and waits for the shell to exit, until `deadline`. Returns whether it has exited.
 * A deadline of 0 only checks. */
bool process_group_wait(struct process_group *group, uint64_t deadline);

/* Sends SIGTERM to the group, and SIGKILL if any process is left after `grace` nanoseconds. Returns
 * once they are gone, with the group released, and says whether SIGTERM was enough. Does nothing
 * without a group. It is async-signal-safe. */
bool process_group_stop(struct process_group *group, uint64_t grace);

/* Forgets a group whose shell has exited. What it has started in the background keeps running. */
void process_group_release(struct process_group *group);

#endif
