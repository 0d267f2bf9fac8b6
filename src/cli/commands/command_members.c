/* `serf members`: lists the members. The agent applies the filters, and the command sorts and
 * formats the result. */
#include "agent_view.h"
#include "member_selection.h"
#include "member_template.h"
#include "members_output.h"

static const char help[] =
    "Usage: serf members [options]\n"
    "\n"
    "  Lists the members of the cluster, live members first. All filters except\n"
    "  -service are regular expressions that must match the whole value.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf members -status=alive -tag role=web\n"
    "\n"
    "Options:\n"
    "\n"
    "  -detailed                 Also show protocol versions. With -format=json, add\n"
    "                            the time of each member's last status change and its\n"
    "                            failure count.\n"
    "  -first                    Show only the first live member by name. Members\n"
    "                            with the same member list choose the same one.\n"
    "                            Exits with 1 if there is none, or if the agent has\n"
    "                            not joined its cluster yet.\n"
    "  -format=text              Output format: text, json, or a template applied to\n"
    "                            each member, such as '{{name}}{{tab}}{{ip}}'.\n"
    "  -key=JOB                  With -first, show the owner of this key instead.\n"
    "  -name=<regexp>            Show only members whose name matches.\n"
    "  -role=<regexp>            Deprecated. Use -tag role=<regexp>.\n"
    "  -service=NAME             Show only members on which this service is healthy:\n"
    "                            alive, passing and not in maintenance.\n"
    "  -status=<regexp>          Show only members with this status: alive, leaving,\n"
    "                            left or failed.\n"
    "  -tag <key>=<regexp>       Show only members whose tag matches. Repeatable; all\n"
    "                            filters must match.\n" CLIENT_OPTIONS_HELP;

struct members_options {
    struct client_options client;
    bool detailed, first;
    const char *format, *key, *name, *role, *service, *status;
    struct text_list tags;
};

static int parse(struct members_options *options, int argc, char **argv)
{
    *options = (struct members_options){.format = "text", .name = "", .role = "", .status = ""};
    const struct flag flags[] = {
        {"detailed", FLAG_BOOL, &options->detailed, NULL},
        {"first", FLAG_BOOL, &options->first, NULL},
        {"format", FLAG_STRING, &options->format, NULL},
        {"key", FLAG_STRING, &options->key, NULL},
        {"name", FLAG_STRING, &options->name, NULL},
        {"role", FLAG_STRING, &options->role, NULL},
        {"service", FLAG_STRING, &options->service, NULL},
        {"status", FLAG_STRING, &options->status, NULL},
        {"tag", FLAG_LIST, &options->tags, NULL},
    };
    int first = client_options_parse(&options->client, &command_members, flags,
                                     sizeof flags / sizeof flags[0], argc, argv);
    options->client.json_output = strcmp(options->format, "json") == 0;
    if (first >= 0 && first < argc && stderr_is_terminal())
        advise("\"%s\" is ignored: -name, -status and -tag select members", argv[first]);
    return first;
}

/* Encodes the tag filters. -role is added last, so it overrides a -tag with the same key. */
static bool append_filters(struct members_options *options, struct buffer *out)
{
    BUFFER(role, RPC_REQUEST_SIZE_MAX);
    buffer_printf(&role, "role=%s", options->role);
    return (!*options->role || text_list_append(&options->tags, buffer_span(&role))) &&
           client_append_tags(&options->client, &options->tags, out);
}

/* Treats `format` as the body of a template block that selects every member, whatever its
 * status. */
static bool render_format(const struct members_options *options, const struct member_list *list,
                          struct buffer *out, struct buffer *error)
{
    BUFFER(text, TEMPLATE_SIZE_MAX);
    buffer_printf(&text, "{{each status!=none}}%s\n{{end}}", options->format);
    struct member_template *template =
        member_template_new(buffer_span(&text), options->service, error);
    if (template)
        member_template_advise(template, "-format");
    bool good = template && member_template_render(template, list, ESCAPE_TEXT, out, NULL);
    member_template_free(template);
    return good;
}

static void advise_about_backslashes(const char *format)
{
    if (strstr(format, "\\t") || strstr(format, "\\n"))
        advise("-format prints backslashes literally; use {{tab}} for a tab and {{newline}} for a "
               "line break, or let the shell expand them: -format=$'{{name}}\\t{{ip}}'");
}

