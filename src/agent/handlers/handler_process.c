/* Turns the result of a script (invoke.h) into log lines, metrics and the reply to a query. */
#include "handler_process.h"

#include "duration.h"
#include "handler_environment.h"
#include "log_redact.h"
#include "metrics.h"
#include "query_output.h"
#include "time_units.h"
#include "utf8.h"
#include "words.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SLOW_AFTER_NS NANOSECONDS_PER_S /* agent specification, 6 */
#define GRACE_NS      (5 * NANOSECONDS_PER_S)

enum {
    STATUS_NOT_STARTED = 127, /* as when a shell cannot find a command */
    LAST_OUTPUT_SIZE_MAX = 1024,
    MASKED_SIZE_MAX = 8 * INVOKE_OUTPUT_SIZE_MAX,
};

/* A turn drains and restarts a service, so it is slow by design, and its rollout has a time limit. */
static void on_slow(void *context)
{
    struct handler_process *process = context;
    bool is_turn = handler_decides(process->handler, process->event);
    agent_log_printf(process->shared->config.log, is_turn ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN,
                     "agent: Script '%s' slow, execution exceeding 1s", process->script);
}

static void on_overdue(void *context)
{
    struct handler_process *process = context;
    agent_log_printf(process->shared->config.log, LOG_LEVEL_WARN,
                     "agent: Script '%s' runs longer than handler_timeout (%s), stopping it",
                     process->script, DURATION_TEXT((int64_t)process->time_limit));
    if (process->event->is_turn && handler_decides(process->handler, process->event))
        process->event->exceeded_limit = process->time_limit;
}

static void respond(struct handler_process *process, struct span output)
{
    const struct event_handlers_config *config = &process->shared->config;
    BUFFER(error, 1024);
    if (config->respond(config->context, process->event->query, output, &error))
        return;
    agent_log_printf(config->log, LOG_LEVEL_WARN,
                     "agent: Failed to respond to query 'query: %.*s': %s",
                     SPAN_PRINT(buffer_span(&process->event->name)), buffer_text(&error));
    if (error.code == ERROR_MESSAGE_TOO_LARGE) /* the line above is Serf's, and programs match it */
        agent_log_printf(
            config->log, LOG_LEVEL_WARN,
            "agent: Shorten the handler's output of %zu bytes, or raise query_response_size_limit",
            output.size);
}

/* An exit status does not show that the agent itself has stopped the handler. The line about that
 * comes last, because only the end of a long output is sent. */
static void report_status(const struct handler_context *shared, const struct handler_event *event)
{
    BUFFER(output, MASKED_SIZE_MAX);
    buffer_append_span(&output, buffer_span(&event->output));
    bool is_mid_line = output.size > 0 && !span_ends_with(buffer_span(&output), "\n");
    if (event->status != 0 && event->exceeded_limit != 0)
        buffer_printf(
            &output,
            "%sThe agent stopped the handler after %s; if it needs longer, raise handler_timeout\n",
            is_mid_line ? "\n" : "", DURATION_TEXT((int64_t)event->exceeded_limit));
    shared->config.report_status(shared->config.context, event->query, event->status,
                                 buffer_span(&output));
}

/* Appends as much of a handler's output as may leave the machine (see enum failed_output). */
static void append_for_sender(struct buffer *out, const struct handler_process *process,
                              const struct invocation_result *result)
{
    enum failed_output policy = process->shared->failed_output;
    struct span output = result->output;
    if (result->status == 0 || policy == FAILED_OUTPUT_SENT) {
        buffer_append_span(out, output);
        return;
    }
    if (policy == FAILED_OUTPUT_HIDDEN || output.size == 0)
        return;
    if (!span_starts_with(span_text(process->script), SETUP_HANDLER_PREFIX " ")) {
        buffer_append_text(out, QUERY_OUTPUT_WITHHELD);
        return;
    }
    for (struct span line; take_line(&output, &line);)
        if (process->event->is_on_terminal || !span_starts_with(line, SCRIPT_LINE_PREFIX))
            buffer_printf(out, "%.*s\n", SPAN_PRINT(line));
}

/* Responds with the output of a successful handler. The exit status is reported only after the
 * query's last handler, because a later one may still produce a response. A rollout takes a
 * response for success, so in a turn that waits for the last handler too. */
static void take_query_result(struct handler_process *process,
                              const struct invocation_result *result)
{
    struct handler_event *event = process->event;
    if (event->is_turn && !handler_decides(process->handler, event))
        return;
    if (!event->is_turn && result->status == 0 && result->output.size > 0)
        respond(process, result->output);
    bool has_response = event->is_turn && event->output.size > 0; /* the first one counts */
    if (event->status == 0 && (result->status != 0 || (result->output.size > 0 && !has_response))) {
        event->status = result->status;
        buffer_reset(&event->output);
        append_for_sender(&event->output, process, result);
    }
    if (event->is_turn ? --event->deciding_runs > 0 : event->references > 1)
        return;
    if (event->is_turn && event->status == 0 && event->output.size > 0)
        respond(process, buffer_span(&event->output));
    report_status(process->shared, event);
}

static void log_failure(const struct event_handlers_config *config, const char *script,
                        const char *reason)
{
    agent_log_printf(config->log, LOG_LEVEL_ERR, "agent: Error invoking script '%s': %s", script,
                     reason);
}

