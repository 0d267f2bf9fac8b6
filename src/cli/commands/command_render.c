/* `serf render`: keeps a file up to date with the members.
 *
 * A member event only triggers a new fetch of the whole list, so no state can drift. The list is
 * also fetched once a minute, because an agent drops records that a client does not read in time.
 * While the agent is unreachable, the file is left unchanged. */
#include "agent_outage.h"
#include "client_options.h"
#include "files.h"
#include "loop.h"
#include "member_template.h"
#include "rendered_file.h"
#include "saved_text.h"
#include "time_units.h"

#include <inttypes.h>

static const char help[] =
    "Usage: serf render [options] TEMPLATE FILE\n\n"
    "  Writes a file from the members of the cluster, and keeps it up to date until\n"
    "  you press Ctrl-C.\n\n"
    "Options:\n\n" AGENT_TIMEOUT_HELP
    "  -alive=1                  Keep the old file while fewer members are alive.\n"
    "  -check=COMMAND            Replace the file only if this shell command accepts the new\n"
    "                            one, whose path is $1.\n"
    "  -escape=word              Form of names and tags: word, json or text. Default: json for\n"
    "                            .json, .yml and .yaml files, else word.\n"
    "  -interval=2s              Shortest time between two changes of the file.\n"
    "  -once                     Write the file once, and end.\n"
    "  -run=COMMAND              Shell command to run after each change, such as a reload. One\n"
    "                            that fails is run again within a minute.\n" CLIENT_OPTIONS_HELP;

#define RESYNC_INTERVAL_NS NANOSECONDS_PER_MINUTE

enum { RECONNECT_INTERVAL_MS = 1000 };

struct render_options {
    struct client_options client;
    struct rendered_file file;
    enum template_escape escape;
    int64_t agent_timeout, alive, interval;
    bool once;
};

struct rendering {
    const struct render_options *options;
    const struct member_template *template;
    struct rendered_file file;
    struct agent_outage outage;
    struct rpc_client *client; /* NULL while disconnected */
    bool changed;              /* a member event has arrived since the list was fetched */
};

/* --- the file --- */

/* Renders the list and updates the file. Returns false with the reason in `error`. */
static bool update_file(struct rendering *rendering, const struct member_list *list,
                        struct buffer *error)
{
    const struct render_options *options = rendering->options;
    int64_t alive = 0;
    for (size_t i = 0; i < list->count; i++)
        alive += span_equal_text(list->members[i].status, "alive");
    if (alive < options->alive)
        return buffer_refuse(error,
                             "the file stays as it is: members alive: %" PRId64
                             ", required by -alive: %" PRId64,
                             alive, options->alive);
    BUFFER(contents, RENDERED_SIZE_MAX);
    if (!member_template_render(rendering->template, list, options->escape, &contents))
        return buffer_refuse(error, "the file would be larger than %d MiB",
                             RENDERED_SIZE_MAX >> 20);
    return rendered_file_update(&rendering->file, buffer_span(&contents), error) != RENDERED_FAILED;
}

/* --- the agent --- */

static bool open_stream(struct rendering *rendering, struct buffer *error)
{
    const struct rpc_stream stream = {
        .type = span_text("member-join,member-leave,member-failed,member-update,member-reap"),
        .gaps = true};
    const struct client_options *options = &rendering->options->client;
    rendering->client = agent_outage_connect(&rendering->outage, options, NULL, error);
    if (!rendering->client)
        return false;
    rpc_client_on_record(rendering->client, client_note_record, &rendering->changed);
    return rpc_client_call(rendering->client, RPC_STREAM, &stream, RPC_ANSWER_TIMEOUT_NS, NULL,
                           error);
}

/* Fetches the members and updates the file. On failure, `*lost` says whether the agent was the
 * cause. */
static bool render(struct rendering *rendering, struct buffer *error, bool *lost)
{
    SCOPED(member_list_fini) struct member_list list = {0};
    rendering->changed = false;
    *lost = !client_read_members(rendering->client, &list, error);
    return !*lost && update_file(rendering, &list, error);
}

static void disconnect(struct rendering *rendering)
{
    rpc_client_free(rendering->client);
    rendering->client = NULL;
}

/* Waits for a member event or the periodic refresh, but at least for -interval. Returns false if
 * the connection is lost. */
static bool wait_for_change(struct rendering *rendering, struct buffer *error)
{
    uint64_t now = loop_now(), pause = now + (uint64_t)rendering->options->interval;
    uint64_t latest = now + RESYNC_INTERVAL_NS > pause ? now + RESYNC_INTERVAL_NS : pause;
    while (loop_now() < latest && !(rendering->changed && loop_now() >= pause)) {
        buffer_reset(error);
        if (!rpc_client_next(rendering->client, rendering->changed ? pause : latest, error) &&
            rpc_client_failure(rendering->client) != RPC_CLIENT_TIMED_OUT)
            return false;
    }
    return true;
}

