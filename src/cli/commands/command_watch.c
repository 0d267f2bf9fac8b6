/* `serf watch`: reports each membership change as text, as JSON or to a command.
 *
 * With -first, it instead reports whether this member is the leader: the first live member by name.
 * That is best effort, because each side of a partition has its own. */
#include "agent_outage.h"
#include "child.h"
#include "client_options.h"
#include "event_json.h"
#include "members_output.h"
#include "pair_list.h"
#include "readable_text.h"
#include "stream_gap.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static const char help[] =
    "Usage: serf watch [options]\n\n"
    "  Prints a line for each member that joins, leaves, fails or changes its tags,\n"
    "  until you press Ctrl-C. If the agent stops, it waits for the next one.\n\n"
    "Options:\n\n" AGENT_TIMEOUT_HELP
    "  -exec=COMMAND             Run a shell command for each change instead. Its input and\n"
    "                            SERF_EVENT are those of an event handler.\n"
    "  -first                    Watch only whether this member is the one that serf members\n"
    "                            -first shows. SERF_EVENT is first or not-first.\n"
    "  -format=text              Output format: text, or json for one object a line.\n"
    "  -tag <key>=<regexp>       With -first, choose among members whose tag matches. "
    "Repeatable.\n" CLIENT_OPTIONS_HELP;

enum { CHANGE_SIZE_MAX = 64 * 1024 * 1024, RECONNECT_INTERVAL_MS = 200 };

struct watch_options {
    struct client_options client;
    const char *command, *format;
    bool first;
    int64_t agent_timeout;
    struct text_list tags;
    struct span filters; /* the -tag options as a msgpack map */
};

enum leadership { LEADERSHIP_UNKNOWN, LEADERSHIP_FIRST, LEADERSHIP_NOT_FIRST };

/* --- formatting --- */

static void append_local_time(struct buffer *out)
{
    char text[32];
    time_t now = time(NULL);
    struct tm parts;
    if (localtime_r(&now, &parts))
        buffer_append(out, text, strftime(text, sizeof text, "%Y/%m/%d %H:%M:%S  ", &parts));
}

static void append_text_line(struct buffer *out, struct span event, const struct rpc_member *member,
                             const struct pair_list *tags)
{
    append_local_time(out);
    buffer_append_readable(out, event);
    buffer_append_text(out, "  ");
    buffer_append_readable(out, member->name);
    buffer_append_text(out, "  ");
    member_append_address(out, member);
    buffer_append_text(out, tags->count > 0 ? "  " : "");
    member_append_tags(out, member);
    buffer_append_u8(out, '\n');
}

/* Appends one field of the tab-separated input of an event handler (docs/events.md, "Input"). */
static void append_field(struct buffer *out, struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '\t' || text.data[i] == '\n')
            buffer_append_text(out, text.data[i] == '\t' ? "\\t" : "\\n");
        else
            buffer_append_u8(out, text.data[i]);
}

static void append_handler_line(struct buffer *out, const struct rpc_member *member,
                                const struct pair_list *tags)
{
    append_field(out, member->name);
    buffer_append_u8(out, '\t');
    member_append_ip(out, member);
    buffer_append_u8(out, '\t');
    for (size_t i = 0; i < tags->count; i++)
        if (span_equal_text(tags->pairs[i].key, "role"))
            append_field(out, tags->pairs[i].value);
    for (size_t i = 0; i < tags->count; i++) {
        buffer_append_u8(out, i > 0 ? ',' : '\t');
        append_field(out, tags->pairs[i].key);
        buffer_append_u8(out, '=');
        append_field(out, tags->pairs[i].value);
    }
    buffer_append_text(out, tags->count > 0 ? "\n" : "\t\n");
}

/* Waits for the command to exit, so that changes are handled in order. */
static void run_command(const char *command, struct span event, struct span input)
{
    char name[64];
    snprintf(name, sizeof name, "%.*s", SPAN_PRINT(event));
    setenv("SERF_EVENT", name, 1);
    int status = child_run_shell(command, NULL, &input, STDOUT_FILENO);
    if (status < 0)
        advise("the command was not run: %s", strerror(errno));
    else if (status > 0)
        advise("the command failed for %s, with status %d", name, status);
}

/* --- the stream --- */

static void append_line(const struct watch_options *options, struct buffer *out, struct span event,
                        const struct rpc_member *member)
{
    SCOPED(pair_list_fini) struct pair_list tags = {0};
    pair_list_read(&tags, member->tags, false, IGNORED_ERROR);
    if (options->command)
        append_handler_line(out, member, &tags);
    else if (strcmp(options->format, "json") == 0)
        event_json_member(out, event, member);
    else
        append_text_line(out, event, member, &tags);
}

static void on_member_event(void *context, uint64_t seq, struct span body)
{
    const struct watch_options *options = context;
    struct rpc_member_event_record change;
    struct rpc_walker walker;
    struct rpc_member member;
    (void)seq;
    if (stream_gap_report(body, "event", !options->command && strcmp(options->format, "json") == 0))
        return;
    if (!rpc_read(body, &rpc_member_event_record_structure, &change) ||
        !rpc_list_open(&walker, change.members))
        return;
    BUFFER(lines, CHANGE_SIZE_MAX);
    while (rpc_member_next(&walker, &member))
        append_line(options, &lines, change.event, &member);
    if (options->command)
        run_command(options->command, change.event, buffer_span(&lines));
    else
        put_buffer(stdout, &lines);
    if (!output_is_written())
        _exit(1);
}

/* --- -first --- */

