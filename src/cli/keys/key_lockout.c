/* Asks the member list who is down, and the live members what they have and would forget. */
#include "key_lockout.h"

#include "base64.h"
#include "cluster_keys.h"
#include "query_run.h"
#include "readable_text.h"
#include "restart_keys.h"
#include "serf_message.h"
#include "time_units.h"

#include <inttypes.h>

constexpr int64_t ANSWER_TIMEOUT_NS = 3 * NANOSECONDS_PER_S;

struct survey {
    enum rpc_command command;
    const char *fingerprint; /* of the command's key */
    size_t pending;          /* live members that have not answered */
    struct buffer *names;    /* of those that would be locked out */
};

/* After a restart, a member must be able to read the cluster's primary key, and the cluster its own. */
static void on_response(void *context, struct span from, struct span answer)
{
    struct survey *survey = context;
    struct span keys;
    survey->pending -= survey->pending > 0;
    if (!span_cut_start(answer, RESTART_KEYS_PREFIX, &keys))
        return;
    bool is_locked_out = survey->command == RPC_USE_KEY
                             ? !span_contains(keys, survey->fingerprint)
                             : span_starts_with(keys, survey->fingerprint);
    if (is_locked_out)
        buffer_printf(survey->names, "%s%s", survey->names->size > 0 ? ", " : "",
                      READABLE_TEXT(from));
}

static bool have_all_answered(void *context)
{
    return ((const struct survey *)context)->pending == 0;
}

static bool list_forgetful_members(struct rpc_client *client, enum rpc_command command,
                                   const char *fingerprint, struct buffer *names)
{
    SCOPED(member_list_fini) struct member_list list = {};
    if (!client_read_members(client, &list, IGNORED_ERROR))
        return false; /* The command itself will fail. */
    struct survey survey = {.command = command, .fingerprint = fingerprint, .names = names};
    for (size_t i = 0; i < list.count; i++)
        survey.pending += span_equal_text(list.members[i].status, "alive");
    const struct rpc_query query = {.name = span_text(SERF_STATUS_QUERY),
                                    .payload = span_text(RESTART_KEYS_PAYLOAD),
                                    .timeout = ANSWER_TIMEOUT_NS};
    const struct query_observer observer = {
        .context = &survey, .response = on_response, .satisfied = have_all_answered};
    query_run(client, &query, &observer, IGNORED_ERROR);
    return names->size > 0;
}

/* Counts the live members that do not confirm that they have the key. RPC_USE_KEY would fail on those,
 * but only after the others have switched. */
static int64_t count_members_without(struct rpc_client *client, const char *fingerprint)
{
    struct rpc_key_response response;
    SCOPED(pair_list_fini) struct pair_list keys = {};
    char name[KEY_FINGERPRINT_SIZE];
    cluster_keys_call(client, RPC_LIST_KEYS, "", KEY_CALL_TIMEOUT_NS, &response, IGNORED_ERROR);
    if (response.keys.size > 0)
        pair_list_read(&keys, response.keys, true, IGNORED_ERROR);
    for (size_t i = 0; i < keys.count; i++)
        if (strcmp(cluster_keys_name(&keys.pairs[i], name), fingerprint) == 0)
            return response.num_nodes - cluster_keys_count(&keys.pairs[i]);
    return keys.count > 0 ? response.num_nodes : 0; /* Without any keys, the command says why. */
}

/* A machine that was shut down in an orderly way has left, but is as likely to return as one that has
 * failed. The fix for a retired one is not -force, which would also skip the tests of live members. */
bool key_change_locks_out(const struct client_options *options, struct rpc_client *client,
                          enum rpc_command command, const char *key)
{
    BUFFER(down, CLI_ERROR_SIZE_MAX);
    BUFFER(forgetful, CLI_ERROR_SIZE_MAX);
    SECRET_BUFFER(bytes, KEY_SIZE_MAX);
    if (!base64_read(span_text(key), &bytes, IGNORED_ERROR))
        return false; /* The command itself will fail. */
    const char *fingerprint = KEY_FINGERPRINT(buffer_span(&bytes));
    int64_t without = command == RPC_USE_KEY ? count_members_without(client, fingerprint) : 0;
    if (without > 0)
        advise("%" PRId64 " live member(s) did not confirm that they have this key, and would be "
               "locked out; install it again with \"serf keys -install\", and then repeat this "
               "command",
               without);
    if (cluster_list_members(options, "failed leaving left", &down))
        advise("these members are down, and can't return without the key that the others use: %s; "
               "wait until they are back, or remove those that are gone for good with \"serf "
               "force-leave -prune NAME\"",
               buffer_text(&down));
    if (list_forgetful_members(client, command, fingerprint, &forgetful))
        advise("these members have no keyring_file, and would restart with an encrypt_key that no "
               "longer works: %s; "
               "give them a keyring_file, or put the new key into their encrypt_key and repeat the "
               "command with -force",
               buffer_text(&forgetful));
    return without > 0 || down.size > 0 || forgetful.size > 0;
}
