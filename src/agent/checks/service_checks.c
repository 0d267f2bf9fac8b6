#include "service_checks.h"

#include "agent_state.h"
#include "handler_environment.h"
#include "invoke.h"
#include "log_redact.h"
#include "tcp.h"

#include <stdio.h>
#include <stdlib.h>

enum { HTTP_PORT = 80 };
enum { HTTP_HEAD_SIZE = 12 }; /* "HTTP/1.1 200" */

#define GRACE_NS UINT64_C(1000000000) /* from TERM to KILL for a command that is late */

struct check {
    struct checks *checks;
    char *tag, *command;     /* owned */
    const char *path;        /* in `command`, of an HTTP request; else NULL */
    struct endpoint address; /* unset: a shell command */
    struct loop_timer timer; /* for the next check, or for the end of a connection's */
    struct invocation *run;
    struct connection *connection;
    struct buffer head; /* of the response */
    bool known, passing;
    unsigned others; /* results in a row that say otherwise */
};

struct checks {
    struct agent *agent;
    struct check *items;
    size_t count;
    struct loop_timer change;
    uint64_t changed_at;
};

static void take_result(struct check *check, bool passing)
{
    struct checks *checks = check->checks;
    connection_free(check->connection);
    check->connection = NULL;
    check->run = NULL;
    loop_timer_set(&check->timer, loop_now() + (uint64_t)checks->agent->config.check_interval);
    check->others = passing == check->passing ? 0 : check->others + 1;
    if (check->known && check->others < CHECK_RESULTS)
        return;
    check->known = true;
    check->passing = passing;
    check->others = 0;
    uint64_t earliest = checks->changed_at + CHECK_CHANGES_NS;
    loop_timer_set(&checks->change, earliest > loop_now() ? earliest : loop_now());
}

static void on_change(void *context)
{
    struct checks *checks = context;
    checks->changed_at = loop_now();
    agent_checks_changed(checks->agent);
}

/* --- by a connection --- */

