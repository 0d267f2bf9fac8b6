#include "cluster_keys.h"
#include "members_output.h"
#include "status.h"

#include <time.h>
#include <unistd.h>

static const char help[] =
    "Usage: serf status [options]\n\n"
    "  Shows the state of the cluster and of the agent, and what to do about\n"
    "  problems.\n\n"
    "Options:\n\n"
    "  -all                      Ask every member, and print what differs between them.\n"
    "  -check                    Print one line, and end with status 0 if nothing is wrong, 1 for\n"
    "                            warnings, 2 if something is urgent.\n"
    "  -format=text              Output format: text or json.\n"
    "  -keys                     Also ask all members which keys they have.\n"
    "  -watch                    Keep the terminal up to date, with all members. q: "
    "quit.\n" CLIENT_OPTIONS_HELP;

enum { STATUS_SIZE_MAX = 64 * 1024 * 1024 };

struct status_options {
    struct client_options client;
    const char *format;
    bool all, check, keys, watch;
};

/* --- as JSON --- */

static json_t *agent_json(const struct status_report *report, const struct status_context *context)
{
    return JSON_OBJECT({"name", json_text(section_find(&report->agent, "name"))},
                       {"rpc_addr", json_text(span_text(context->address))},
                       {"version", json_text(section_find(&report->runtime, "version"))},
                       {"health_score", json_number(status_number(&report->serf, "health_score"))});
}

static json_t *counts_json(const struct status_report *report)
{
    json_t *counts = JSON_OBJECT({"total", json_number(report->members.count)});
    for (size_t i = 0; i < KIND_OTHER; i++)
        json_object_set_new(counts, status_words[i].word, json_number(report->counts[i]));
    return counts;
}

static json_t *member_json(const struct status_report *report, const struct rpc_member *member)
{
    return JSON_OBJECT({"name", json_text(member->name)}, {"addr", json_address(member)},
                       {"status", json_text(member->status)},
                       {"since", member->since > 0 ? json_time(member->since) : NULL},
                       {"failures", report->full ? json_number(member->failures) : NULL});
}

static json_t *list_json(const struct status_report *report, status_filter *wanted)
{
    json_t *members = json_array();
    for (size_t i = 0; i < report->members.count; i++)
        if (wanted(report, &report->members.members[i]))
            json_array_append_new(members, member_json(report, &report->members.members[i]));
    return members;
}

static json_t *keys_json(const struct status_keys *keys)
{
    json_t *list = json_array();
    for (size_t i = 0; i < keys->keys.count; i++) {
        char fingerprint[KEY_FINGERPRINT_SIZE];
        const struct pair *key = &keys->keys.pairs[i];
        json_array_append_new(
            list, JSON_OBJECT({"key", json_string(cluster_keys_name(key, fingerprint))},
                              {"members", json_number((uint64_t)cluster_keys_count(key))},
                              {"asked", json_number((uint64_t)keys->members)}));
    }
    return list;
}

static json_t *files_json(const struct status_report *report)
{
    json_t *files = json_object();
    for (size_t i = 0; i < STATUS_FILES; i++) {
        struct span problem = section_find(&report->agent, status_files[i].key);
        if (problem.size > 0)
            json_object_set_new(files, status_files[i].word, json_text(problem));
    }
    return files;
}

static void add_step(void *steps, const char *step)
{
    json_array_append_new(steps, json_string(step));
}

static json_t *steps_json(const struct status_report *report, const struct status_context *context)
{
    const json_t *finding;
    size_t i;
    json_t *steps = json_array();
    json_array_foreach (report->findings, i, finding)
        add_step(steps, json_string_value(json_object_get(finding, "remedy")));
    status_next_steps(report, context, add_step, steps);
    return steps;
}

