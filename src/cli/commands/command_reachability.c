/* Compares the members that acknowledge a query with the live ones. If they differ, the list is
 * read again, since members join and leave meanwhile. Only a member that has failed is missing. */
#include "client_options.h"
#include "loop.h"
#include "query_run.h"

#include <stdlib.h>

static const char help[] =
    "Usage: serf reachability [options]\n\n"
    "  Asks all members to acknowledge a query, and compares the answers with the list\n"
    "  of live members.\n\n"
    "Options:\n\n"
    "  -verbose                  Print each answer, and the time that it "
    "took.\n" CLIENT_OPTIONS_HELP;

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
    bool *acked; /* for each member */
    size_t live, acks;
    bool duplicates;
    struct buffer strangers; /* names of those that acknowledged and are not alive, encoded */
    uint64_t last;           /* when the last sign of life came */
};

static bool is_live(const struct rpc_member *member)
{
    return span_equal_text(member->status, "alive");
}

static void take_ack(void *context, struct span from)
{
    struct reachability *state = context;
    size_t place = member_list_find(&state->members, from);
    bool known = place < state->members.count;
    if (state->verbose)
        put_text(stdout, "\tAck from '", from, "'\n");
    if (known && state->acked[place]) {
        put_text(stdout, "Duplicate response from '", from, "'\n");
        state->duplicates = true;
    } else {
        state->acks++;
        if (!known || !is_live(&state->members.members[place]))
            msgpack_write_string(&state->strangers, from);
    }
    if (known)
        state->acked[place] = true;
    state->last = loop_now();
    fflush(stdout);
}

static bool is_missing(const struct reachability *state, size_t place)
{
    return is_live(&state->members.members[place]) && !state->acked[place];
}

/* --- members that came or went during the test --- */

/* NULL: there is no such member. */
static const struct rpc_member *find(const struct member_list *list, struct span name)
{
    size_t place = member_list_find(list, name);
    return place < list->count ? &list->members[place] : NULL;
}

static void forgive_left(struct reachability *state, const struct member_list *list)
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

static void welcome_new(struct reachability *state, const struct member_list *list)
{
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&state->strangers));
    struct buffer strangers = {.maximum = NAMES_SIZE_MAX};
    struct span name;
    while (msgpack_read_bytes(&reader, &name) == MSGPACK_OK) {
        const struct rpc_member *now = find(list, name);
        if (now && is_live(now))
            state->live++;
        else
            msgpack_write_string(&strangers, name);
    }
    buffer_fini(&state->strangers);
    state->strangers = strangers;
}

/* Without an answer the first list counts. */
static void compare_again(struct reachability *state, struct rpc_client *client)
{
    SCOPED(member_list_fini) struct member_list list = {0};
    if (client_read_members(client, &list, IGNORED_ERROR)) {
        forgive_left(state, &list);
        welcome_new(state, &list);
    }
}

/* --- the result --- */

static void tell_strangers(const struct reachability *state)
{
    struct msgpack_reader reader = msgpack_reader_of(buffer_span(&state->strangers));
    struct span name;
    printf("%sAcks from non-live nodes:\n",
           state->acks > state->live ? "Received more acks than live nodes! " : "");
    while (msgpack_read_bytes(&reader, &name) == MSGPACK_OK)
        put_text(stdout, "\t", name, "\n");
    printf("This could mean Serf is detecting false-failures due to a misconfiguration or "
           "network issue.\n");
}

static void tell_missing(const struct reachability *state)
{
    printf("%sMissing acks from:\n",
           state->acks < state->live ? "Received less acks than live nodes! " : "");
    for (size_t i = 0; i < state->members.count; i++)
        if (is_missing(state, i))
            put_text(stdout, "\t", state->members.members[i].name, "\n");
    printf("This could mean Serf gossip packets are being lost due to a misconfiguration or "
           "network issue.\n");
}

/* A stranger's ack makes up for no missing one. */
static int judge(const struct reachability *state)
{
    size_t missing = 0;
    for (size_t i = 0; i < state->members.count; i++)
        missing += is_missing(state, i);
    if (state->duplicates)
        printf("Duplicate responses means there is a misconfiguration. Verify that node names are "
               "unique.\n");
    if (missing == 0 && state->strangers.size == 0) {
        printf("Successfully contacted all live nodes\n");
        return state->duplicates ? 1 : 0;
    }
    if (state->strangers.size > 0)
        tell_strangers(state);
    if (missing > 0)
        tell_missing(state);
    printf("%s", tips);
    return 1;
}

static int test(struct reachability *state, const struct client_options *options,
                struct rpc_client *client, struct buffer *error)
{
    const struct rpc_query ping = {.name = span_text("_serf_ping"), .request_ack = true};
    const struct query_observer observer = {.context = state, .ack = take_ack};
    client_end_when_interrupted(1, "Test interrupted\n");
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
               (double)(loop_now() - start) / 1e9, (double)(state->last - start) / 1e9);
    if (state->acks != state->live || state->strangers.size > 0)
        compare_again(state, client);
    return judge(state);
}

static bool take_members(struct reachability *state, struct rpc_client *client,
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
    struct reachability state = {.verbose = verbose, .strangers = {.maximum = NAMES_SIZE_MAX}};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int status = take_members(&state, client, &error)
                     ? test(&state, options, client, &error)
                     : client_error(options, "Error getting members", &error);
    free(state.acked);
    member_list_fini(&state.members);
    buffer_fini(&state.strangers);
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
