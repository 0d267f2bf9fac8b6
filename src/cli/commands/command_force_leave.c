/* `serf force-leave`: marks a failed member as left. */
#include "client_options.h"
#include "status_findings.h"

static const char help[] =
    "Usage: serf force-leave [options] name\n"
    "\n"
    "  Marks a failed member as left, so that the other members stop trying to\n"
    "  reconnect to it. A member that is still running refutes this and stays alive.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf force-leave -prune web-3\n"
    "\n"
    "Options:\n"
    "\n"
    "  -prune                    Also remove the member from the member "
    "list.\n" CLIENT_OPTIONS_HELP;

/* Like Serf, the agent reports success even for a member that is unknown or alive, so the command
 * checks the member list itself to warn about a mistake. */
static void advise_about_member(struct rpc_client *client, struct span name)
{
    SCOPED(status_report_fini) struct status_report report;
    if (!status_report_fetch(&report, client, IGNORED_ERROR) ||
        status_finding_names(&report, FINDING_MISSING, name))
        return;
    size_t position = member_list_find(&report.members, name);
    if (position == report.members.count)
        advise("no member is called \"%.*s\"; \"serf members\" lists them", SPAN_PRINT(name));
    else if (span_equal_text(report.members.members[position].status, "alive"))
        advise("\"%.*s\" counts as alive. If its agent is running, it stays in the cluster: stop "
               "it, or run \"serf leave\" there. Otherwise it leaves once its failure is detected",
               SPAN_PRINT(name));
}

static int run(int argc, char **argv)
{
    bool prune = false;
    const struct flag flags[] = {{"prune", FLAG_BOOL, &prune, NULL}};
    struct client_options options;
    int first = client_options_parse(&options, &command_force_leave, flags, 1, argc, argv);
    if (first < 0)
        return 1;
    if (argc - first != 1)
        return client_usage_error(&options, &command_force_leave,
                                  "A node name must be specified to force leave.");
    const struct rpc_force_leave body = {span_text(argv[first]), prune};
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    if (!client)
        return 1;
    if (stderr_is_terminal())
        advise_about_member(client, body.node);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!rpc_client_call(client, RPC_FORCE_LEAVE, &body, RPC_WAIT, NULL, &error))
        return client_error(&options, "Error force leaving", &error);
    return 0;
}

const struct command command_force_leave = {
    "force-leave", "Forces a member of the cluster to enter the \"left\" state", help, run, 1};
