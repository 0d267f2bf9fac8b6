/* Children that ended. As process 1 of a container, this process also inherits everybody's orphans
 * and must collect them, or they stay as zombies.
 *
 * A process's number, and that of the group it leads, is its own until it is collected, and may be
 * another's right after. So a child that ended is collected by its owner, with child_unwatch: until
 * then a signal to its group reaches what the child started, or nobody. */
#ifndef OS_PROCESS_H
#define OS_PROCESS_H

#include <sys/types.h>

#include "endpoint.h"
#include "loop.h"

struct reaper;

/* `status` as waitpid gives it. */
typedef void child_ended(void *context, int status);

struct child {
    struct child *next, **link;
    pid_t pid;
    bool ended; /* and still there */
    child_ended *callback;
    void *context;
};

/* Watches for SIGCHLD, which stays blocked from then on. Children without a watch are left alone, unless this is process 1 or
 * `orphans` is set: then every child is collected. NULL when memory is out. One per process. */
struct reaper *reaper_new(struct loop *loop, bool orphans);
void reaper_free(struct reaper *reaper);

/* Calls back from the loop, once, when the child has ended. To be called in the same turn in which
 * the child was made. */
void reaper_watch(struct reaper *reaper, struct child *child, pid_t pid, child_ended *callback,
                  void *context);
/* Collects the child if it has ended; its number must not be used any more. One that runs is left
 * to itself. A second call does nothing. */
void child_unwatch(struct child *child);

/* --- process 1 of a container, for programs that were not written for this place --- */

/* As process 1, starts a child, and returns only there: the program goes on in it, where signals end
 * it as usual. Process 1 passes signals on to the child, collects the processes that others leave
 * behind, and ends with the child's status. As any other process, does nothing. To be called before
 * anything is opened or started. */
void container_init_fork(void);

/* --- the processes of this machine, or of this container, as /proc shows them --- */

enum { PROCESS_NAME_SIZE = 16 }; /* the kernel's own */

struct process_entry {
    pid_t pid, parent, group;
    char name[PROCESS_NAME_SIZE]; /* of its program, cut */
    bool ended;                   /* a zombie, which waits for its parent to collect it */
};

/* False when there is no such process, or /proc can't be read. */
bool process_find(pid_t pid, struct process_entry *entry);

/* Called for each process until it returns false. */
typedef bool process_visit(void *context, const struct process_entry *entry);

/* False when /proc can't be read. The time grows with the number of processes: about ten
 * microseconds each. */
bool process_visit_all(process_visit *visit, void *context);

/* The process that has the TCP socket with these addresses, as it sees them. 0 when it is on
 * another machine, or may not be looked at. Reads /proc, which takes milliseconds. */
pid_t socket_owner(const struct endpoint *local, const struct endpoint *remote);

/* --- children that are watched ---
 *
 * Starts a program with pipes to its standard input and from its output. The reaper tells its end. */

struct child_program {
    const char *path;             /* no search along PATH */
    const char *const *arguments; /* the program's own name first, NULL last */
    char *const *environment;     /* all of it, NULL last */
    struct span input;            /* for its standard input: see `written` */
};

/* The parent's ends: non-blocking, and closed in every other program that is started. */
struct child_pipes {
    int input;  /* what is written here is the child's standard input */
    int output; /* what it says on standard output and standard error comes here, in one stream */
    /* Bytes of `program.input` that stand in the pipe already: as many as it holds, written before
     * the program begins, so that one that does not care for them can't break the pipe. */
    size_t written;
};

/* Starts the program, in the present directory, as the leader of a process group of its own, with
 * no signal blocked or ignored, and with no descriptors but its three. Returns its process id; the
 * pipes are then the caller's to close. -1 with errno when it can't be started. Waits for nothing
 * but the system's loading of the program. */
pid_t child_start(const struct child_program *program, struct child_pipes *pipes);

/* Hands the reading end of a child's output to a process of its own, which throws away what comes,
 * so that the child can still write when this process has ended. The descriptor stays the
 * caller's. Where no such process can be started, the child's next write fails. */
void child_discard_output(int output);

/* Raises the number of descriptors that this process may open to the hard limit, as Go does for Serf.
 * Service managers and shells set a low soft limit, because old programs can't count further than
 * 1,024. Children get the limit that this process began with. */
void descriptor_limit_raise(void);

/* Runs a shell command, whose $1 is `argument` (NULL: none), and waits for its end. `input` is its
 * standard input (NULL: that of this process), `output` the descriptor for its standard output.
 * Returns the status that a shell would give, or -1 with errno. For commands, not for the agent. */
int child_run_shell(const char *command, const char *argument, const struct span *input,
                    int output);

#endif