/* Reduces the list to the leader, or to nothing if no member is alive. */
static void keep_leader(struct member_list *list, const char *key)
{
    struct leader_choice choice = {.key = key};
    for (size_t i = 0; i < list->count; i++)
        if (member_is_alive(&list->members[i]))
            leader_choice_offer(&choice, &list->members[i]);
    if (choice.leader)
        list->members[0] = *choice.leader;
    list->count = choice.leader != NULL;
}

static void advise_about_empty_list(const struct members_options *options)
{
    if (options->service)
        advise("no matching member has a healthy service %s; see \"serf services -all %s\"",
               options->service, options->service);
    else
        advise("no member matches; a filter must match the whole value, such as -name='web.*'%s",
               *options->status ? "; the status must be alive, leaving, left or failed" : "");
}

/* They stay in the list, because scripts choose leaders and owners from it. */
static void advise_about_unreachable(const char *service, const struct member_list *list)
{
    size_t count = service ? list->count - instances_count(list, service, fit_for_traffic) : 0;
    if (count > 0)
        advise("%zu of these members cannot be reached; see \"serf services -all %s\"", count,
               service);
}

static int list_members(const struct members_options *options, struct span filters)
{
    const struct client_options *client_options = &options->client;
    const struct rpc_members_filtered body = {
        .name = span_text(options->name), .status = span_text(options->status), .tags = filters};
    SCOPED(client_close) struct rpc_client *client = client_options_connect(client_options);
    if (!client)
        return 1;
    struct span answer;
    SCOPED(member_list_fini) struct member_list list = {};
    BUFFER(out, TABLE_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    enum member_list_state state = MEMBER_LIST_USABLE;
    if ((options->first && !client_read_list_state(client, &state, &error)) ||
        !rpc_client_call(client, RPC_MEMBERS_FILTERED, &body, RPC_ANSWER_TIMEOUT_NS, &answer,
                         &error) ||
        !member_list_read(&list, answer, &error))
        return client_error(client_options, "Error retrieving members", &error);
    member_selection_apply(&(struct member_selection){.service = options->service}, &list);
    member_list_order_alive_first(&list);
    if (state == MEMBER_LIST_NOT_JOINED) {
        advise("no member is first until the agent has joined its cluster");
        list.count = 0;
    }
    if (options->first)
        keep_leader(&list, options->key);
    advise_about_unreachable(options->service, &list);
    if (strstr(options->format, "{{")) {
        if (!render_format(options, &list, &out, &error))
            return client_error(client_options, "Invalid format", &error);
        put_buffer(stdout, &out);
        advise_about_backslashes(options->format);
        return options->first && list.count == 0;
    }
    bool good = client_options->json_output ? members_json(&list, options->detailed, &out)
                                            : members_text(&list, options->detailed, &out);
    if (!good)
        buffer_append_text(&error, "out of memory, or malformed tags");
    int status = client_print(client_options, options->format, &out, &error);
    if (status == 0 && list.count == 0 && state != MEMBER_LIST_NOT_JOINED && stderr_is_terminal())
        advise_about_empty_list(options);
    return options->first && list.count == 0 ? 1 : status;
}

static bool validate(const struct members_options *options)
{
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (options->key && (!options->first || !*options->key))
        return client_usage_error(&options->client, &command_members,
                                  "-key requires -first, and must not be empty.") == 0;
    return service_option_check(options->service, &error) ||
           client_error(&options->client, "Error", &error) == 0;
}

static int run(int argc, char **argv)
{
    struct members_options options;
    BUFFER(filters, RPC_REQUEST_SIZE_MAX);
    int status = 1;
    if (parse(&options, argc, argv) >= 0 && validate(&options)) {
        if (*options.role)
            fprintf(stderr, "Deprecation warning: 'Role' has been replaced with 'Tags'\n");
        if (append_filters(&options, &filters))
            status = list_members(&options, buffer_span(&filters));
    }
    text_list_fini(&options.tags);
    return status;
}

const struct command command_members = {"members", "Lists the members of a Serf cluster", help, run,
                                        ANY_ARGUMENTS};
