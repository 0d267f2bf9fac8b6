/* `serf wait`: polls until enough members are alive, for scripts that start a cluster.
 *
 * The agent itself may still be starting, so failures to connect are retried too. */
#include "loop.h"
#include "member_selection.h"

#include "duration.h"
#include "plural.h"
#include "time_units.h"

#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

static const char help[] =
    "Usage: serf wait [options]\n"
    "\n"
    "  Waits until the cluster has enough live members. Exits with status 0 once it\n"
    "  does, or 1 on timeout.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf wait -alive=3 -timeout=2m && serf event set-log-level debug\n"
    "\n"
    "Options:\n"
    "\n"
    "  -alive=1                  Number of live members to wait for, including the\n"
    "                            agent itself.\n"
    "  -service=NAME             Count only members on which this service is healthy.\n"
    "  -tag <key>=<regexp>       Count only members whose tag matches. Repeatable;\n"
    "                            all filters must match.\n"
    "  -timeout=1m               How long to wait. 0 means no limit.\n" CLIENT_OPTIONS_HELP;

enum { POLL_INTERVAL_MS = 200 };

#define LAST_ATTEMPT_NS (200 * NANOSECONDS_PER_MS) /* even the last attempt gets this long */
/* A port forwarder would have reached its agent by then. */
#define ADVISE_AFTER_NS (5 * NANOSECONDS_PER_S)

struct wait_options {
    struct client_options client;
    int64_t alive, timeout;
    const char *service;
    struct text_list tags;
};

struct waiting {
    const struct wait_options *options;
    struct span filters;
    struct rpc_client *client; /* NULL while disconnected */
    uint64_t deadline;         /* a time of loop_now, or RPC_WAIT for no limit */
    uint64_t advise_at;        /* when to print a hint; RPC_WAIT once it has been printed */
    int64_t alive;             /* the most recent count */
    bool shown;                /* the terminal shows an unfinished progress line */
};

static uint64_t attempt_end(const struct waiting *waiting)
{
    uint64_t least = loop_now() + LAST_ATTEMPT_NS;
    return waiting->deadline > least ? waiting->deadline : least;
}

/* Tries to connect. Returns false, with the reason in `error`, only if a retry cannot help. */
static bool connect_agent(struct waiting *waiting, struct buffer *error, struct buffer *advice)
{
    const struct client_options *options = &waiting->options->client;
    struct rpc_open_failure failure;
    waiting->client = client_open(options, attempt_end(waiting), &failure, error, advice);
    return waiting->client || failure.may_recover;
}

/* Updates the count, or drops the connection if it is lost. Returns false, with the reason in
 * `error`, only if a retry cannot help. */
static bool count_members(struct waiting *waiting, struct buffer *error)
{
    const struct rpc_members_filtered body = {.status = span_text("alive"),
                                              .tags = waiting->filters};
    SCOPED(member_list_fini) struct member_list list = {};
    struct span answer;
    uint64_t left = attempt_end(waiting) - loop_now();
    if (rpc_client_call(waiting->client, RPC_MEMBERS_FILTERED, &body,
                        left < RPC_ANSWER_TIMEOUT_NS ? left : RPC_ANSWER_TIMEOUT_NS, &answer,
                        error)) {
        if (!member_list_read(&list, answer, error))
            return false;
        const char *service = waiting->options->service;
        waiting->alive =
            (int64_t)(service ? instances_count(&list, service, fit_for_traffic) : list.count);
        return true;
    }
    enum rpc_client_failure failure = rpc_client_failure(waiting->client);
    if (failure != RPC_CLIENT_LOST && failure != RPC_CLIENT_TIMED_OUT)
        return false;
    rpc_client_free(waiting->client);
    waiting->client = NULL;
    return true;
}

/* Appends "members are alive" or "instances of web are healthy", to agree with `count`. */
static void append_goal(const struct waiting *waiting, int64_t count, struct buffer *out)
{
    const char *service = waiting->options->service;
    if (service && *service)
        buffer_printf(out, "%s of %s %s healthy", plural((uint64_t)count, "instance", "instances"),
                      service, plural((uint64_t)count, "is", "are"));
    else
        buffer_printf(out, "%s alive", plural((uint64_t)count, "member is", "members are"));
}

/* Appends "1 of 3 members are alive". */
static void append_progress(const struct waiting *waiting, struct buffer *out)
{
    buffer_printf(out, "%" PRId64 " of %" PRId64 " ", waiting->alive, waiting->options->alive);
    append_goal(waiting, waiting->options->alive, out);
}

