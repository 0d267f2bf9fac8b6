/* Starts child processes: programs connected to pipes, whose exit the reaper reports
 * (reaper.h). */
#ifndef OS_CHILD_H
#define OS_CHILD_H

#include <sys/types.h>

#include "span.h"

struct child_program {
    const char *path;             /* PATH is not searched */
    const char *const *arguments; /* argv, including the program name; NULL-terminated */
    char *const *environment;     /* the complete environment; NULL-terminated */
    struct span input;            /* for standard input; see `written` in struct child_pipes */
};

/* The parent's ends of the pipes. Both are non-blocking and close-on-exec. */
struct child_pipes {
    int input;  /* writes to the child's standard input */
    int output; /* reads its standard output and standard error, as one stream */
    /* How many bytes of `program.input` are already in the pipe; the caller writes the rest. The
     * pipe is filled before the program starts, so that a program that exits without reading a
     * small input does not cause EPIPE. */
    size_t written;
};

/* Starts the program in the current directory, as the leader of a new process group, with no
 * signal blocked or ignored and with only the three standard descriptors open. Blocks until the
 * kernel has loaded the program. Returns the PID, and the caller must then close both pipes.
 * Returns -1 and sets errno if the program cannot be started. */
pid_t child_start(const struct child_program *program, struct child_pipes *pipes);

/* Starts a process that reads and discards a child's output, so that the child can keep writing
 * after we have exited. The caller still closes `output`. If that process cannot be started, the
 * child's next write fails. */
void child_discard_output(int output);

/* Raises the soft limit on open descriptors to the hard limit, as the Go runtime does for Serf.
 * Service managers and shells keep the soft limit at 1,024 for programs that use select(2), so
 * children started by child_start get the original limit back. */
void descriptor_limit_raise(void);

#endif
