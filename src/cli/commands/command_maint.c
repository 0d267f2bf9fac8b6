/* `serf maint`: switches maintenance mode of the machine or of one service, or lists it. */
#include "client_options.h"

#include "utc_time.h"
#include "drained_run.h"
#include "json_output.h"
#include "local_services.h"
#include "readable_text.h"
#include "release_version.h"
#include "service_tags.h"

#include <stdlib.h>
#include <time.h>

static const char help[] =
    "Usage: serf maint [options]\n"
    "\n"
    "  Takes this machine or one of its services out of rotation. Without options,\n"
    "  lists what is in maintenance on this machine only. For the whole cluster, use\n"
    "  serf status.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf maint -enable -service=web -reason=\"kernel upgrade\"\n"
    "  serf maint -service=web -run='systemctl restart web'\n"
    "\n"
    "Options:\n"
    "\n"
    "  -enable                   Enable maintenance mode.\n"
    "  -disable                  Disable maintenance mode. Health checks run again,\n"
    "                            and count as failing until they pass.\n"
    "  -run=COMMAND              Drain, run this shell command, and end the drain\n"
    "                            even if it fails. Never ends an operator's\n"
    "                            maintenance.\n"
    "  -delay=5s                 With -run, how long to drain first.\n"
    "  -wait=DURATION            Fail unless healthy within this time after -disable\n"
    "                            or -run. Default: 1m with -run, otherwise no wait.\n"
    "  -service=NAME             Apply to this service only. Default: the whole\n"
    "                            machine.\n"
    "  -reason=TEXT              With -enable, a note for other operators. With\n"
    "                            the reason \"terminating\", maintenance ends when\n"
    "                            the agent exits.\n"
    "  -format=text              Output format: text or json.\n" CLIENT_OPTIONS_HELP;

enum { TEXT_SIZE_MAX = 1024 * 1024 };

struct maint_options {
    struct client_options client;
    bool enable, disable;
    int64_t delay, wait;
    bool has_delay, has_wait;
    const char *format;
    const char *service, *reason, *run; /* NULL if not given */
};

static void append_subject(struct buffer *out, const char *service)
{
    buffer_append_text(out, service && *service ? "Service " : "This machine");
    buffer_append_readable(out, span_text(service));
}

static void append_entry(struct buffer *out, const json_t *entry)
{
    struct tm parts = {};
    char text[48];
    append_subject(out, local_services_text(entry, "service"));
    buffer_append_text(out, " is in maintenance");
    time_t since = utc_time_parse(local_services_text(entry, "since"));
    if (since != 0 && localtime_r(&since, &parts))
        buffer_append(out, text, strftime(text, sizeof text, " since %F %T", &parts));
    buffer_append_text(out, *local_services_text(entry, "reason") ? ": " : "");
    buffer_append_readable(out, span_text(local_services_text(entry, "reason")));
    buffer_append_u8(out, '\n');
}

/* With -service, keeps the entries that affect that service: its own and the machine's. */
static void filter_entries(json_t *entries, const char *service)
{
    for (size_t i = json_array_size(entries); service && i-- > 0;) {
        const char *name = local_services_text(json_array_get(entries, i), "service");
        if (*name && !service_name_equal(span_text(name), span_text(service)))
            json_array_remove(entries, i);
    }
}

static void append_list(struct buffer *out, const json_t *entries)
{
    const json_t *entry;
    size_t i;
    json_array_foreach (entries, i, entry)
        append_entry(out, entry);
    if (json_array_size(entries) == 0)
        buffer_append_text(out, "Nothing is in maintenance\n");
}

/* Confirms the change, and points out what the operator may not expect. */
static void append_outcome(struct buffer *out, const struct maint_options *options,
                           const json_t *report)
{
    const json_t *entries = json_object_get(report, "maintenance");
    if (options->run && json_array_size(entries) > 0) {
        append_list(out, entries);
        return;
    }
    append_subject(out, options->service);
    buffer_append_text(out, options->enable ? " is in maintenance\n" : " is out of maintenance\n");
    if (options->disable && json_array_size(entries) > 0)
        append_list(out, entries);
    if (options->enable && !json_is_true(json_object_get(report, "maintenance_persists")) &&
        !span_equal_text(span_text(options->reason), RPC_MAINTENANCE_TERMINATING))
        advise(
            "restarting the agent ends maintenance; to persist it, set snapshot_path or tags_file");
}

