/* Runs `/bin/sh -c SCRIPT` without blocking the loop: feeds its standard input, captures its
 * output, and enforces its time limit (docs/events.md). */
#ifndef AGENT_INVOKE_H
#define AGENT_INVOKE_H

#include "buffer.h"
#include "loop.h"
#include "reaper.h"

enum {
    INVOKE_OUTPUT_SIZE_MAX = 8192, /* only this many trailing bytes of output are kept */
    INVOKE_ERROR_SIZE_MAX = 256,
};

struct invocation;

struct invocation_result {
    uint8_t status;          /* the exit status, or 128 plus the fatal signal */
    const char *ending;      /* "exit status 3" or "signal: killed"; "" on success */
    const char *input_error; /* "write |1: broken pipe" if input was left unread; or NULL */
    struct span output;      /* the last INVOKE_OUTPUT_SIZE_MAX bytes at most */
    uint64_t output_size;    /* the total size, before truncation */
};

struct invocation_config {
    struct loop *loop;
    struct reaper *reaper;
    const char *script;  /* borrowed for the call */
    char **environment;  /* borrowed for the call */
    struct span input;   /* borrowed until the invocation ends */
    uint64_t slow_after; /* nanoseconds until `slow` is called */
    uint64_t time_limit; /* nanoseconds until its process group gets SIGTERM; 0 means never */
    uint64_t grace;      /* nanoseconds from SIGTERM to SIGKILL */
    void *context;
    void (*slow)(void *context);    /* called once, if `slow_after` passes before the time limit */
    void (*overdue)(void *context); /* called once, when the time limit passes */
    /* Called when the shell has exited and its output has reached end of file, so a background
     * child that keeps the output open is waited for. The invocation is freed afterwards. */
    void (*ended)(void *context, const struct invocation_result *result);
};

/* Starts the script. No callback is called from inside. On failure, returns NULL, sets errno, and
 * appends an error such as "fork/exec /bin/sh: no such file or directory". */
struct invocation *invocation_start(const struct invocation_config *config, struct buffer *error);

/* Returns the ID of the process group of the script and its children, as for `kill -- -GROUP`. */
pid_t invocation_group(const struct invocation *invocation);

/* Returns whether a process belongs to the script: it or one of its ancestors is the shell, is in
 * its process group, or still has its output open, as a daemonized child may. */
bool invocation_includes(const struct invocation *invocation, pid_t process);

/* Returns whether the shell has exited. Its background processes may still be running. */
bool invocation_has_exited(const struct invocation *invocation);

/* Sends SIGKILL to the process group of a script that has a time limit. `ended` follows later, from
 * the loop, and no other callback does. */
void invocation_kill(struct invocation *invocation);

/* Cancels the time limit, unless it has already passed. */
void invocation_lift_limit(struct invocation *invocation);

/* Frees the invocation without killing the script or calling back. Further output is discarded.
 * NULL is ignored. */
void invocation_abandon(struct invocation *invocation);

#endif