/* Keeps the file up to date. Returns, with the exit status, only if -agent-timeout expires. */
static int follow_members(struct rendering *rendering, struct buffer *error)
{
    for (;;) {
        buffer_reset(error);
        bool lost = !rendering->client && !open_stream(rendering, error);
        if (!lost && !render(rendering, error, &lost) && !lost)
            advise("%s", buffer_text(error));
        if (!lost) {
            agent_outage_end(&rendering->outage);
            if (wait_for_change(rendering, error))
                continue;
        }
        disconnect(rendering);
        bool is_new = agent_outage_begin(&rendering->outage);
        if (agent_outage_is_expired(&rendering->outage))
            return agent_outage_give_up(&rendering->outage, error);
        if (is_new)
            advise("the file stays as it is until the agent answers: %s", buffer_text(error));
        agent_outage_pause(&rendering->outage, RECONNECT_INTERVAL_MS);
    }
}

static int render_connected(const struct render_options *options,
                            const struct member_template *template)
{
    struct rendering rendering = {.options = options,
                                  .template = template,
                                  .file = options->file,
                                  .outage = {.timeout = options->agent_timeout},
                                  .client = client_options_connect(&options->client)};
    bool lost;
    int status = 0;
    if (!rendering.client)
        return 1;
    buffer_init(&rendering.file.printed, RENDERED_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!options->once) {
        disconnect(&rendering); /* this one only proved that the agent is reachable */
        status = follow_members(&rendering, &error);
    } else if (!render(&rendering, &error, &lost)) {
        status = client_error(&options->client, "Error rendering", &error);
    }
    disconnect(&rendering);
    buffer_fini(&rendering.file.printed);
    return status;
}

/* --- arguments --- */

/* Parses -escape. If `name` is empty, the suffix of `path` decides. Returns false for an unknown
 * name. */
static bool find_escape(const char *name, const char *path, enum template_escape *escape)
{
    static const char *const names[] = {
        [ESCAPE_WORD] = "word", [ESCAPE_JSON] = "json", [ESCAPE_TEXT] = "text"};
    struct span file = span_text(path);
    bool json = span_ends_with(file, ".json") || span_ends_with(file, ".yml") ||
                span_ends_with(file, ".yaml");
    *escape = json && !*name ? ESCAPE_JSON : ESCAPE_WORD;
    for (size_t i = 0; *name && i < sizeof names / sizeof names[0]; i++)
        if (strcmp(name, names[i]) == 0) {
            *escape = (enum template_escape)i;
            return true;
        }
    return !*name;
}

static struct member_template *read_template(const char *path, struct buffer *text,
                                             struct buffer *error)
{
    if (!file_read(path, text, error))
        return NULL;
    if (!saved_text_decode(text)) {
        buffer_printf(error, "%s: out of memory", path);
        return NULL;
    }
    struct member_template *template = member_template_new(buffer_span(text), error);
    if (!template)
        buffer_introduce(error, 0, "%s, ", path);
    return template;
}

static int render_template(const struct render_options *options, const char *path)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    struct member_template *template = read_template(path, &text, &error);
    rendered_file_exit_on_signal(!options->once);
    int status = template ? render_connected(options, template)
                          : client_error(&options->client, "Error reading the template", &error);
    member_template_free(template);
    return status;
}

static int run(int argc, char **argv)
{
    struct render_options options = {
        .agent_timeout = AGENT_TIMEOUT_NONE, .alive = 1, .interval = 2 * NANOSECONDS_PER_S};
    const char *escape = "";
    const struct flag flags[] = {
        {"agent-timeout", FLAG_DURATION, &options.agent_timeout, NULL},
        {"alive", FLAG_INTEGER, &options.alive, NULL},
        {"check", FLAG_STRING, &options.file.check, NULL},
        {"escape", FLAG_STRING, &escape, NULL},
        {"interval", FLAG_DURATION, &options.interval, NULL},
        {"once", FLAG_BOOL, &options.once, NULL},
        {"run", FLAG_STRING, &options.file.run, NULL},
    };
    int first = client_options_parse(&options.client, &command_render, flags,
                                     sizeof flags / sizeof flags[0], argc, argv);
    if (first < 0)
        return 1;
    if (argc - first != 2 || !*argv[first] || !*argv[first + 1])
        return client_usage_error(&options.client, &command_render,
                                  "A template and the file to write must be specified.");
    options.file.path = argv[first + 1];
    if (!find_escape(escape, options.file.path, &options.escape))
        return client_usage_error(&options.client, &command_render,
                                  "-escape must be word, json or text.");
    if (options.interval < 0)
        return client_usage_error(&options.client, &command_render,
                                  "-interval must not be negative.");
    if (options.agent_timeout < 0)
        return client_usage_error(&options.client, &command_render, AGENT_TIMEOUT_NEGATIVE);
    if (is_same_file(argv[first], options.file.path))
        return client_usage_error(&options.client, &command_render,
                                  "The template and the file to write must be different files.");
    return render_template(&options, argv[first]);
}

const struct command command_render = {"render", "Writes a file from the members", help, run, 2};
