/* `serf reachability`: sends a ping query and compares the acks with the live members.
 *
 * Members may join or leave during the test. If the two sets differ, the list is therefore fetched
 * again, and only members that are still alive or have failed count as missing. */
#include "client_options.h"
#include "loop.h"
#include "query_run.h"
#include "time_units.h"

#include <stdlib.h>

static const char help[] =
    "Usage: serf reachability [options]\n"
    "\n"
    "  Tests network connectivity by asking all members to acknowledge a query, and\n"
    "  reports the live members that did not.\n"
    "\n"
    "Options:\n"
    "\n"
    "  -verbose                  Print each acknowledgement and its latency.\n" CLIENT_OPTIONS_HELP;

static const char tips[] =
    "\n"
    "Troubleshooting tips:\n"
    "* Ensure that the bind addr:port is accessible by all other nodes\n"
    "* If an advertise address is set, ensure it routes to the bind address\n"
    "* Check that no nodes are behind a NAT\n"
    "* If nodes are behind firewalls or iptables, check that Serf traffic is permitted (UDP and "
    "TCP)\n"
    "* Verify networking equipment is functional\n";

enum { NAMES_SIZE_MAX = 64 * 1024 * 1024 };

struct reachability {
    bool verbose;
    struct member_list members;
    bool *acked; /* one for each entry of `members` */
    size_t live, acks;
    bool duplicates;
    struct buffer unexpected; /* encoded names of members that acked but are not listed as alive */
    uint64_t last;            /* when the last ack arrived */
};

static bool is_live(const struct rpc_member *member)
{
    return span_equal_text(member->status, "alive");
}

static void on_ack(void *context, struct span from)
{
    struct reachability *state = context;
    size_t position = member_list_find(&state->members, from);
    bool known = position < state->members.count;
    if (state->verbose)
        put_text(stdout, "\tAck from '", from, "'\n");
    if (known && state->acked[position]) {
        put_text(stdout, "Duplicate response from '", from, "'\n");
        state->duplicates = true;
    } else {
        state->acks++;
        if (!known || !is_live(&state->members.members[position]))
            msgpack_write_string(&state->unexpected, from);
    }
    if (known)
        state->acked[position] = true;
    state->last = loop_now();
    fflush(stdout);
}

static bool is_missing(const struct reachability *state, size_t position)
{
    return is_live(&state->members.members[position]) && !state->acked[position];
}

/* --- members that joined or left during the test --- */

/* Returns the member with this name, or NULL. */
static const struct rpc_member *find(const struct member_list *list, struct span name)
{
    size_t position = member_list_find(list, name);
    return position < list->count ? &list->members[position] : NULL;
}

static void exclude_departed(struct reachability *state, const struct member_list *list)
{
    for (size_t i = 0; i < state->members.count; i++) {
        const struct rpc_member *now = find(list, state->members.members[i].name);
        bool stays = now && (is_live(now) || span_equal_text(now->status, "failed"));
        if (is_missing(state, i) && !stays) {
            state->acked[i] = true;
            state->live--;
        }
    }
}

static void include_joined(struct reachability *state, const struct member_list *list)
{
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&state->unexpected));
    struct buffer unexpected = {.maximum = NAMES_SIZE_MAX};
    struct span name;
    while (msgpack_read_bytes(&reader, &name) == MSGPACK_OK) {
        const struct rpc_member *now = find(list, name);
        if (now && is_live(now))
            state->live++;
        else
            msgpack_write_string(&unexpected, name);
    }
    buffer_fini(&state->unexpected);
    state->unexpected = unexpected;
}

/* If the second list cannot be fetched, the first one stands. */
static void compare_again(struct reachability *state, struct rpc_client *client)
{
    SCOPED(member_list_fini) struct member_list list = {};
    if (client_read_members(client, &list, IGNORED_ERROR)) {
        exclude_departed(state, &list);
        include_joined(state, &list);
    }
}

/* --- the result --- */

