/* Runs the command of a check. At the timeout its process group gets SIGTERM, and SIGKILL a second
 * later.
 *
 * A process that is blocked on a dead disk or NFS server can survive even that, and this is exactly
 * when the check has to fail. The result then does not wait for the exit, and the command is not
 * started again until it has exited, so that such processes do not pile up. */
#include "command_check.h"

#include "duration.h"
#include "handler_environment.h"
#include "invoke.h"
#include "list.h"
#include "time_units.h"

#include <stdio.h>
#include <stdlib.h>

#define GRACE_NS NANOSECONDS_PER_S

struct command_check {
    struct command_check *next, **link;
    struct invocation *invocation;
    char *command;
    uint64_t timeout;
    struct loop_timer stuck_timer;
    bool timed_out, stuck;
    check_done *done; /* NULL once it has been called or the run is canceled */
    void *context;
};

static void free_run(struct command_check *run)
{
    LIST_REMOVE(run);
    loop_timer_fini(&run->stuck_timer);
    free(run->command);
    free(run);
}

static void report(struct command_check *run, const char *ending, struct span output)
{
    char timeout[sizeof "timed out after " + DURATION_TEXT_SIZE];
    snprintf(timeout, sizeof timeout, "timed out after %s", DURATION_TEXT((int64_t)run->timeout));
    const struct check_result result = {.passed = !run->timed_out && !*ending,
                                        .reason = run->timed_out ? timeout : ending,
                                        .output = output};
    check_done *done = run->done;
    run->done = NULL;
    if (done)
        done(run->context, &result);
}

static void on_ended(void *context, const struct invocation_result *result)
{
    report(context, result->ending, result->output);
    free_run(context);
}

/* If the shell has exited in time, only a background process is late, and the status counts. */
static void on_overdue(void *context)
{
    struct command_check *run = context;
    run->timed_out = !invocation_has_exited(run->invocation);
    if (run->timed_out)
        loop_timer_set(&run->stuck_timer, loop_now() + 2 * GRACE_NS);
}

static void ignore_slow(void *context)
{
    (void)context;
}

static void on_stuck(void *context)
{
    struct command_check *run = context;
    run->stuck = true;
    report(run, "", SPAN_EMPTY);
}

/* The shell reads the command from a variable, because `pgrep -f NAME` would find NAME in the
 * shell's own arguments, and always pass. */
#define COMMAND_VARIABLE "SERF_CHECK"

/* Returns the agent's environment with the command, as one block that borrows from `inherited`, or
 * NULL if memory runs out. */
static char **add_command(char *const *inherited, const char *command)
{
    static const char prefix[] = COMMAND_VARIABLE "=unset " COMMAND_VARIABLE "; ";
    size_t count = 0, size = sizeof prefix + strlen(command);
    while (inherited[count])
        count++;
    char **environment = malloc((count + 2) * sizeof *environment + size);
    if (!environment)
        return NULL;
    memcpy(environment, inherited, count * sizeof *environment);
    environment[count] = (char *)(environment + count + 2);
    environment[count + 1] = NULL;
    snprintf(environment[count], size, "%s%s", prefix, command);
    return environment;
}

static bool invoke(struct command_check *run, const struct command_runner *runner,
                   struct buffer *error)
{
    char **inherited = handler_environment(NULL, NULL, NULL, IGNORED_ERROR);
    const struct invocation_config config = {
        .loop = runner->loop,
        .reaper = runner->reaper,
        .script = "eval \"$" COMMAND_VARIABLE "\"",
        .environment = inherited ? add_command(inherited, run->command) : NULL,
        .slow_after = run->timeout,
        .time_limit = run->timeout,
        .grace = GRACE_NS,
        .context = run,
        .slow = ignore_slow,
        .overdue = on_overdue,
        .ended = on_ended,
    };
    if (config.environment)
        run->invocation = invocation_start(&config, error);
    else
        buffer_append_text(error, "out of memory");
    free(config.environment);
    free(inherited);
    return run->invocation != NULL;
}

bool command_check_must_wait(const struct command_runner *runner, const struct check_spec *spec)
{
    if (!strstr(spec->command, "pgrep"))
        return false;
    for (const struct command_check *other = runner->runs; other; other = other->next)
        if (other->done && strstr(other->command, "pgrep"))
            return true;
    return false;
}

struct command_check *command_check_start(struct command_runner *runner,
                                          const struct check_spec *spec, check_done *done,
                                          void *context, struct buffer *error)
{
    for (const struct command_check *other = runner->runs; other; other = other->next)
        if (other->stuck && strcmp(other->command, spec->command) == 0) {
            buffer_printf(error, "its last run, process %d, timed out and cannot be killed",
                          (int)invocation_group(other->invocation));
            return NULL;
        }
    struct command_check *run = allocate_or_refuse(sizeof *run, error);
    if (!run)
        return NULL;
    *run = (struct command_check){.command = strdup(spec->command),
                                  .timeout = spec->timeout,
                                  .done = done,
                                  .context = context};
    LIST_ADD(runner->runs, run);
    if (!run->command || !loop_timer_init(&run->stuck_timer, runner->loop, on_stuck, run))
        buffer_append_text(error, "out of memory");
    else if (invoke(run, runner, error))
        return run;
    free_run(run);
    return NULL;
}

void command_check_cancel(struct command_check *run)
{
    if (!run)
        return;
    run->done = NULL;
    invocation_kill(run->invocation);
}

void command_runner_fini(struct command_runner *runner)
{
    for (struct command_check *run = runner->runs, *next; run; run = next) {
        next = run->next;
        invocation_kill(run->invocation);
        invocation_abandon(run->invocation);
        free_run(run);
    }
}
