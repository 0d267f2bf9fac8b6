/* One run of a handler's script: /bin/sh -c SCRIPT with the event on its standard input (docs/events.md).
 * Everything happens on the loop. */
#ifndef AGENT_INVOKE_H
#define AGENT_INVOKE_H

#include "buffer.h"
#include "loop.h"
#include "reaper.h"

enum {
    INVOKE_OUTPUT_SIZE_MAX = 8192, /* the last bytes of the output survive */
    INVOKE_ERROR_SIZE_MAX = 256,
};

struct invocation;

struct invocation_result {
    uint8_t status;          /* the exit status; 128 and the number of the signal that ended it */
    const char *ending;      /* "exit status 3", "signal: killed"; "" on success */
    const char *input_error; /* "write |1: broken pipe" when not all input was taken, else NULL */
    struct span output;      /* its end, when there was more than INVOKE_OUTPUT_SIZE_MAX */
    uint64_t output_size;    /* of all of it */
};

struct invocation_config {
    struct loop *loop;
    struct reaper *reaper;
    const char *script;  /* borrowed for the call */
    char **environment;  /* likewise */
    struct span input;   /* borrowed until the end */
    uint64_t slow_after; /* nanoseconds until the script is called slow */
    uint64_t time_limit; /* 0: none; then TERM for its process group */
    uint64_t grace;      /* from TERM to KILL */
    void *context;
    void (*slow)(void *context);    /* `slow_after` has passed, within the time limit; once */
    void (*overdue)(void *context); /* the time limit has passed; once */
    /* The process is gone and its output is at its end (a child of its own that keeps the output
     * open is waited for). The invocation is freed after this. */
    void (*ended)(void *context, const struct invocation_result *result);
};

/* NULL when it can't be started, with the reason ("fork/exec /bin/sh: no such file or directory")
 * in `error`, and errno. Calls nothing back from inside. */
struct invocation *invocation_start(const struct invocation_config *config, struct buffer *error);

/* The script and its children are one process group, which `kill -- -GROUP` ends. */
pid_t invocation_group(const struct invocation *invocation);

/* Whether this process is the script's: a part of it, started by it, or one that still has its
 * output, as a script has that goes on in the background. */
bool invocation_includes(const struct invocation *invocation, pid_t process);

/* From now on it may take as long as it likes. */
void invocation_lift_limit(struct invocation *invocation);

/* Leaves the process to itself, and what it still says is thrown away; nothing is called back. NULL
 * is ignored. */
void invocation_abandon(struct invocation *invocation);

#endif
