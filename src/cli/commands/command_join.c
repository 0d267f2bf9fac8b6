/* `serf join`: makes the agent join a cluster. The agent resolves the addresses, not this
 * command. */
#include "client_options.h"
#include "rpc_error.h"

#include <inttypes.h>

static const char help[] =
    "Usage: serf join [options] address ...\n"
    "\n"
    "  Tells the agent to join a cluster through one or more existing members. An\n"
    "  address is HOST, HOST:PORT, srv+NAME for DNS SRV records, or \"provider=k8s\n"
    "  ...\" for pods listed by the Kubernetes API. The default port is the agent's\n"
    "  own.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf join 10.0.0.1 10.0.0.2:7946\n"
    "\n"
    "Options:\n"
    "\n"
    "  -replay                   Also deliver user events sent before the "
    "join.\n" CLIENT_OPTIONS_HELP;

static int join(const struct client_options *options, struct span existing, bool replay)
{
    const struct rpc_join body = {existing, replay};
    struct rpc_join_response response;
    SCOPED(client_close) struct rpc_client *client = client_options_connect(options);
    if (!client)
        return 1;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (client_call(client, RPC_JOIN, &body, RPC_WAIT, &rpc_join_response_structure, &response,
                    &error)) {
        printf("Successfully joined cluster by contacting %" PRId64 " nodes.\n", response.num);
        return 0;
    }
    client_error(options, "Error joining the cluster", &error);
    if (rpc_error_includes(buffer_span(&error), ERROR_CONNECTION_REFUSED))
        advise("no agent listens there: compare the address with the \"Bind addr\" that the other "
               "agent prints at startup");
    if (rpc_error_includes(buffer_span(&error), ERROR_HOST_NOT_FOUND))
        advise("join expects addresses, not names of members: use an IP address, or a host name "
               "that resolves on the agent's machine");
    return 1;
}

static int run(int argc, char **argv)
{
    bool replay = false;
    const struct flag flags[] = {{"replay", FLAG_BOOL, &replay, NULL}};
    struct client_options options;
    int first = client_options_parse(&options, &command_join, flags, 1, argc, argv);
    if (first < 0)
        return 1;
    if (first >= argc)
        return client_usage_error(&options, &command_join,
                                  "At least one address to join must be specified.");
    BUFFER(existing, RPC_REQUEST_SIZE_MAX);
    rpc_write_texts(&existing, (const char *const *)argv + first, (size_t)(argc - first));
    if (!existing.failed)
        return join(&options, buffer_span(&existing), replay);
    printf("Error joining the cluster: the addresses are longer than the limit of 1 MiB\n");
    return 1;
}

const struct command command_join = {"join", "Tell Serf agent to join cluster", help, run,
                                     ANY_ARGUMENTS};