static int run_connected(const struct maint_options *options, struct rpc_client *client)
{
    const struct rpc_maintenance request = {.enable = options->enable,
                                            .reason = span_text(options->reason),
                                            .service = span_text(options->service),
                                            .in_turn = getenv(ROLLOUT_VARIABLE) != NULL};
    bool change = options->enable || options->disable;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(out, TEXT_SIZE_MAX);
    /* The report is fetched first to find out whether the agent knows this command at all. */
    SCOPED(json_decrefp) json_t *report = local_services_fetch(client, &error);
    if (report && change &&
        !rpc_client_call(client, RPC_MAINTENANCE, &request, RPC_WAIT, NULL, &error))
        return client_error(&options->client, "Error changing maintenance", &error);
    const struct health_wait wait = {.service = options->service,
                                     .timeout = options->wait,
                                     .accepts_standby = !options->service};
    if (report && options->disable && options->wait > 0 &&
        !local_services_wait(client, &wait, &error))
        return client_error(&options->client, "Error waiting after maintenance", &error);
    if (report && change) {
        json_decref(report);
        report = local_services_fetch(client, &error);
    }
    if (!report)
        return client_error(&options->client, "Error querying agent", &error);
    json_t *entries = json_object_get(report, "maintenance");
    filter_entries(entries, options->service);
    if (options->client.json_output) {
        struct json_writer json = json_writer_make(&out, JSON_STYLE_INDENTED);
        json_write_tree(&json, entries, JSON_KEYS_AS_PARSED);
        buffer_append_u8(&out, '\n');
    } else if (change || options->run) {
        append_outcome(&out, options, report);
    } else {
        append_list(&out, entries);
    }
    int status = client_print(&options->client, options->format, &out, &error);
    if (!change && !options->run && !options->client.json_output && stderr_is_terminal())
        advise("this covers only %sthis machine; \"serf status\" shows the whole cluster",
               options->service ? "that service on " : "");
    return status;
}

/* Returns whether this runs in the service's deploy handler, but for an ordinary query. */
static bool is_deploy_without_rollout(const char *service)
{
    struct span deployed;
    return service && !getenv(ROLLOUT_VARIABLE) &&
           span_cut_start(span_text(getenv("SERF_QUERY_NAME")), DEPLOY_QUERY_PREFIX, &deployed) &&
           service_name_equal(deployed, span_text(service));
}

static int run_command(const struct maint_options *options, struct rpc_client **client)
{
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (is_deploy_without_rollout(options->service)) {
        buffer_printf(&error, DEPLOY_WITHOUT_ROLLOUT_FORMAT, options->service);
        return client_error(&options->client, "Error", &error);
    }
    const struct drained_run run = {
        .options = &options->client,
        .service = options->service,
        .command = options->run,
        .delay = options->delay,
        .wait = options->has_wait ? options->wait : (int64_t)NANOSECONDS_PER_MINUTE,
    };
    return drained_run(&run, client);
}

/* A stray word is an error, and so is an empty -service: `serf maint -enable web`, or an unset
 * variable, would otherwise take out the whole machine. */
static const char *usage_problem(const struct maint_options *options, bool has_arguments)
{
    if (has_arguments)
        return options->run ? "-run expects the whole command as one argument; put it in quotes."
                            : "This command accepts only options, such as -service=web. Without "
                              "any, it lists what is in maintenance.";
    if (options->run && (options->enable || options->disable || options->reason))
        return "-run cannot be combined with -enable, -disable or -reason.";
    if (options->run && !*options->run)
        return "-run must not be empty.";
    if (options->delay < 0 || (options->has_delay && !options->run))
        return "-delay requires -run, and must not be negative.";
    if (options->enable && options->disable)
        return "Only one of -enable and -disable can be used.";
    if (options->reason && !options->enable)
        return "-reason requires -enable.";
    if (options->wait < 0 || (options->wait > 0 && !options->disable && !options->run))
        return "-wait requires -disable or -run, and must not be negative.";
    if (options->service && !service_name_is_valid(span_text(options->service)))
        return "Invalid -service: " SERVICE_NAME_RULE ".";
    return NULL;
}

static int run(int argc, char **argv)
{
    struct maint_options options = {.format = "text", .delay = 5 * NANOSECONDS_PER_S};
    const struct flag flags[] = {
        {"delay", FLAG_DURATION, &options.delay, &options.has_delay},
        {"disable", FLAG_BOOL, &options.disable, NULL},
        {"enable", FLAG_BOOL, &options.enable, NULL},
        {"format", FLAG_STRING, &options.format, NULL},
        {"reason", FLAG_STRING, &options.reason, NULL},
        {"run", FLAG_STRING, &options.run, NULL},
        {"service", FLAG_STRING, &options.service, NULL},
        {"wait", FLAG_DURATION, &options.wait, &options.has_wait},
    };
    int first = client_options_parse(&options.client, &command_maint, flags,
                                     sizeof flags / sizeof flags[0], argc, argv);
    if (first < 0 || !client_options_format(&options.client, options.format))
        return 1;
    const char *problem = usage_problem(&options, first < argc);
    if (problem)
        return client_usage_error(&options.client, &command_maint, problem);
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options.client);
    if (!client)
        return 1;
    int status = options.run ? run_command(&options, &client) : 0;
    return status == 0 ? run_connected(&options, client) : status;
}

const struct command command_maint = {"maint", "Takes a machine or a service out of rotation", help,
                                      run, ANY_ARGUMENTS};
