/* Runs one script.
 *
 * As in Serf, a run ends when the shell has exited and its output has reached end of file, in
 * either order, because a script may leave a background process that still writes. After SIGKILL,
 * the output is no longer waited for.
 *
 * The shell is reaped only once no signal to its process group can follow. Until then, the kernel
 * cannot reuse the group's ID.
 *
 * A script need not read its input. As much as fits into the pipe is written before it starts, and
 * the rest as it reads. If it exits before all was written, the result reports that. */
#include "invoke.h"

#include "handler_spec.h"
#include "child.h"
#include "process_table.h"
#include "reaper.h"
#include "system_error.h"
#include "time_units.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    READ_SIZE = 16 * 1024,
    READS_PER_TURN = 4, /* so that a flood of output cannot stall the loop */
    ANCESTORS_MAX = 64,
};

/* The first delay between polls of the process group; it doubles each time. */
#define GROUP_INTERVAL_NS (50 * NANOSECONDS_PER_MS)

enum limit_stage {
    WITHIN_LIMIT,
    TERMINATED,
    KILLED,
};

struct invocation {
    struct invocation_config config;
    pid_t pid;
    struct child child;
    bool exited;
    int status;        /* encoded as by waitpid */
    int input, output; /* -1 once closed */
    struct loop_watch input_watch, output_watch;
    size_t written;
    char input_error[INVOKE_ERROR_SIZE_MAX];
    struct loop_timer slow_timer; /* after SIGTERM, it polls the process group instead */
    struct loop_timer limit_timer;
    enum limit_stage stage;
    uint64_t group_interval;
    uint64_t output_size;
    uint8_t ring[INVOKE_OUTPUT_SIZE_MAX]; /* a ring buffer of the latest output */
};

/* --- finishing --- */

static void close_input(struct invocation *invocation)
{
    if (invocation->input < 0)
        return;
    loop_watch_fini(&invocation->input_watch);
    close(invocation->input);
    invocation->input = -1;
}

static void close_output(struct invocation *invocation)
{
    if (invocation->output < 0)
        return;
    loop_watch_fini(&invocation->output_watch);
    close(invocation->output);
    invocation->output = -1;
}

static void free_invocation(struct invocation *invocation)
{
    child_unwatch(&invocation->child);
    close_input(invocation);
    close_output(invocation);
    loop_timer_fini(&invocation->slow_timer);
    loop_timer_fini(&invocation->limit_timer);
    free(invocation);
}

void invocation_abandon(struct invocation *invocation)
{
    if (!invocation)
        return;
    if (invocation->output >= 0)
        child_discard_output(invocation->output);
    free_invocation(invocation);
}

/* Describes a signal in Go's wording, because people match these lines in Serf's log. */
static const char *signal_text(int number, char *text, size_t size)
{
    static const char *const names[] = {
        [SIGHUP] = "hangup",
        [SIGINT] = "interrupt",
        [SIGQUIT] = "quit",
        [SIGILL] = "illegal instruction",
        [SIGTRAP] = "trace/breakpoint trap",
        [SIGABRT] = "aborted",
        [SIGBUS] = "bus error",
        [SIGFPE] = "floating point exception",
        [SIGKILL] = "killed",
        [SIGUSR1] = "user defined signal 1",
        [SIGSEGV] = "segmentation fault",
        [SIGUSR2] = "user defined signal 2",
        [SIGPIPE] = "broken pipe",
        [SIGALRM] = "alarm clock",
        [SIGTERM] = "terminated",
    };
    if (number > 0 && (size_t)number < sizeof(names) / sizeof(names[0]) && names[number])
        snprintf(text, size, "signal: %s", names[number]);
    else
        snprintf(text, size, "signal: signal %d", number);
    return text;
}

static const char *ending_text(int status, char *text, size_t size)
{
    if (WIFSIGNALED(status)) {
        signal_text(WTERMSIG(status), text, size);
        if (WCOREDUMP(status)) {
            size_t used = strlen(text);
            snprintf(text + used, size - used, " (core dumped)");
        }
        return text;
    }
    if (WEXITSTATUS(status) == 0)
        return "";
    snprintf(text, size, "exit status %d", WEXITSTATUS(status));
    return text;
}

/* Returns the output in order. If the ring buffer has wrapped around, it is copied into `out`. */
static struct span unwrap_output(struct invocation *invocation, uint8_t *out)
{
    if (invocation->output_size <= sizeof(invocation->ring))
        return span_make(invocation->ring, (size_t)invocation->output_size);
    size_t start = (size_t)(invocation->output_size % sizeof(invocation->ring));
    memcpy(out, invocation->ring + start, sizeof(invocation->ring) - start);
    memcpy(out + sizeof(invocation->ring) - start, invocation->ring, start);
    return span_make(out, sizeof(invocation->ring));
}