/* This is a line of its own, because scripts match Serf's error line to its end. URLs are masked
 * before the text is shortened, since one that was cut in two would no longer be recognized. */
static void log_last_output(const struct handler_process *process, struct span output)
{
    BUFFER(without_credentials, MASKED_SIZE_MAX);
    BUFFER(masked, MASKED_SIZE_MAX);
    if (process->event->key.subject == EVENT_QUERY &&
        process->shared->failed_output == FAILED_OUTPUT_HIDDEN)
        return;
    log_append_without_queries(&masked, log_redact_urls(output, &without_credentials));
    struct span all = span_trim(buffer_span(&masked), " \t\r\n");
    struct span last = utf8_suffix(all, LAST_OUTPUT_SIZE_MAX);
    if (last.size > 0)
        agent_log_printf(process->shared->config.log, LOG_LEVEL_ERR,
                         "agent: Output of failed script '%s': %s%.*s", process->script,
                         last.size < all.size ? "..." : "", SPAN_PRINT(last));
}

static void log_result(struct handler_process *process, const struct invocation_result *result)
{
    struct agent_log *log = process->shared->config.log;
    struct span output = result->output;
    if (result->input_error)
        agent_log_printf(log, LOG_LEVEL_ERR, "Error writing payload: %s", result->input_error);
    if (result->output_size > INVOKE_OUTPUT_SIZE_MAX)
        agent_log_printf(log, LOG_LEVEL_WARN,
                         "agent: Script '%s' generated %" PRIu64
                         " bytes of output, truncated to %d",
                         process->script, result->output_size, INVOKE_OUTPUT_SIZE_MAX);
    if (output.size > 0 && output.data[output.size - 1] == '\n')
        output.size--; /* the log adds its own newline */
    agent_log_printf(log, LOG_LEVEL_DEBUG, "agent: Event '%s' script output: %.*s",
                     handler_event_type_name(process->event), SPAN_PRINT(output));
}

static void on_ended(void *context, const struct invocation_result *result)
{
    struct handler_process *process = context;
    log_result(process, result);
    agent_metrics_script_ran(process->shared->config.metrics, span_text(process->script),
                             loop_now() - process->began, result->status == 0);
    if (result->status != 0) {
        log_failure(&process->shared->config, process->script, result->ending);
        log_last_output(process, result->output);
    }
    if (process->event->key.subject == EVENT_QUERY)
        take_query_result(process, result);
    handler_progress_run_ended(process->event, process->script, result->status);
    process->invocation = NULL; /* it frees itself */
    process->ended(process->context, process);
}

/* Returns `reason` if it is a lack of descriptors, processes or memory, which may pass, and
 * otherwise 0. */
static int shortage_in(int reason)
{
    return reason == EAGAIN || reason == EMFILE || reason == ENFILE || reason == ENOMEM ? reason
                                                                                        : 0;
}

static bool start(struct handler_process *process, struct buffer *error, int *shortage)
{
    const struct event_handlers_config *config = &process->shared->config;
    if (!process->script) {
        *shortage = ENOMEM;
        return false;
    }
    char **environment =
        handler_environment(process->event, config->self_name, config->tags, error);
    if (!environment)
        return false;
    struct invocation_config invocation = {
        .loop = config->loop,
        .reaper = config->reaper,
        .script = process->script,
        .environment = environment,
        .input = buffer_span(&process->event->input),
        .slow_after = SLOW_AFTER_NS,
        .time_limit = process->time_limit,
        .grace = GRACE_NS,
        .context = process,
        .slow = on_slow,
        .overdue = on_overdue,
        .ended = on_ended,
    };
    process->invocation = invocation_start(&invocation, error);
    *shortage = process->invocation ? 0 : shortage_in(errno);
    free(environment);
    return process->invocation != NULL;
}

struct handler_process *handler_process_start(
    const struct handler_context *shared, const struct handler_run *run, uint64_t time_limit,
    void (*ended)(void *context, struct handler_process *process), void *context, int *shortage)
{
    *shortage = 0;
    struct handler_process *process = calloc(1, sizeof *process);
    if (!process) {
        *shortage = ENOMEM;
        return NULL;
    }
    *process = (struct handler_process){
        .shared = shared,
        .handler = run->handler,
        .event = run->event,
        .script = strdup(run->script),
        .time_limit = time_limit,
        .began = loop_now(),
        .ended = ended,
        .context = context,
    };
    BUFFER(error, 1024);
    bool started = start(process, &error, shortage);
    if (*shortage != 0) {
        handler_event_hold(run->event);
    } else if (!started) {
        log_failure(&shared->config, run->script, buffer_text(&error));
        const struct invocation_result result = {.status = STATUS_NOT_STARTED,
                                                 .output = buffer_span(&error)};
        if (run->event->key.subject == EVENT_QUERY)
            take_query_result(process, &result);
        handler_progress_run_ended(run->event, run->script, result.status);
    }
    if (!started)
        handler_process_free(process);
    return started ? process : NULL;
}

void handler_process_free(struct handler_process *process)
{
    invocation_abandon(process->invocation);
    handler_event_release(process->event);
    free(process->script);
    free(process);
}
