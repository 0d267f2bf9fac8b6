/* `serf maint`: switches maintenance mode of the machine or of one service, or lists it. */
#include "client_options.h"

#include "duration.h"
#include "json_output.h"
#include "json_tree.h"
#include "loop.h"
#include "readable_text.h"
#include "service_tags.h"

#include <poll.h>
#include <strings.h>
#include <time.h>

static const char help[] =
    "Usage: serf maint [options]\n"
    "\n"
    "  Puts this machine or one of its services into maintenance mode, which takes it\n"
    "  out of rotation until you disable it again. Without -enable or -disable, lists\n"
    "  what is in maintenance.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf maint -enable -service=web -reason=\"kernel upgrade\"\n"
    "  serf maint -disable -service=web -wait=1m\n"
    "\n"
    "Options:\n"
    "\n"
    "  -enable                   Enable maintenance mode.\n"
    "  -disable                  Disable maintenance mode. Health checks run again,\n"
    "                            and count as failing until they pass.\n"
    "  -wait=0s                  With -disable, wait up to this long until the\n"
    "                            service, or every service, is healthy. Exits with\n"
    "                            status 1 if it is not.\n"
    "  -service=NAME             Apply to this service only. Default: the whole\n"
    "                            machine.\n"
    "  -reason=TEXT              With -enable, a note for other operators. With\n"
    "                            the reason \"terminating\", maintenance ends when\n"
    "                            the agent exits.\n"
    "  -format=text              Output format: text or json.\n" CLIENT_OPTIONS_HELP;

enum { TEXT_SIZE_MAX = 1024 * 1024, POLL_INTERVAL_MS = 200 };

struct maint_options {
    struct client_options client;
    bool enable, disable;
    int64_t wait;
    const char *service, *reason, *format; /* the first two are NULL if not given */
};

/* Returns the agent's report, which the caller owns, or NULL with the reason in `error`. */
static json_t *fetch_report(struct rpc_client *client, struct buffer *error)
{
    const struct rpc_report request = {.name = span_text("services")};
    struct rpc_report_response response;
    if (!client_call(client, RPC_REPORT, &request, RPC_ANSWER_TIMEOUT_NS,
                     &rpc_report_response_structure, &response, error)) {
        buffer_append_text(error,
                           "; maintenance mode requires an agent running cserf 0.3 or later");
        return NULL;
    }
    json_t *report = json_tree_parse(response.report, NULL);
    if (!report)
        buffer_append_text(error, "malformed response");
    return report;
}

static const char *text_of(const json_t *entry, const char *key)
{
    const char *text = json_string_value(json_object_get(entry, key));
    return text ? text : "";
}

static void append_subject(struct buffer *out, const char *service)
{
    buffer_append_text(out, service && *service ? "Service " : "This machine");
    buffer_append_readable(out, span_text(service));
}

static void append_entry(struct buffer *out, const json_t *entry)
{
    struct tm parts = {0};
    char text[48];
    append_subject(out, text_of(entry, "service"));
    buffer_append_text(out, " is in maintenance");
    if (strptime(text_of(entry, "since"), "%Y-%m-%dT%H:%M:%SZ", &parts)) {
        time_t since = timegm(&parts);
        if (localtime_r(&since, &parts))
            buffer_append(out, text, strftime(text, sizeof text, " since %F %T", &parts));
    }
    buffer_append_text(out, *text_of(entry, "reason") ? ": " : "");
    buffer_append_readable(out, span_text(text_of(entry, "reason")));
    buffer_append_u8(out, '\n');
}