static void finish(struct invocation *invocation)
{
    uint8_t unwrapped[INVOKE_OUTPUT_SIZE_MAX];
    char ending[64];
    if (invocation->written < invocation->config.input.size && !invocation->input_error[0])
        snprintf(invocation->input_error, sizeof(invocation->input_error),
                 "write |1: file already closed");
    struct invocation_result result = {
        .status = (uint8_t)(WIFSIGNALED(invocation->status) ? 128 + WTERMSIG(invocation->status)
                                                            : WEXITSTATUS(invocation->status)),
        .ending = ending_text(invocation->status, ending, sizeof(ending)),
        .input_error = invocation->input_error[0] ? invocation->input_error : NULL,
        .output = unwrap_output(invocation, unwrapped),
        .output_size = invocation->output_size,
    };
    invocation->config.ended(invocation->config.context, &result);
    free_invocation(invocation);
}

struct group_search {
    pid_t group;
    bool found;
};

static bool search_group(void *context, const struct process_entry *entry)
{
    struct group_search *search = context;
    search->found = entry->group == search->group && !entry->ended;
    return !search->found;
}

/* Returns whether processes that got SIGTERM are still running, although they have closed the
 * output. The kernel has no notification for an empty process group, so it is polled until SIGKILL
 * is due. */
static bool group_remains(const struct invocation *invocation)
{
    struct group_search search = {.group = invocation->pid};
    return invocation->stage == TERMINATED &&
           (!process_visit_all(search_group, &search) || search.found);
}

static void finish_if_done(struct invocation *invocation)
{
    if (!invocation->exited || (invocation->output >= 0 && invocation->stage != KILLED))
        return;
    if (!group_remains(invocation)) {
        finish(invocation);
        return;
    }
    loop_timer_set(&invocation->slow_timer, loop_now() + invocation->group_interval);
    invocation->group_interval *= 2;
}

/* --- input and output --- */

/* Writes as much input as the pipe accepts now. */
static void write_input(void *context)
{
    struct invocation *invocation = context;
    struct span rest = span_from(invocation->config.input, invocation->written);
    while (rest.size > 0) {
        ssize_t written = write(invocation->input, rest.data, rest.size);
        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0 && errno == EAGAIN && loop_watch_set(&invocation->input_watch, LOOP_WRITE))
            return;
        if (written < 0) {
            snprintf(invocation->input_error, sizeof(invocation->input_error), "write |1: %s",
                     system_error_text(errno));
            break;
        }
        invocation->written += (size_t)written;
        rest = span_from(rest, (size_t)written);
    }
    close_input(invocation);
}

static void store_output(struct invocation *invocation, const uint8_t *data, size_t size)
{
    const size_t ring = sizeof(invocation->ring);
    if (size > ring) {
        invocation->output_size += size - ring;
        data += size - ring;
        size = ring;
    }
    size_t start = (size_t)(invocation->output_size % ring);
    size_t first = size < ring - start ? size : ring - start;
    memcpy(invocation->ring + start, data, first);
    memcpy(invocation->ring, data + first, size - first);
    invocation->output_size += size;
}