static void show_progress(struct waiting *waiting)
{
    if (!isatty(STDERR_FILENO))
        return;
    BUFFER(line, CLI_ERROR_SIZE_MAX);
    append_progress(waiting, &line);
    fprintf(stderr, "\r%s ", buffer_text(&line));
    waiting->shown = true;
}

static void print_result(const struct waiting *waiting)
{
    BUFFER(goal, CLI_ERROR_SIZE_MAX);
    append_goal(waiting, waiting->alive, &goal);
    printf("%" PRId64 " %s\n", waiting->alive, buffer_text(&goal));
}

static void end_line(struct waiting *waiting)
{
    if (waiting->shown)
        fputc('\n', stderr);
    waiting->shown = false;
}

/* A wrong port can look like an agent that has not started yet. The hint is printed while waiting,
 * because the timeout may be long or unlimited. */
static void advise_once(struct waiting *waiting, struct buffer *advice)
{
    if (advice->size == 0 || waiting->advise_at == RPC_WAIT)
        return;
    end_line(waiting);
    advise("%s", buffer_text(advice));
    waiting->advise_at = RPC_WAIT;
}

static void append_state(const struct waiting *waiting, struct buffer *error)
{
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    buffer_append_span(&reason, buffer_span(error));
    buffer_reset(error);
    append_progress(waiting, error);
    buffer_printf(error, " after %s", DURATION_TEXT(waiting->options->timeout));
    if (reason.size > 0)
        buffer_printf(error, ": %s", buffer_text(&reason));
}

/* Returns true once enough members are alive, or false with the reason in `error`. */
static bool wait_for_members(struct waiting *waiting, struct buffer *error, struct buffer *advice)
{
    for (;;) {
        buffer_reset(error);
        buffer_reset(advice);
        if (!waiting->client && !connect_agent(waiting, error, advice))
            return false;
        if (waiting->client && !count_members(waiting, error))
            return false;
        if (waiting->client && waiting->alive >= waiting->options->alive)
            return true;
        if (loop_now() >= waiting->deadline) {
            append_state(waiting, error);
            return false;
        }
        if (loop_now() >= waiting->advise_at)
            advise_once(waiting, advice);
        show_progress(waiting);
        poll(NULL, 0, POLL_INTERVAL_MS);
    }
}

static int wait_connected(const struct wait_options *options, struct span filters)
{
    uint64_t now = loop_now();
    struct waiting waiting = {
        .options = options,
        .filters = filters,
        .deadline = options->timeout > 0 ? now + (uint64_t)options->timeout : RPC_WAIT,
        .advise_at = now + ADVISE_AFTER_NS,
    };
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(advice, CLI_ERROR_SIZE_MAX);
    /* A Serf agent closes the connection on an invalid pattern, which would look like a restart. */
    SCOPED(member_selection_fini) struct member_selection checked;
    bool good = member_selection_init(&checked, options->service, filters, &error) &&
                wait_for_members(&waiting, &error, &advice);
    end_line(&waiting);
    if (good)
        print_result(&waiting);
    else
        client_error(&options->client, "Error waiting for members", &error);
    advise_once(&waiting, &advice);
    rpc_client_free(waiting.client);
    return good ? 0 : 1;
}

static int run(int argc, char **argv)
{
    struct wait_options options = {.alive = 1, .timeout = NANOSECONDS_PER_MINUTE};
    const struct flag flags[] = {
        {"alive", FLAG_INTEGER, &options.alive, NULL},
        {"service", FLAG_STRING, &options.service, NULL},
        {"tag", FLAG_LIST, &options.tags, NULL},
        {"timeout", FLAG_DURATION, &options.timeout, NULL},
    };
    int status = 1;
    BUFFER(filters, RPC_REQUEST_SIZE_MAX);
    int first = client_options_parse(&options.client, &command_wait, flags,
                                     sizeof flags / sizeof flags[0], argc, argv);
    if (first >= 0 && first < argc)
        status =
            client_usage_error(&options.client, &command_wait,
                               "Specify the number of members as an option, such as -alive=3.");
    else if (options.alive < 1 || options.timeout < 0)
        status =
            client_usage_error(&options.client, &command_wait,
                               "-alive must be at least 1, and -timeout must not be negative.");
    else if (first >= 0 && client_append_tags(&options.client, &options.tags, &filters))
        status = wait_connected(&options, buffer_span(&filters));
    text_list_fini(&options.tags);
    return status;
}

const struct command command_wait = {"wait", "Waits until enough members are alive", help, run,
                                     ANY_ARGUMENTS};
