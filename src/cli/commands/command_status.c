/* `serf status`: parses the options and selects one of the views in status/. */
#include "agent_outage.h"
#include "client_options.h"
#include "json_output.h"
#include "json_writer.h"
#include "status_all.h"
#include "status_findings.h"
#include "status_json.h"
#include "status_screen.h"
#include "status_text.h"

#include <time.h>
#include <unistd.h>

static const char help[] =
    "Usage: serf status [options]\n"
    "\n"
    "  Shows the state of the cluster and the agent, along with any problems and how\n"
    "  to fix them.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf status -all\n"
    "  serf status -watch\n"
    "\n"
    "Options:\n"
    "\n"
    "  -agent-timeout=DURATION   With -watch, once connected, exit with status 1 if\n"
    "                            the agent is unavailable for this long. 0 exits at\n"
    "                            once. Default: keep reconnecting.\n"
    "  -all                      Query every member, and print their findings and\n"
    "                            differences.\n"
    "  -check                    Print one line, and exit with status 0 if healthy, 1\n"
    "                            for warnings, 2 for urgent problems or 3 if that is\n"
    "                            not known yet.\n"
    "  -format=text              Output format: text or json.\n"
    "  -keys                     Also show which encryption keys the members have.\n"
    "  -verbose                  List every finding and service of this agent\n"
    "                            separately. Only a terminal gets them in groups.\n"
    "  -watch                    Show a live view of all members. Press q to "
    "quit.\n" CLIENT_OPTIONS_HELP;

enum { STATUS_SIZE_MAX = 64 * 1024 * 1024 };

struct status_options {
    struct client_options client;
    const char *format;
    int64_t agent_timeout;
    bool all, check, keys, verbose, watch;
};

static void print(const struct status_options *options, const struct status_report *report,
                  const struct status_keys *keys)
{
    /* A script searches for the line of one service or finding, so only a terminal gets groups. */
    bool verbose = options->verbose || !isatty(STDOUT_FILENO);
    const struct status_context context = {.address = options->client.address,
                                           .now = (uint64_t)time(NULL),
                                           .keys = keys,
                                           .verbose = verbose};
    BUFFER(out, STATUS_SIZE_MAX);
    struct styled_text text = {.out = &out, .color = styled_color_wanted(STDOUT_FILENO)};
    if (options->client.json_output) {
        status_write_json(report, &context, &out);
    } else if (options->check) {
        status_write_headline(report, &text);
    } else {
        status_write_findings(report, verbose, &text);
        status_write_summary(report, &context, &text);
        status_write_problems(report, &context, &text);
    }
    put_buffer(stdout, &out);
}

static int show_status(const struct status_options *options, struct rpc_client *client)
{
    SCOPED(status_report_fini) struct status_report report;
    struct status_keys keys = {};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    bool fetched = status_report_fetch(&report, client, &error);
    bool with_keys = fetched && options->keys && status_is_encrypted(&report);
    if (!fetched || (with_keys && !status_keys_fetch(&keys, client, &error))) {
        client_error(&options->client, "Error querying agent", &error);
        return options->check ? 2 : 1;
    }
    print(options, &report, with_keys ? &keys : NULL);
    pair_list_fini(&keys.keys);
    return options->check ? status_level_exit_status(report.level) : 0;
}

static int show_all_members(const struct status_options *options, struct rpc_client *client)
{
    BUFFER(silent, STATUS_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(out, STATUS_SIZE_MAX);
    struct styled_text text = {.out = &out, .color = styled_color_wanted(STDOUT_FILENO)};
    SCOPED(json_decrefp) json_t *silent_members = json_object();
    SCOPED(json_decrefp)
    json_t *members = status_all_fetch(client, &silent, silent_members, &error);
    if (!members) {
        client_error(&options->client, "Error querying agent", &error);
        return options->check ? 2 : 1;
    }
    int status = options->check ? status_all_check(members, buffer_span(&silent), &text) : 0;
    if (options->client.json_output) {
        buffer_reset(&out); /* JSON replaces the line of -check */
        struct json_writer json = json_writer_make(&out, JSON_STYLE_INDENTED);
        json_object_update_missing(members, silent_members);
        json_write_tree(&json, members, JSON_KEYS_SORTED);
        buffer_append_u8(&out, '\n');
    } else if (!options->check) {
        status_all_write(members, buffer_span(&silent), &text);
    }
    put_buffer(stdout, &out);
    return status;
}

static int run(int argc, char **argv)
{
    struct status_options options = {.format = "text", .agent_timeout = AGENT_TIMEOUT_NONE};
    const struct flag flags[] = {
        {"agent-timeout", FLAG_DURATION, &options.agent_timeout, NULL},
        {"all", FLAG_BOOL, &options.all, NULL},
        {"check", FLAG_BOOL, &options.check, NULL},
        {"format", FLAG_STRING, &options.format, NULL},
        {"keys", FLAG_BOOL, &options.keys, NULL},
        {"verbose", FLAG_BOOL, &options.verbose, NULL},
        {"watch", FLAG_BOOL, &options.watch, NULL},
    };
    if (client_options_parse(&options.client, &command_status, flags,
                             sizeof flags / sizeof flags[0], argc, argv) < 0 ||
        !client_options_format(&options.client, options.format))
        return 1;
    if (options.watch && (options.keys || options.client.json_output))
        return client_usage_error(&options.client, &command_status,
                                  "-watch can't be combined with -keys or -format=json.");
    if (options.agent_timeout < 0)
        return client_usage_error(&options.client, &command_status, AGENT_TIMEOUT_NEGATIVE);
    if (options.watch && (options.all || options.check))
        return client_usage_error(&options.client, &command_status,
                                  "-watch can't be combined with -all or -check.");
    if (options.verbose && (options.all || options.check || options.watch))
        return client_usage_error(&options.client, &command_status,
                                  "-verbose can't be combined with -all, -check or -watch.");
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options.client);
    if (!client)
        return options.check ? 2 : 1;
    if (options.watch)
        return status_screen_run(&options.client, options.agent_timeout, &client);
    return options.all ? show_all_members(&options, client) : show_status(&options, client);
}

const struct command command_status = {"status", "Shows cluster health, problems and their fixes",
                                       help, run, 0};