static void on_output(void *context)
{
    struct invocation *invocation = context;
    uint8_t data[READ_SIZE];
    for (int i = 0; i < READS_PER_TURN; i++) {
        ssize_t size = read(invocation->output, data, sizeof(data));
        if (size > 0) {
            store_output(invocation, data, (size_t)size);
            continue;
        }
        if (size < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        close_output(invocation);
        finish_if_done(invocation);
        return;
    }
}

static void on_exit_status(void *context, int status)
{
    struct invocation *invocation = context;
    invocation->exited = true;
    invocation->status = status;
    if (invocation->config.time_limit == 0)
        child_unwatch(&invocation->child);
    finish_if_done(invocation);
}

/* --- timeouts --- */

static void on_slow(void *context)
{
    struct invocation *invocation = context;
    if (invocation->stage == WITHIN_LIMIT)
        invocation->config.slow(invocation->config.context);
    else
        finish_if_done(invocation);
}

static void on_limit(void *context)
{
    struct invocation *invocation = context;
    if (invocation->stage == WITHIN_LIMIT) {
        invocation->stage = TERMINATED;
        kill(-invocation->pid, SIGTERM);
        loop_timer_cancel(&invocation->slow_timer);
        loop_timer_set(&invocation->limit_timer, loop_now() + invocation->config.grace);
        invocation->config.overdue(invocation->config.context);
    } else {
        invocation->stage = KILLED;
        kill(-invocation->pid, SIGKILL);
        finish_if_done(invocation);
    }
}

bool invocation_has_exited(const struct invocation *invocation)
{
    return invocation->exited;
}

void invocation_kill(struct invocation *invocation)
{
    assert(invocation->config.time_limit > 0); /* otherwise the group's ID may have been reused */
    invocation->stage = KILLED;
    kill(-invocation->pid, SIGKILL);
    close_output(invocation);
    loop_timer_cancel(&invocation->limit_timer);
    loop_timer_set(&invocation->slow_timer, loop_now());
}

void invocation_lift_limit(struct invocation *invocation)
{
    if (invocation->stage == WITHIN_LIMIT)
        loop_timer_cancel(&invocation->limit_timer);
}

/* --- identifying the script's processes --- */

static bool has_output(const struct invocation *invocation, pid_t process)
{
    struct stat ours, theirs;
    if (invocation->output < 0 || fstat(invocation->output, &ours) != 0)
        return false;
    for (int i = STDOUT_FILENO; i <= STDERR_FILENO; i++) {
        char path[64];
        snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)process, i);
        if (stat(path, &theirs) == 0 && theirs.st_dev == ours.st_dev &&
            theirs.st_ino == ours.st_ino)
            return true;
    }
    return false;
}

pid_t invocation_group(const struct invocation *invocation)
{
    return invocation->pid;
}

bool invocation_includes(const struct invocation *invocation, pid_t process)
{
    struct process_entry entry;
    for (int i = 0; i < ANCESTORS_MAX && process > 1 && process != getpid(); i++) {
        if (!process_find(process, &entry))
            return false;
        if (process == invocation->pid || entry.group == invocation->pid ||
            has_output(invocation, process))
            return true;
        process = entry.parent;
    }
    return false;
}

/* --- starting --- */

/* Allocates everything first, so that nothing has to be undone once the process exists. */
static struct invocation *prepare(const struct invocation_config *config)
{
    struct invocation *invocation = calloc(1, sizeof(*invocation));
    if (!invocation)
        return NULL;
    invocation->config = *config;
    invocation->input = invocation->output = -1;
    invocation->group_interval = GROUP_INTERVAL_NS;
    if (loop_timer_init(&invocation->slow_timer, config->loop, on_slow, invocation) &&
        loop_timer_init(&invocation->limit_timer, config->loop, on_limit, invocation))
        return invocation;
    loop_timer_fini(&invocation->slow_timer);
    free(invocation);
    return NULL;
}

static bool launch(struct invocation *invocation, struct child_pipes *pipes)
{
    const char *const arguments[] = {HANDLER_SHELL, "-c", invocation->config.script, NULL};
    struct child_program program = {HANDLER_SHELL, arguments, invocation->config.environment,
                                    invocation->config.input};
    invocation->pid = child_start(&program, pipes);
    return invocation->pid > 0;
}

/* Watches the process and its pipes. A pipe that cannot be watched is closed. */
static void attach(struct invocation *invocation, const struct child_pipes *pipes)
{
    const struct invocation_config *config = &invocation->config;
    reaper_watch(config->reaper, &invocation->child, invocation->pid, on_exit_status, invocation);
    invocation->input = pipes->input;
    invocation->output = pipes->output;
    invocation->written = pipes->written;
    bool good = loop_watch_init(&invocation->output_watch, config->loop, pipes->output, on_output,
                                invocation) &&
                loop_watch_set(&invocation->output_watch, LOOP_READ);
    if (!good)
        close_output(invocation);
    if (loop_watch_init(&invocation->input_watch, config->loop, pipes->input, write_input,
                        invocation))
        write_input(invocation);
    else
        close_input(invocation);
}

struct invocation *invocation_start(const struct invocation_config *config, struct buffer *error)
{
    assert(config->loop && config->reaper && config->script);
    struct child_pipes pipes;
    struct invocation *invocation = prepare(config);
    if (!invocation) {
        buffer_append_text(error, "out of memory");
        errno = ENOMEM;
        return NULL;
    }
    if (!launch(invocation, &pipes)) {
        int reason = errno;
        buffer_printf(error, "fork/exec %s: %s", HANDLER_SHELL, system_error_text(reason));
        free_invocation(invocation);
        errno = reason;
        return NULL;
    }
    attach(invocation, &pipes);
    loop_timer_set(&invocation->slow_timer, loop_now() + config->slow_after);
    if (config->time_limit > 0)
        loop_timer_set(&invocation->limit_timer, loop_now() + config->time_limit);
    return invocation;
}