/* With -service, keeps the entries that affect that service: its own and the machine's. */
static void filter_entries(json_t *entries, const char *service)
{
    for (size_t i = json_array_size(entries); service && i-- > 0;) {
        const char *name = text_of(json_array_get(entries, i), "service");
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
    append_subject(out, options->service);
    buffer_append_text(out, options->enable ? " is in maintenance\n" : " is out of maintenance\n");
    if (options->disable && json_array_size(entries) > 0)
        append_list(out, entries);
    if (options->enable && !json_is_true(json_object_get(report, "maintenance_persists")) &&
        !span_equal_text(span_text(options->reason), RPC_MAINTENANCE_TERMINATING))
        advise(
            "restarting the agent ends maintenance; to persist it, set snapshot_path or tags_file");
}

/* Appends why `service` is out of rotation, if it is. With NULL, looks at every service that is not
 * in a maintenance of its own, and accepts one that is on standby. */
static void append_obstacle(struct buffer *out, const json_t *report, const char *service)
{
    const json_t *entries = json_object_get(report, "maintenance"), *entry, *check;
    size_t i, j;
    json_array_foreach (entries, i, entry) {
        const char *name = text_of(entry, "service");
        if (out->size == 0 && (!*name || service_name_equal(span_text(name), span_text(service))))
            buffer_printf(out, "%s is in maintenance", *name ? "the service" : "the machine");
    }
    json_array_foreach (json_object_get(report, "checks"), i, check) {
        struct span owner = span_text(text_of(check, "service"));
        bool counts = owner.size > 0 ? !service || service_name_equal(owner, span_text(service))
                                     : strcasecmp(text_of(check, "name"), HEALTH_TAG) == 0;
        if (!service && json_is_true(json_object_get(check, "discovery_only")))
            counts &= !*text_of(check, "reason"); /* any result will do */
        json_array_foreach (entries, j, entry)
            counts &= !service_name_equal(owner, span_text(text_of(entry, "service")));
        if (!counts || out->size > 0 || strcmp(text_of(check, "state"), "passing") == 0)
            continue;
        buffer_printf(out, "check \"%s\"%s%.*s: %s%s%s", text_of(check, "name"),
                      owner.size > 0 ? " of service " : "", SPAN_PRINT(owner),
                      *text_of(check, "reason") ? text_of(check, "reason") : "no result yet",
                      *text_of(check, "output") ? ": " : "", text_of(check, "output"));
    }
}

static bool wait_until_healthy(const struct maint_options *options, struct rpc_client *client,
                               struct buffer *error)
{
    for (uint64_t deadline = loop_now() + (uint64_t)options->wait;;) {
        SCOPED(json_decrefp) json_t *report = fetch_report(client, error);
        if (!report)
            return false;
        append_obstacle(error, report, options->service);
        if (error->size == 0)
            return true;
        if (loop_now() >= deadline)
            return buffer_introduce(error, 0,
                                    "not healthy after %s: ", DURATION_TEXT(options->wait));
        buffer_reset(error);
        poll(NULL, 0, POLL_INTERVAL_MS);
    }
}

static int run_connected(const struct maint_options *options, struct rpc_client *client)
{
    const struct rpc_maintenance request = {.enable = options->enable,
                                            .reason = span_text(options->reason),
                                            .service = span_text(options->service)};
    bool change = options->enable || options->disable;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(out, TEXT_SIZE_MAX);
    /* The report is fetched first to find out whether the agent knows this command at all. */
    SCOPED(json_decrefp) json_t *report = fetch_report(client, &error);
    if (report && change &&
        !rpc_client_call(client, RPC_MAINTENANCE, &request, RPC_WAIT, NULL, &error))
        return client_error(&options->client, "Error changing maintenance", &error);
    if (report && options->wait > 0 && !wait_until_healthy(options, client, &error))
        return client_error(&options->client, "Error waiting after maintenance", &error);
    if (report && change) {
        json_decref(report);
        report = fetch_report(client, &error);
    }
    if (!report)
        return client_error(&options->client, "Error querying agent", &error);
    json_t *entries = json_object_get(report, "maintenance");
    filter_entries(entries, options->service);
    if (options->client.json_output) {
        struct json_writer json = json_writer_make(&out, JSON_STYLE_INDENTED);
        json_write_tree(&json, entries, JSON_KEYS_AS_PARSED);
        buffer_append_u8(&out, '\n');
    } else if (change) {
        append_outcome(&out, options, report);
    } else {
        append_list(&out, entries);
    }
    return client_print(&options->client, options->format, &out, &error);
}

/* A stray word is an error, and so is an empty -service: `serf maint -enable web`, or an unset
 * variable, would otherwise take out the whole machine. */
static const char *usage_problem(const struct maint_options *options, bool has_arguments)
{
    if (has_arguments)
        return "This command accepts only options. For example: serf maint -enable -service=web";
    if (options->enable && options->disable)
        return "Only one of -enable and -disable can be used.";
    if (options->reason && !options->enable)
        return "-reason requires -enable.";
    if (options->wait < 0 || (options->wait > 0 && !options->disable))
        return "-wait requires -disable, and must not be negative.";
    if (options->service && !service_name_is_valid(span_text(options->service)))
        return "Invalid -service: " SERVICE_NAME_RULE ".";
    return NULL;
}

static int run(int argc, char **argv)
{
    struct maint_options options = {.format = "text"};
    const struct flag flags[] = {
        {"disable", FLAG_BOOL, &options.disable, NULL},
        {"enable", FLAG_BOOL, &options.enable, NULL},
        {"format", FLAG_STRING, &options.format, NULL},
        {"reason", FLAG_STRING, &options.reason, NULL},
        {"service", FLAG_STRING, &options.service, NULL},
        {"wait", FLAG_DURATION, &options.wait, NULL},
    };
    int first = client_options_parse(&options.client, &command_maint, flags,
                                     sizeof flags / sizeof flags[0], argc, argv);
    if (first < 0 || !client_options_format(&options.client, options.format))
        return 1;
    const char *problem = usage_problem(&options, first < argc);
    if (problem)
        return client_usage_error(&options.client, &command_maint, problem);
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options.client);
    return client ? run_connected(&options, client) : 1;
}

const struct command command_maint = {"maint", "Takes a machine or a service out of rotation", help,
                                      run, ANY_ARGUMENTS};