static void print_unexpected(const struct reachability *state)
{
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&state->unexpected));
    struct span name;
    printf("%sAcks from non-live nodes:\n",
           state->acks > state->live ? "Received more acks than live nodes! " : "");
    while (msgpack_read_bytes(&reader, &name) == MSGPACK_OK)
        put_text(stdout, "\t", name, "\n");
    printf("This could mean Serf is detecting false-failures due to a misconfiguration or "
           "network issue.\n");
}

static void print_missing(const struct reachability *state)
{
    printf("%sMissing acks from:\n",
           state->acks < state->live ? "Received less acks than live nodes! " : "");
    for (size_t i = 0; i < state->members.count; i++)
        if (is_missing(state, i))
            put_text(stdout, "\t", state->members.members[i].name, "\n");
    printf("This could mean Serf gossip packets are being lost due to a misconfiguration or "
           "network issue.\n");
}

/* Prints the verdict and returns the exit status. The names are compared, not the totals, so an
 * unexpected ack does not make up for a missing one. */
static int print_verdict(const struct reachability *state)
{
    size_t missing = 0;
    for (size_t i = 0; i < state->members.count; i++)
        missing += is_missing(state, i);
    if (state->duplicates)
        printf("Duplicate responses means there is a misconfiguration. Verify that node names are "
               "unique.\n");
    if (missing == 0 && state->unexpected.size == 0) {
        printf("Successfully contacted all live nodes\n");
        return state->duplicates ? 1 : 0;
    }
    if (state->unexpected.size > 0)
        print_unexpected(state);
    if (missing > 0)
        print_missing(state);
    printf("%s", tips);
    return 1;
}

static int test(struct reachability *state, const struct client_options *options,
                struct rpc_client *client, struct buffer *error)
{
    const struct rpc_query ping = {.name = span_text("_serf_ping"), .request_ack = true};
    const struct query_observer observer = {.context = state, .ack = on_ack};
    client_exit_on_interrupt(1, "Test interrupted\n");
    printf("Total members: %zu, live members: %zu\n", state->members.count, state->live);
    printf("Starting reachability test...\n");
    fflush(stdout);
    uint64_t start = loop_now();
    state->last = start;
    enum query_end end = query_run(client, &ping, &observer, error);
    if (end != QUERY_DONE)
        return client_error(options, "Error sending query", error);
    if (state->verbose)
        printf("Query time: %.2f sec, time to last response: %.2f sec\n",
               (double)(loop_now() - start) / NANOSECONDS_PER_S,
               (double)(state->last - start) / NANOSECONDS_PER_S);
    if (state->acks != state->live || state->unexpected.size > 0)
        compare_again(state, client);
    return print_verdict(state);
}

static bool fetch_members(struct reachability *state, struct rpc_client *client,
                          struct buffer *error)
{
    if (!client_read_members(client, &state->members, error))
        return false;
    state->acked = calloc(state->members.count + 1, sizeof *state->acked);
    if (!state->acked)
        buffer_append_text(error, "out of memory");
    for (size_t i = 0; i < state->members.count; i++)
        state->live += is_live(&state->members.members[i]);
    return state->acked != NULL;
}

static int run_connected(const struct client_options *options, struct rpc_client *client,
                         bool verbose)
{
    struct reachability state = {.verbose = verbose, .unexpected = {.maximum = NAMES_SIZE_MAX}};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int status = fetch_members(&state, client, &error)
                     ? test(&state, options, client, &error)
                     : client_error(options, "Error getting members", &error);
    free(state.acked);
    member_list_fini(&state.members);
    buffer_fini(&state.unexpected);
    return status;
}

static int run(int argc, char **argv)
{
    bool verbose = false;
    const struct flag flags[] = {{"verbose", FLAG_BOOL, &verbose, NULL}};
    struct client_options options;
    if (client_options_parse(&options, &command_reachability, flags, 1, argc, argv) < 0)
        return 1;
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    return client ? run_connected(&options, client, verbose) : 1;
}

const struct command command_reachability = {"reachability", "Test network reachability", help, run,
                                             0};
