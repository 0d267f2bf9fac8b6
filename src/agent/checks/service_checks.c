/* Runs the health checks on the event loop. A TCP check passes if it can connect, an HTTP check if
 * the status is 2xx or 3xx, and a command if it exits with 0. Each check waits one interval after
 * its previous result, so runs never overlap. */
#include "service_checks.h"

#include "check_target.h"
#include "config_address.h"
#include "connection.h"
#include "handler_environment.h"
#include "invoke.h"

#include <stdio.h>
#include <stdlib.h>

enum { STATUS_PREFIX_SIZE = 12 }; /* "HTTP/1.1 200" */

#define GRACE_NS NANOSECONDS_PER_S /* between SIGTERM and SIGKILL after a timeout */

struct check {
    struct checks *checks;
    char *tag, *definition;  /* owned */
    const char *path;        /* for HTTP, points into `definition`; otherwise NULL */
    struct endpoint address; /* empty for a command */
    struct loop_timer timer; /* starts the next run, or times out a connection */
    struct invocation *run;
    struct connection *connection;
    struct buffer response; /* its first STATUS_PREFIX_SIZE bytes */
    bool has_result, passing;
    unsigned opposite_results; /* consecutive results that differ from `passing` */
};

struct checks {
    struct checks_config config;
    struct check *items;
    size_t count;
    struct loop_timer change;
    uint64_t changed_at;
};

static void record_result(struct check *check, bool passing)
{
    struct checks *checks = check->checks;
    connection_free(check->connection);
    check->connection = NULL;
    check->run = NULL;
    loop_timer_set(&check->timer, loop_now() + checks->config.interval);
    check->opposite_results = passing == check->passing ? 0 : check->opposite_results + 1;
    if (check->has_result && check->opposite_results < CHECK_RESULTS_TO_FLIP)
        return;
    check->has_result = true;
    check->passing = passing;
    check->opposite_results = 0;
    uint64_t earliest = checks->changed_at + CHECK_CHANGE_INTERVAL_NS;
    loop_timer_set(&checks->change, earliest > loop_now() ? earliest : loop_now());
}

static void on_change(void *context)
{
    struct checks *checks = context;
    checks->changed_at = loop_now();
    checks->config.changed(checks->config.context);
}

/* --- TCP and HTTP checks --- */

static void on_opened(void *context)
{
    struct check *check = context;
    if (!check->path) {
        record_result(check, true);
        return;
    }
    char address[ENDPOINT_TEXT_SIZE];
    BUFFER(request, 8192);
    buffer_printf(&request, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n",
                  *check->path ? check->path : "/", endpoint_text(&check->address, address));
    connection_write(check->connection, buffer_span(&request));
}

static void on_received(void *context, struct span bytes)
{
    struct check *check = context;
    size_t wanted = STATUS_PREFIX_SIZE - check->response.size;
    buffer_append(&check->response, bytes.data, bytes.size < wanted ? bytes.size : wanted);
    if (check->response.size == STATUS_PREFIX_SIZE)
        record_result(check,
                      span_starts_with(buffer_span(&check->response), "HTTP/1.") &&
                          (check->response.data[9] == '2' || check->response.data[9] == '3'));
}

static void on_ended(void *context)
{
    record_result(context, false);
}

static void on_failed(void *context, const char *reason)
{
    (void)reason;
    record_result(context, false);
}

static void connect_service(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    uint64_t deadline = loop_now() + config->interval;
    buffer_reset(&check->response);
    check->connection = connection_open(config->loop, &check->address, deadline,
                                        &(struct connection_callbacks){.context = check,
                                                                       .opened = on_opened,
                                                                       .received = on_received,
                                                                       .ended = on_ended,
                                                                       .failed = on_failed});
    loop_timer_set(&check->timer, deadline);
}

/* --- command checks --- */

static void on_command_ended(void *context, const struct invocation_result *result)
{
    record_result(context, result->status == 0);
}

static void ignore_timeout(void *context)
{
    (void)context; /* the command is killed, and its exit status fails the check */
}

