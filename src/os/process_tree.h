/* A long-running shell command together with all of its descendants, even those that have left its
 * process group, as `timeout`, `su` and daemons do.
 *
 * The calling process becomes a subreaper, so an orphan stays its descendant, and the tree is gone
 * exactly when it has no children left. It must therefore have no other children. If it dies
 * without stopping the tree, the kernel kills the process groups that it has seen there.
 *
 * A graceful stop goes from the outside in, one process group at a time. A worker that runs each
 * task in a group of its own can then let the task finish. What a wrapper has started gets its
 * SIGTERM as soon as the wrapper has exited. A daemon, which detached on its own, may still be in
 * use, and waits for the command's group. */
#ifndef OS_PROCESS_TREE_H
#define OS_PROCESS_TREE_H

#include "process_group.h"

enum { TREE_GROUPS_MAX = 64 }; /* that die with the caller, besides the command's own */

struct tied_group {
    pid_t id;
    int lifeline[2];
};

struct group_set {
    pid_t *ids; /* owned */
    size_t count;
};

/* The progress of a graceful stop. It is zeroed while there is none. */
struct tree_stop {
    uint64_t started, next_scan;
    struct group_set attached;   /* still had their parent when the stop began */
    struct group_set terminated; /* have been sent SIGTERM */
};

/* A zeroed struct has no tree. */
struct process_tree {
    struct process_group command; /* its `id` is 0 exactly if there is no tree */
    uint64_t started;
    uint64_t next_scan;             /* for new process groups */
    bool descendant_wants_terminal; /* at the last scan */
    struct tied_group groups[TREE_GROUPS_MAX];
    size_t group_count;
    struct tree_stop stop;
    struct {
        pid_t pid; /* 0 if it is not known */
        char name[16];
    } survivor; /* a process that was still there when this tree was last signaled */
};

/* Returns false and sets errno on failure. */
bool process_tree_start(struct process_tree *tree, const struct process_group_options *options);

/* Reaps the processes that have exited, and returns whether the shell is among them; its status is
 * then in `command.status`. It does not block. Call it about once a second. */
bool process_tree_poll(struct process_tree *tree);

/* Returns whether the kernel has stopped a process of the tree, because it used the terminal from the
 * background. If that process is not a child of the caller, this can take ten seconds to notice. */
bool process_tree_wants_terminal(const struct process_tree *tree);

/* Sends SIGTERM to the process groups, in the order described above. Returns whether the tree is
 * gone within `timeout` nanoseconds. If not, another call continues the stop, and signals no group
 * twice. */
bool process_tree_terminate(struct process_tree *tree, uint64_t timeout);

/* Sends SIGKILL to every process, and returns whether the tree is gone within `timeout`. A process
 * survives that if it belongs to another user or is in uninterruptible sleep; see `survivor`. */
bool process_tree_kill(struct process_tree *tree, uint64_t timeout);

#endif
