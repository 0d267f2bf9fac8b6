/* Runs the script with a pipe as its output. The script's exit ends the run, and not the end of that
 * pipe, which a process in the background can keep open. */
#include "script_run.h"

#include "duration.h"
#include "files.h"
#include "loop.h"
#include "process_group.h"
#include "time_units.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define STOP_GRACE_NS       (10 * NANOSECONDS_PER_S)
#define HANDOVER_TIMEOUT_NS (10 * NANOSECONDS_PER_S)

enum { PIPE_CAPACITY = 64 * 1024, FINAL_READS_MAX = 32, EXIT_POLL_MS = 20 };

/* Copies what arrives within `wait_ms`, and returns whether there was anything. At the end of the
 * pipe, it closes `*reader` and sets it to -1. */
static bool copy_output(int *reader, int wait_ms, struct script_output *output)
{
    char bytes[PIPE_CAPACITY];
    if (poll(&(struct pollfd){.fd = *reader, .events = POLLIN}, 1, wait_ms) <= 0)
        return false;
    ssize_t size = read(*reader, bytes, sizeof bytes);
    if (size <= 0) {
        close(*reader);
        *reader = -1;
        return false;
    }
    descriptor_write(STDOUT_FILENO, span_make(bytes, (size_t)size));
    script_output_add(output, span_make(bytes, (size_t)size));
    return true;
}

/* Returns false if the script had to be stopped. */
static bool follow(struct process_group *group, int *reader, uint64_t deadline,
                   struct script_output *output)
{
    while (!process_group_wait(group, 0) && loop_now() < deadline)
        copy_output(reader, EXIT_POLL_MS, output);
    bool has_exited = group->exited;
    if (has_exited)
        process_group_release(group);
    else
        process_group_stop(group, STOP_GRACE_NS);
    for (int i = 0; i < FINAL_READS_MAX && copy_output(reader, 0, output); i++)
        continue;
    script_output_add(output, span_text("\n"));
    return has_exited;
}

/* An application that the script has started in a scope outlives this unit, and may still write to
 * the pipe. It would die of SIGPIPE without a reader that outlives the unit too. */
static void hand_over(int reader)
{
    const struct process_group_options options = {
        .command = "exec systemd-run --quiet --collect --scope setsid --fork cat",
        .output = STDOUT_FILENO};
    struct process_group group = {};
    if (dup2(reader, STDIN_FILENO) < 0)
        return;
    if (!process_group_start(&group, &options))
        return;
    process_group_wait(&group, loop_now() + HANDOVER_TIMEOUT_NS);
    process_group_release(&group);
}

/* Without INVOCATION_ID, Podman moves a container out of this unit, whose processes systemd kills. */
static void hide_unit_variables(void)
{
    static const char *const names[] = {"LISTEN_FDS",    "LISTEN_PID", "LISTEN_FDNAMES",
                                        "INVOCATION_ID", "OPTIONS",    "RUNTIME_DIRECTORY"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unsetenv(names[i]);
}

/* Returns the read end of the script's output, or -1 with errno. */
static int start(struct process_group *group, const char *script, const char *version)
{
    char *const program[] = {(char *)script, (char *)version, NULL};
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return -1;
    const struct process_group_options options = {
        .program = program, .output = ends[1], .errors_to_output = true};
    bool has_started = process_group_start(group, &options);
    int problem = errno;
    close(ends[1]);
    if (!has_started)
        close(ends[0]);
    errno = problem;
    return has_started ? ends[0] : -1;
}

bool script_run(const char *script, const char *version, int64_t timeout,
                struct script_output *output, struct buffer *error)
{
    struct process_group group = {};
    bool is_in_unit = getenv("LISTEN_FDS") != NULL;
    hide_unit_variables();
    signal(SIGPIPE, SIG_IGN); /* Losing the journal must not end the script halfway. */
    fprintf(stderr, "Running %s %s\n", script, version);
    int reader = start(&group, script, version);
    if (reader < 0)
        return buffer_refuse(error, "cannot start a process: %s", strerror(errno));
    bool has_exited = follow(&group, &reader, loop_now() + (uint64_t)timeout, output);
    if (reader >= 0 && is_in_unit)
        hand_over(reader);
    if (reader >= 0)
        close(reader);
    if (!has_exited)
        return buffer_refuse(
            error,
            "%s was stopped after %s; if it needs longer, raise -timeout of serf setup service",
            script, DURATION_TEXT(timeout));
    return group.status == 0 ||
           buffer_refuse(error, "%s exited with status %d", script, group.status);
}
