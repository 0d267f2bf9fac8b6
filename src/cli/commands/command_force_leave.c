/* `serf force-leave`: marks failed members as left. */
#include "client_options.h"
#include "status_findings.h"

static const char help[] =
    "Usage: serf force-leave [options] name\n"
    "\n"
    "  Marks one or more failed members as left, so that the other members stop\n"
    "  trying to reconnect to them. A member that is still running refutes this and\n"
    "  stays alive.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf force-leave -prune web-3 web-4\n"
    "\n"
    "Options:\n"
    "\n"
    "  -prune                    Also remove them from the member list.\n" CLIENT_OPTIONS_HELP;

/* Like Serf, the agent reports success even for a member that is unknown or alive, so the command
 * checks the member list itself to warn about a mistake. */
static void advise_about_member(const struct status_report *report, struct span name)
{
    if (status_finding_names(report, FINDING_MISSING, name))
        return;
    size_t position = member_list_find(&report->members, name);
    if (position == report->members.count)
        advise("no member is called \"%.*s\"; \"serf members\" lists them", SPAN_PRINT(name));
    else if (span_equal_text(report->members.members[position].status, "alive"))
        advise("\"%.*s\" counts as alive. If its agent is running, it stays in the cluster: stop "
               "it, or run \"serf leave\" there. Otherwise it leaves once its failure is detected",
               SPAN_PRINT(name));
}

static void advise_about_members(struct rpc_client *client, char **names, int count)
{
    SCOPED(status_report_fini) struct status_report report;
    if (!status_report_fetch(&report, client, IGNORED_ERROR))
        return;
    for (int i = 0; i < count; i++)
        advise_about_member(&report, span_text(names[i]));
}

/* Returns an option that follows a name, or NULL. Taking it for another name would remove the
 * member in the wrong way, or from the wrong cluster. */
static const char *find_late_option(int argc, char **argv, int first)
{
    if (first > 0 && strcmp(argv[first - 1], "--") == 0)
        return NULL;
    for (int i = first + 1; i < argc; i++)
        if (argv[i][0] == '-')
            return argv[i];
    return NULL;
}

/* One member's error does not stop the others, unless the connection is gone. */
static int force_leave(const struct client_options *options, struct rpc_client *client,
                       char **names, int count, bool prune)
{
    int status = 0;
    for (int i = 0; i < count; i++) {
        const struct rpc_force_leave body = {span_text(names[i]), prune};
        BUFFER(error, CLI_ERROR_SIZE_MAX);
        if (rpc_client_call(client, RPC_FORCE_LEAVE, &body, RPC_WAIT, NULL, &error))
            continue;
        if (count > 1)
            buffer_introduce(&error, 0, "%s: ", names[i]);
        status = client_error(options, "Error force leaving", &error);
        if (rpc_client_failure(client) != RPC_CLIENT_REFUSED)
            break;
    }
    return status;
}

static int run(int argc, char **argv)
{
    bool prune = false;
    const struct flag flags[] = {{"prune", FLAG_BOOL, &prune, NULL}};
    struct client_options options;
    int first = client_options_parse(&options, &command_force_leave, flags, 1, argc, argv);
    if (first < 0)
        return 1;
    options.late = find_late_option(argc, argv, first);
    if (first == argc || options.late)
        return client_usage_error(&options, &command_force_leave,
                                  "A node name must be specified to force leave.");
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    if (!client)
        return 1;
    if (stderr_is_terminal())
        advise_about_members(client, argv + first, argc - first);
    return force_leave(&options, client, argv + first, argc - first, prune);
}

const struct command command_force_leave = {
    "force-leave", "Forces a member of the cluster to enter the \"left\" state", help, run,
    ANY_ARGUMENTS};