/* What the agent does not report is null. */
static void write_json(const struct status_report *report, const struct status_context *context,
                       struct buffer *out)
{
    json_t *flapping = report->findings ? list_json(report, status_is_flapping) : NULL;
    json_print_new(
        out,
        JSON_OBJECT({"agent", agent_json(report, context)}, {"members", counts_json(report)},
                    {"failed", list_json(report, status_has_failed)}, {"flapping", flapping},
                    {"encrypted", json_boolean(status_is_encrypted(report))},
                    {"keys", context->keys ? keys_json(context->keys) : NULL},
                    {"unsaved", report->full ? files_json(report) : NULL},
                    {"findings", json_incref(report->findings)},
                    {"next_steps", steps_json(report, context)}),
        0);
    buffer_append_u8(out, '\n');
}

/* --- asking --- */

static void print(const struct status_options *options, const struct status_report *report,
                  const struct status_keys *keys)
{
    const struct status_context context = {
        .address = options->client.address, .now = (uint64_t)time(NULL), .keys = keys};
    BUFFER(out, STATUS_SIZE_MAX);
    struct styled_text text = {.out = &out, .colour = styled_colour_wanted(STDOUT_FILENO)};
    if (options->client.clean_output) {
        write_json(report, &context, &out);
    } else if (options->check) {
        status_write_headline(report, &text);
    } else {
        status_write_findings(report, &text);
        status_write_summary(report, &context, &text);
        status_write_problems(report, &context, &text);
    }
    put_buffer(stdout, &out);
}

static int ask(const struct status_options *options, struct rpc_client *client)
{
    SCOPED(status_report_fini) struct status_report report;
    struct status_keys keys = {0};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    bool asked = status_report_ask(&report, client, &error);
    bool with_keys = asked && options->keys && status_is_encrypted(&report);
    if (!asked || (with_keys && !status_keys_ask(&keys, client, &error))) {
        client_error(&options->client, "Error querying agent", &error);
        return options->check ? 2 : 1;
    }
    print(options, &report, with_keys ? &keys : NULL);
    pair_list_fini(&keys.keys);
    return options->check ? status_check(&report) : 0;
}

static int ask_all(const struct status_options *options, struct rpc_client *client)
{
    BUFFER(silent, STATUS_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(out, STATUS_SIZE_MAX);
    struct styled_text text = {.out = &out, .colour = styled_colour_wanted(STDOUT_FILENO)};
    SCOPED(json_decrefp) json_t *members = status_all_ask(client, &silent, &error);
    if (!members)
        return client_error(&options->client, "Error querying agent", &error);
    if (options->client.clean_output) {
        json_dumpf(members, stdout, JSON_INDENT(2) | JSON_SORT_KEYS);
        putchar('\n');
        return 0;
    }
    status_all_write(members, buffer_span(&silent), &text);
    put_buffer(stdout, &out);
    return 0;
}

static int run(int argc, char **argv)
{
    struct status_options options = {.format = "text"};
    const struct flag flags[] = {
        {"all", FLAG_BOOL, &options.all, NULL},         {"check", FLAG_BOOL, &options.check, NULL},
        {"format", FLAG_STRING, &options.format, NULL}, {"keys", FLAG_BOOL, &options.keys, NULL},
        {"watch", FLAG_BOOL, &options.watch, NULL},
    };
    if (client_options_parse(&options.client, &command_status, flags, 5, argc, argv) < 0 ||
        !client_options_format(&options.client, options.format))
        return 1;
    if (options.watch && (options.keys || options.client.clean_output))
        return client_usage_error(&options.client, &command_status,
                                  "-watch can't be combined with -keys or -format=json.");
    if (options.all + options.check + options.watch > 1)
        return client_usage_error(&options.client, &command_status,
                                  "Only one of -all, -check and -watch can be used.");
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options.client);
    if (!client)
        return options.check ? 2 : 1;
    if (options.watch)
        return status_screen_run(&options.client, &client);
    return options.all ? ask_all(&options, client) : ask(&options, client);
}

const struct command command_status = {"status", "Shows the state of the cluster and what to do",
                                       help, run, 0};
