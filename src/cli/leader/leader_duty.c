/* Reports changes of the leadership, and supervises the job. */
#include "leader_duty.h"

#include "advice.h"
#include "duration.h"
#include "event_json.h"
#include "loop.h"
#include "text_output.h"
#include "time_units.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define BACKOFF_MIN_NS NANOSECONDS_PER_S
#define BACKOFF_MAX_NS (30 * NANOSECONDS_PER_S) /* a run this long also resets the backoff */
/* How long "not-first" waits for the command of "first" to finish. */
#define HANDLER_GRACE_NS NANOSECONDS_PER_S

static const struct span no_input;

/* --- -exec --- */

static char handled_event[64];

bool exec_handler_start(struct shell_command *handler, const char *command, struct span event,
                        const struct span *input)
{
    const struct process_group_options options = {
        .command = command, .input = input, .output = STDOUT_FILENO};
    snprintf(handled_event, sizeof handled_event, "%.*s", SPAN_PRINT(event));
    setenv("SERF_EVENT", handled_event, 1);
    if (shell_command_start(handler, &options))
        return true;
    advise("the command was not run: %s", strerror(errno));
    return false;
}

bool exec_handler_wait(struct shell_command *handler, uint64_t deadline)
{
    if (handler->group.id == 0)
        return true;
    if (!shell_command_wait(handler, deadline))
        return false;
    if (handler->timed_out)
        advise("the command for %s was killed after %s (-command-timeout)", handled_event,
               DURATION_TEXT(handler->timeout));
    else if (handler->group.status != 0)
        advise("the command failed for %s, with status %d", handled_event, handler->group.status);
    return true;
}

static void end_handler(struct leader_duty *duty, uint64_t grace)
{
    if (exec_handler_wait(&duty->handler, loop_now() + grace))
        return;
    shell_command_stop();
    advise("the command for %s was still running, and has been stopped", handled_event);
}

/* --- -run --- */

static void schedule_restart(struct leader_duty *duty)
{
    uint64_t now = loop_now();
    if (duty->backoff == 0 || now - duty->started_at >= BACKOFF_MAX_NS)
        duty->backoff = BACKOFF_MIN_NS;
    else
        duty->backoff = 2 * duty->backoff < BACKOFF_MAX_NS ? 2 * duty->backoff : BACKOFF_MAX_NS;
    duty->restart_at = now + duty->backoff;
}

static void start_job(struct leader_duty *duty)
{
    const struct process_group_options options = {
        .command = duty->run, .input = &no_input, .output = STDOUT_FILENO};
    duty->started_at = loop_now();
    if (process_group_start(&duty->job, &options))
        return;
    int error = errno;
    schedule_restart(duty);
    advise("the job could not be started: %s; trying again in %s", strerror(error),
           DURATION_TEXT((int64_t)duty->backoff));
}

static void stop_job(struct leader_duty *duty)
{
    if (!process_group_stop(&duty->job, duty->stop_timeout))
        advise("the job did not exit within %s (-stop-timeout), and has been killed",
               DURATION_TEXT((int64_t)duty->stop_timeout));
    while (waitpid(-1, NULL, WNOHANG) > 0) /* orphans that were adopted during a stop */
        ;
}

static void supervise_job(struct leader_duty *duty)
{
    if (duty->job.id == 0) {
        if (loop_now() >= duty->restart_at)
            start_job(duty);
    } else if (process_group_wait(&duty->job, 0)) {
        stop_job(duty); /* what it has left behind would run beside the next instance */
        schedule_restart(duty);
        advise("the job exited with status %d; restarting it in %s", duty->job.status,
               DURATION_TEXT((int64_t)duty->backoff));
    }
}

/* --- changes --- */

static void report(struct leader_duty *duty, enum leadership leadership)
{
    struct span event = span_text(leadership == LEADERSHIP_FIRST ? "first" : "not-first");
    BUFFER(line, 256);
    duty->reported = leadership;
    if (duty->exec) {
        exec_handler_start(&duty->handler, duty->exec, event, &no_input);
        return;
    }
    if (duty->json)
        event_json_plain(&line, event);
    else
        buffer_printf(&line, "%.*s\n", SPAN_PRINT(event));
    put_buffer(stdout, &line);
    duty->output_failed = duty->output_failed || !output_is_written();
}

void leader_duty_update(struct leader_duty *duty, enum leadership leadership)
{
    bool idle = exec_handler_wait(&duty->handler, 0);
    if (leadership == LEADERSHIP_NOT_FIRST && duty->reported != leadership) {
        stop_job(duty);
        end_handler(duty, HANDLER_GRACE_NS);
        report(duty, leadership);
    } else if (leadership == LEADERSHIP_FIRST && duty->reported != leadership && idle) {
        duty->backoff = duty->restart_at = 0;
        report(duty, leadership);
    }
    if (duty->run && duty->reported == LEADERSHIP_FIRST && !duty->output_failed)
        supervise_job(duty);
}

void leader_duty_finish(struct leader_duty *duty)
{
    if (duty->reported == LEADERSHIP_FIRST)
        leader_duty_update(duty, LEADERSHIP_NOT_FIRST);
    end_handler(duty, duty->stop_timeout);
}