/* Determines whether this member is the leader. Returns false with the reason in `error`. */
static bool find_leadership(const struct watch_options *options, struct rpc_client *client,
                            enum leadership *leadership, struct buffer *error)
{
    const struct rpc_members_filtered alive = {SPAN_EMPTY, span_text("alive"), options->filters};
    SCOPED(member_list_fini) struct member_list list = {0};
    SCOPED(pair_list_fini) struct pair_list agent = {0};
    struct span answer;
    BUFFER(self, 1024);
    if (!client_read_section(client, "agent", &agent, error))
        return false;
    /* The next call invalidates the span. */
    buffer_append_span(&self, section_find(&agent, "name"));
    if (!rpc_client_call(client, RPC_MEMBERS_FILTERED, &alive, RPC_ANSWER_TIMEOUT_NS, &answer,
                         error) ||
        !member_list_read(&list, answer, error))
        return false;
    *leadership = list.count > 0 && span_equal(list.members[0].name, buffer_span(&self))
                      ? LEADERSHIP_FIRST
                      : LEADERSHIP_NOT_FIRST;
    return true;
}

static void report_leadership(const struct watch_options *options, enum leadership leadership)
{
    struct span event = span_text(leadership == LEADERSHIP_FIRST ? "first" : "not-first");
    if (options->command)
        run_command(options->command, event, SPAN_EMPTY);
    else
        printf("%.*s\n", SPAN_PRINT(event));
    if (!output_is_written())
        _exit(1);
}

/* Reevaluates after each membership change, and reports only changes of the result. Returns like
 * watch(). */
static bool watch_leadership(const struct watch_options *options, struct rpc_client *client)
{
    /* Static, so that a restart of the agent does not repeat the last report. A leader would start
     * its service twice. */
    static enum leadership reported = LEADERSHIP_UNKNOWN;
    bool changed = true;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    rpc_client_on_record(client, client_note_record, &changed);
    while (changed || rpc_client_next(client, RPC_WAIT, &error)) {
        enum leadership leadership = reported;
        changed = false;
        if (!find_leadership(options, client, &leadership, &error)) {
            if (rpc_client_failure(client) != RPC_CLIENT_REFUSED)
                return true;
            client_error(&options->client, "Error retrieving members", &error);
            return false;
        }
        if (leadership != reported)
            report_leadership(options, leadership);
        reported = leadership;
    }
    return true;
}

/* Follows one connection. Returns true when it is lost, or false, after printing an error, if the
 * command should exit. */
static bool watch(const struct watch_options *options, struct rpc_client *client)
{
    const struct rpc_stream stream = {
        .type = span_text("member-join,member-leave,member-failed,member-update,member-reap"),
        .gaps = true};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    rpc_client_on_record(client, on_member_event, (void *)options);
    if (!rpc_client_call(client, RPC_STREAM, &stream, RPC_ANSWER_TIMEOUT_NS, NULL, &error))
        return client_error(&options->client, "Error starting stream", &error) == 0;
    if (options->first)
        return watch_leadership(options, client);
    rpc_client_listen(client);
    return true;
}

/* Waits for the agent to come back. Returns NULL, after printing the reason, if -agent-timeout
 * expires or the agent rejects the connection. */
static struct rpc_client *reconnect(const struct watch_options *options)
{
    struct agent_outage outage = {.timeout = options->agent_timeout};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    agent_outage_begin(&outage);
    if (outage.timeout > 0)
        advise("the agent has stopped, or this command was too slow for it; waiting for the agent");
    while (!agent_outage_is_expired(&outage)) {
        bool may_recover;
        buffer_reset(&error);
        agent_outage_pause(&outage, RECONNECT_INTERVAL_MS);
        struct rpc_client *client =
            agent_outage_connect(&outage, &options->client, &may_recover, &error);
        if (client)
            return client;
        if (!may_recover) {
            client_error(&options->client, "Error connecting to Serf agent", &error);
            return NULL;
        }
    }
    agent_outage_give_up(&outage, &error);
    return NULL;
}

static int run(int argc, char **argv)
{
    struct watch_options options = {.format = "text", .agent_timeout = AGENT_TIMEOUT_NONE};
    const struct flag flags[] = {
        {"agent-timeout", FLAG_DURATION, &options.agent_timeout, NULL},
        {"exec", FLAG_STRING, &options.command, NULL},
        {"first", FLAG_BOOL, &options.first, NULL},
        {"format", FLAG_STRING, &options.format, NULL},
        {"tag", FLAG_LIST, &options.tags, NULL},
    };
    if (client_options_parse(&options.client, &command_watch, flags, sizeof flags / sizeof flags[0],
                             argc, argv) < 0)
        return 1;
    if (!client_options_format(&options.client, options.format))
        return 1;
    BUFFER(filters, RPC_REQUEST_SIZE_MAX);
    bool good = client_append_tags(&options.client, &options.tags, &filters);
    options.filters = buffer_span(&filters);
    text_list_fini(&options.tags);
    if (!good)
        return 1;
    if (options.agent_timeout < 0)
        return client_usage_error(&options.client, &command_watch, AGENT_TIMEOUT_NEGATIVE);
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options.client);
    if (!client)
        return 1;
    client_exit_on_interrupt(0, "");
    signal(SIGPIPE, options.command ? SIG_IGN : SIG_DFL);
    while (client && watch(&options, client)) {
        rpc_client_free(client);
        client = reconnect(&options);
    }
    return 1;
}

const struct command command_watch = {"watch", "Prints each change of the members", help, run, 0};