static void on_opened(void *context)
{
    struct check *check = context;
    if (!check->path) {
        take_result(check, true);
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
    size_t wanted = HTTP_HEAD_SIZE - check->head.size;
    buffer_append(&check->head, bytes.data, bytes.size < wanted ? bytes.size : wanted);
    if (check->head.size == HTTP_HEAD_SIZE)
        take_result(check, span_starts_with(buffer_span(&check->head), "HTTP/1.") &&
                               (check->head.data[9] == '2' || check->head.data[9] == '3'));
}

static void on_ended(void *context)
{
    take_result(context, false);
}

static void on_failed(void *context, const char *reason)
{
    (void)reason;
    take_result(context, false);
}

static void connect_service(struct check *check)
{
    const struct agent *agent = check->checks->agent;
    uint64_t deadline = loop_now() + (uint64_t)agent->config.check_interval;
    buffer_reset(&check->head);
    check->connection = connection_open(agent->loop, &check->address, deadline,
                                        &(struct connection_callbacks){.context = check,
                                                                       .opened = on_opened,
                                                                       .received = on_received,
                                                                       .ended = on_ended,
                                                                       .failed = on_failed});
    loop_timer_set(&check->timer, deadline);
}

/* --- by a command --- */

static void on_command_ended(void *context, const struct invocation_result *result)
{
    take_result(context, result->status == 0);
}

static void on_late(void *context)
{
    (void)context; /* its end counts */
}

static void run_command(struct check *check)
{
    const struct agent *agent = check->checks->agent;
    uint64_t limit = (uint64_t)agent->config.check_interval;
    BUFFER(error, INVOKE_ERROR_SIZE_MAX);
    const struct invocation_config invocation = {
        .loop = agent->loop,
        .reaper = agent->reaper,
        .script = check->command,
        .environment = handler_environment(NULL, NULL, NULL, &error),
        .slow_after = limit,
        .time_limit = limit,
        .grace = GRACE_NS,
        .context = check,
        .slow = on_late,
        .overdue = on_late,
        .ended = on_command_ended,
    };
    if (invocation.environment)
        check->run = invocation_start(&invocation, &error);
    free(invocation.environment);
    if (!check->run)
        take_result(check, false);
}

static void on_timer(void *context)
{
    struct check *check = context;
    if (check->connection)
        take_result(check, false); /* no answer in time */
    else if (check->address.address_size > 0)
        connect_service(check);
    else
        run_command(check);
}

/* --- all of them --- */

/* What a check's definition asks for. */
struct target {
    enum { TARGET_COMMAND, TARGET_TCP, TARGET_HTTP } kind;
    char address[256]; /* HOST[:PORT] of a TCP or HTTP check */
    const char *path;  /* of an HTTP check; points into the definition */
};

/* Accepts a command, unless it looks like a URL with an unsupported scheme. */
static bool check_command(const char *command, struct buffer *error)
{
    size_t first_word = strcspn(command, " \t\n");
    size_t before_query = strcspn(command, "?"); /* a query often carries a token */
    if (first_word == 0)
        return buffer_refuse(error, "write tcp://HOST:PORT, http://HOST/PATH or a command");
    return !memmem(command, first_word, "://", 3) ||
           buffer_refuse(error,
                         "only http:// and tcp:// are known; write a command such as "
                         "'curl -fs %.*s%s'",
                         (int)before_query, command, command[before_query] ? "?" LOG_MASK : "");
}

static bool parse_target(const char *definition, struct target *target, struct buffer *error)
{
    bool http = span_starts_with(span_text(definition), "http://");
    *target = (struct target){.kind = TARGET_COMMAND};
    if (!http && !span_starts_with(span_text(definition), "tcp://"))
        return check_command(definition, error);
    const char *host = definition + strlen(http ? "http://" : "tcp://");
    size_t size = strcspn(host, "/");
    if (memchr(host, '@', size))
        return buffer_refuse(error,
                             "its URL has credentials, which only a command such as curl can send");
    if (size >= sizeof target->address)
        return buffer_refuse(error, "its address is too long");
    memcpy(target->address, host, size);
    target->kind = http ? TARGET_HTTP : TARGET_TCP;
    target->path = http ? host + size : NULL;
    uint16_t port;
    BUFFER(name, sizeof target->address);
    if (!address_split(target->address, http ? HTTP_PORT : 0, &name, &port, error))
        return false;
    return port != 0 ||
           buffer_refuse(error, "a port is missing; write tcp://%s:PORT", target->address);
}

bool checks_validate(const struct text_map *definitions, struct buffer *error)
{
    struct target target;
    size_t start = error->size;
    for (size_t i = 0; i < definitions->count; i++)
        if (!parse_target(definitions->pairs[i].value, &target, error))
            return buffer_introduce(error, start,
                                    "Invalid check of \"%s\": ", definitions->pairs[i].key);
    return true;
}

/* Parses the check's definition and resolves its address, if it has one. */
static bool find_service(struct check *check, struct buffer *error)
{
    struct target target;
    if (!parse_target(check->command, &target, error))
        return false;
    check->path = target.path;
    return target.kind == TARGET_COMMAND ||
           address_find(target.address, HTTP_PORT, &check->address, error);
}

static bool add_check(struct checks *checks, const struct text_pair *pair, struct buffer *error)
{
    struct check *check = &checks->items[checks->count++];
    *check = (struct check){.checks = checks,
                            .tag = strdup(pair->key),
                            .command = strdup(pair->value),
                            .head = {.maximum = HTTP_HEAD_SIZE}};
    if (!check->tag || !check->command ||
        !loop_timer_init(&check->timer, checks->agent->loop, on_timer, check))
        return buffer_refuse(error, "out of memory");
    size_t start = error->size;
    if (!find_service(check, error))
        return buffer_introduce(error, start, "Invalid check of \"%s\": ", pair->key);
    loop_timer_set(&check->timer, loop_now());
    return true;
}

struct checks *checks_new(struct agent *agent, struct buffer *error)
{
    const struct text_map *configured = &agent->config.checks;
    struct checks *checks = calloc(1, sizeof *checks);
    if (checks)
        checks->items = calloc(configured->count, sizeof *checks->items);
    if (!checks || !checks->items ||
        !loop_timer_init(&checks->change, agent->loop, on_change, checks)) {
        free(checks ? checks->items : NULL);
        free(checks);
        buffer_append_text(error, "out of memory");
        return NULL;
    }
    checks->agent = agent;
    for (size_t i = 0; i < configured->count; i++)
        if (!add_check(checks, &configured->pairs[i], error)) {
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
        buffer_fini(&check->head);
        free(check->tag);
        free(check->command);
    }
    loop_timer_fini(&checks->change);
    free(checks->items);
    free(checks);
}

bool checks_add_tags(const struct checks *checks, struct text_map *tags)
{
    bool good = true;
    for (size_t i = 0; checks && good && i < checks->count; i++)
        if (checks->items[i].known)
            good = text_map_set(tags, span_text(checks->items[i].tag),
                                span_text(checks->items[i].passing ? "passing" : "failing"));
    return good;
}
