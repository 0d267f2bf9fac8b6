/* Asks the member list who is down, and the live members what they would forget. */
#include "key_lockout.h"

#include "base64.h"
#include "cluster_keys.h"
#include "query_run.h"
#include "readable_text.h"
#include "restart_keys.h"
#include "serf_message.h"
#include "time_units.h"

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
                                   const char *key, struct buffer *names)
{
    SCOPED(member_list_fini) struct member_list list = {};
    SECRET_BUFFER(bytes, KEY_SIZE_MAX);
    if (!base64_read(span_text(key), &bytes, IGNORED_ERROR) ||
        !client_read_members(client, &list, IGNORED_ERROR))
        return false; /* The command itself will fail. */
    struct survey survey = {
        .command = command, .fingerprint = KEY_FINGERPRINT(buffer_span(&bytes)), .names = names};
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

/* A machine that was shut down in an orderly way has left, but is as likely to return as one that has
 * failed. */
bool key_change_locks_out(const struct client_options *options, struct rpc_client *client,
                          enum rpc_command command, const char *key)
{
    BUFFER(down, CLI_ERROR_SIZE_MAX);
    BUFFER(forgetful, CLI_ERROR_SIZE_MAX);
    if (cluster_list_members(options, "failed leaving left", &down))
        advise(
            "these members are down, and can't return without the key that the others use: %s; "
            "wait until they are back, remove them with \"serf force-leave -prune\", or repeat the "
            "command with -force",
            buffer_text(&down));
    if (list_forgetful_members(client, command, key, &forgetful))
        advise("these members have no keyring_file, and would restart with an encrypt_key that no "
               "longer works: %s; "
               "give them a keyring_file, or put the new key into their encrypt_key and repeat the "
               "command with -force",
               buffer_text(&forgetful));
    return down.size > 0 || forgetful.size > 0;
}