static void run_command(struct check *check)
{
    const struct checks_config *config = &check->checks->config;
    uint64_t limit = config->interval;
    BUFFER(error, INVOKE_ERROR_SIZE_MAX);
    const struct invocation_config invocation = {
        .loop = config->loop,
        .reaper = config->reaper,
        .script = check->definition,
        .environment = handler_environment(NULL, NULL, NULL, &error),
        .slow_after = limit,
        .time_limit = limit,
        .grace = GRACE_NS,
        .context = check,
        .slow = ignore_timeout,
        .overdue = ignore_timeout,
        .ended = on_command_ended,
    };
    if (invocation.environment)
        check->run = invocation_start(&invocation, &error);
    free(invocation.environment);
    if (!check->run)
        record_result(check, false);
}

static void on_timer(void *context)
{
    struct check *check = context;
    if (check->connection)
        record_result(check, false); /* timed out */
    else if (check->address.address_size > 0)
        connect_service(check);
    else
        run_command(check);
}

/* --- setup --- */

bool checks_validate(const struct text_map *definitions, struct buffer *error)
{
    struct check_target target;
    size_t start = error->size;
    for (size_t i = 0; i < definitions->count; i++)
        if (!check_target_parse(definitions->pairs[i].value, &target, error))
            return buffer_introduce(error, start,
                                    "Invalid check of \"%s\": ", definitions->pairs[i].key);
    return true;
}

/* Parses the check's definition and resolves its address, if it has one. */
static bool resolve_target(struct check *check, struct buffer *error)
{
    struct check_target target;
    if (!check_target_parse(check->definition, &target, error))
        return false;
    check->path = target.path;
    return target.kind == CHECK_COMMAND ||
           config_address_resolve(target.address, CHECK_HTTP_PORT, &check->address, error);
}

static bool add_check(struct checks *checks, const struct text_pair *pair, struct buffer *error)
{
    struct check *check = &checks->items[checks->count++];
    *check = (struct check){.checks = checks,
                            .tag = strdup(pair->key),
                            .definition = strdup(pair->value),
                            .response = {.maximum = STATUS_PREFIX_SIZE}};
    if (!check->tag || !check->definition ||
        !loop_timer_init(&check->timer, checks->config.loop, on_timer, check))
        return buffer_refuse(error, "out of memory");
    size_t start = error->size;
    if (!resolve_target(check, error))
        return buffer_introduce(error, start, "Invalid check of \"%s\": ", pair->key);
    loop_timer_set(&check->timer, loop_now());
    return true;
}

struct checks *checks_new(const struct checks_config *config, struct buffer *error)
{
    const struct text_map *definitions = config->definitions;
    struct checks *checks = calloc(1, sizeof *checks);
    if (checks)
        checks->items = calloc(definitions->count, sizeof *checks->items);
    if (!checks || !checks->items ||
        !loop_timer_init(&checks->change, config->loop, on_change, checks)) {
        free(checks ? checks->items : NULL);
        free(checks);
        buffer_append_text(error, "out of memory");
        return NULL;
    }
    checks->config = *config;
    for (size_t i = 0; i < definitions->count; i++)
        if (!add_check(checks, &definitions->pairs[i], error)) {
            checks_free(checks);
            return NULL;
        }
    return checks;
}

void checks_free(struct checks *checks)
{
    if (!checks)
        return;
    for (size_t i = 0; i < checks->count; i++) {
        struct check *check = &checks->items[i];
        invocation_abandon(check->run);
        connection_free(check->connection);
        loop_timer_fini(&check->timer);
        buffer_fini(&check->response);
        free(check->tag);
        free(check->definition);
    }
    loop_timer_fini(&checks->change);
    free(checks->items);
    free(checks);
}

bool checks_add_tags(const struct checks *checks, struct text_map *tags)
{
    bool ok = true;
    for (size_t i = 0; checks && ok && i < checks->count; i++)
        if (checks->items[i].has_result)
            ok = text_map_set(tags, span_text(checks->items[i].tag),
                              span_text(checks->items[i].passing ? "passing" : "failing"));
    return ok;
}
