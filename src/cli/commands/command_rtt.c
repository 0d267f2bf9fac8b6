/* `serf rtt`: estimates the round-trip time between two members from their network coordinates. */
#include "client_options.h"
#include "member_list.h"
#include "network_coordinate.h"
#include "pair_list.h"

static const char help[] =
    "Usage: serf rtt [options] node1 [node2]\n"
    "\n"
    "  Estimates the round-trip time between two members from their network\n"
    "  coordinates. The second member defaults to the agent's own.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf rtt web-1 db-1\n"
    "\n"
    "Options:\n"
    "\n" CLIENT_OPTIONS_HELP;

/* Fetches the coordinate of a member. Prints an error and returns false if there is none. */
static bool fetch_coordinate(const struct client_options *options, struct rpc_client *client,
                             const char *name, struct network_coordinate *coordinate)
{
    const struct rpc_get_coordinate request = {span_text(name)};
    struct rpc_coordinate_response response;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (client_call(client, RPC_GET_COORDINATE, &request, RPC_ANSWER_TIMEOUT_NS,
                    &rpc_coordinate_response_structure, &response, &error) &&
        response.ok && !network_coordinate_read(response.coord, coordinate))
        buffer_append_text(&error, "malformed response");
    if (error.size > 0) {
        client_error(options, "Error getting coordinates", &error);
        return false;
    }
    if (!response.ok) {
        buffer_append_quoted(&error, span_text(name));
        printf("Could not find a coordinate for node %s\n", buffer_text(&error));
    }
    return response.ok;
}

static int estimate(const struct client_options *options, struct rpc_client *client, const char *a,
                    const char *b)
{
    struct network_coordinate from, to;
    if (!fetch_coordinate(options, client, a, &from) || !fetch_coordinate(options, client, b, &to))
        return 1;
    put_text(stdout, "Estimated ", span_text(a), " <-> ");
    put_text(stdout, "", span_text(b), " rtt: ");
    printf("%.3f ms\n", network_coordinate_distance(&from, &to) * 1000);
    return 0;
}

static int run_connected(const struct client_options *options, struct rpc_client *client, int count,
                         char **names)
{
    if (count == 2)
        return estimate(options, client, names[0], names[1]);
    if (count != 1)
        return client_usage_error(options, &command_rtt, "One or two node names must be specified");
    SCOPED(pair_list_fini) struct pair_list agent = {};
    BUFFER(own_name, RPC_STRING_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!client_read_section(client, "agent", &agent, &error))
        return client_error(options, "Error querying agent", &error);
    buffer_append_span(&own_name, section_find(&agent, "name"));
    return estimate(options, client, names[0], buffer_text(&own_name));
}

static int run(int argc, char **argv)
{
    struct client_options options;
    int first = client_options_parse(&options, &command_rtt, NULL, 0, argc, argv);
    if (first < 0)
        return 1;
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    return client ? run_connected(&options, client, argc - first, argv + first) : 1;
}

const struct command command_rtt = {"rtt", "Estimates network round trip time between nodes", help,
                                    run, ANY_ARGUMENTS};
