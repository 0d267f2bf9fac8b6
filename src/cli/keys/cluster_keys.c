/* Key operations on the whole cluster.
 *
 * An operation succeeds when every live member in the agent's list confirms it. An agent that has
 * not joined would report success after asking only itself, so each step checks the list first. */
#include "cluster_keys.h"

#include "base64.h"
#include "pair_list.h"
#include "readable_text.h"
#include "words.h"

enum {
    KEY_TEXT_SIZE = 64,
    REASONS_SHOWN = 3,
};

static struct rpc_client *connect_agent(const struct client_options *options, struct buffer *error)
{
    BUFFER(reason, 4096);
    BUFFER(advice, 4096);
    struct rpc_open_failure failure;
    struct rpc_client *client = client_open(options, RPC_WAIT, &failure, &reason, &advice);
    if (!client)
        buffer_printf(error, "the agent at %s: %s%s%s", options->address, buffer_text(&reason),
                      advice.size > 0 ? ": " : "", buffer_text(&advice));
    return client;
}

static bool has_joined(struct rpc_client *client, struct buffer *error)
{
    SCOPED(member_list_fini) struct member_list list = {};
    size_t alive = 0;
    if (!client_read_members(client, &list, error))
        return false;
    for (size_t i = 0; i < list.count; i++)
        alive += span_equal_text(list.members[i].status, "alive");
    if (alive < 2)
        buffer_append_text(error, "no other member is alive; the agent has not joined the cluster, "
                                  "or the cluster uses other keys");
    return alive >= 2;
}

bool cluster_is_joined(const struct client_options *options, struct buffer *error)
{
    SCOPED(client_close) struct rpc_client *client = connect_agent(options, error);
    return client && has_joined(client, error);
}

bool cluster_keys_call(struct rpc_client *client, enum rpc_command command, const char *key,
                       uint64_t timeout, struct rpc_key_response *response, struct buffer *error)
{
    const struct rpc_key body = {span_text(key)};
    struct span answer;
    *response = (struct rpc_key_response){.num_nodes = 0};
    bool good = rpc_client_call(client, command, &body, timeout, &answer, error);
    if (answer.size > 0 && rpc_read(answer, &rpc_key_response_structure, response))
        return good;
    *response = (struct rpc_key_response){.num_nodes = 0};
    if (good)
        buffer_append_text(error, "malformed response");
    return false;
}

const char *cluster_keys_name(const struct pair *key, char name[KEY_FINGERPRINT_SIZE])
{
    size_t offset;
    SECRET_BUFFER(bytes, KEY_SIZE_MAX);
    base64_decode(key->key, &bytes, &offset);
    return key_fingerprint(buffer_span(&bytes), name);
}

int64_t cluster_keys_count(const struct pair *key)
{
    struct msgpack_reader reader = msgpack_reader_of(key->value);
    int64_t count = 0;
    msgpack_read_signed(&reader, &count);
    return count;
}

/* Like cluster_keys_call, but appends the reasons of the first few members to the error, as in ";
 * serf-1: No response; ...". */
static bool call_all(struct rpc_client *client, enum rpc_command command, const char *key,
                     struct rpc_key_response *response, struct buffer *error)
{
    SCOPED(pair_list_fini) struct pair_list reasons = {};
    if (cluster_keys_call(client, command, key, KEY_CALL_TIMEOUT_NS, response, error))
        return true;
    if (response->messages.size > 0)
        pair_list_read(&reasons, response->messages, false, IGNORED_ERROR);
    for (size_t i = 0; i < reasons.count && i < REASONS_SHOWN; i++)
        buffer_printf(error, "; %s: %s", READABLE_TEXT(reasons.pairs[i].key),
                      READABLE_TEXT(reasons.pairs[i].value));
    return false;
}

/* Copies every key that any member has, except `kept`, to `others`. Each is terminated by a NUL. */
static bool list_others(struct rpc_client *client, const char *kept, struct buffer *others,
                        int64_t *members, struct buffer *error)
{
    struct rpc_key_response response;
    SCOPED(pair_list_fini) struct pair_list keys = {};
    if (!call_all(client, RPC_LIST_KEYS, "", &response, error) ||
        !pair_list_read(&keys, response.keys, true, error))
        return false;
    *members = response.num_nodes;
    for (size_t i = 0; i < keys.count; i++)
        if (!span_equal_text(keys.pairs[i].key, kept)) {
            buffer_append_span(others, keys.pairs[i].key);
            buffer_append_u8(others, '\0');
        }
    return !others->failed;
}

/* Lists the keys again at the end, because a member that started meanwhile may have brought an old
 * key back. */
static bool remove_others(struct rpc_client *client, const char *kept, int64_t *members,
                          struct buffer *error)
{
    struct rpc_key_response response;
    SECRET_BUFFER(others, KEY_TEXT_SIZE * KEYRING_KEYS_MAX);
    bool good = list_others(client, kept, &others, members, error);
    for (size_t at = 0; good && at < others.size; at += strlen((char *)others.data + at) + 1)
        good = call_all(client, RPC_REMOVE_KEY, (char *)others.data + at, &response, error);
    buffer_truncate(&others, 0);
    if (!good || !list_others(client, kept, &others, members, error))
        return false;
    if (others.size > 0)
        buffer_append_text(error, "a member has another key again");
    return others.size == 0;
}

bool cluster_keys_step(const struct client_options *options, enum rpc_command command,
                       struct span key, int64_t *members, struct buffer *error)
{
    struct rpc_key_response response;
    SECRET_BUFFER(text, KEY_TEXT_SIZE);
    SCOPED(client_close) struct rpc_client *client = connect_agent(options, error);
    *members = 0;
    base64_encode(key, &text);
    if (!client || !has_joined(client, error))
        return false;
    if (command == RPC_REMOVE_KEY)
        return remove_others(client, buffer_text(&text), members, error);
    if (!call_all(client, command, buffer_text(&text), &response, error))
        return false;
    *members = response.num_nodes;
    return true;
}

bool cluster_fetch_members(const struct client_options *options, struct member_list *list)
{
    SCOPED(client_close) struct rpc_client *client = connect_agent(options, IGNORED_ERROR);
    return client && client_read_members(client, list, IGNORED_ERROR);
}

bool cluster_list_members(const struct client_options *options, const char *statuses,
                          struct buffer *names)
{
    SCOPED(member_list_fini) struct member_list list = {};
    if (!cluster_fetch_members(options, &list))
        return false;
    for (size_t i = 0; i < list.count; i++) {
        const struct rpc_member *member = &list.members[i];
        if (words_include(statuses, member->status))
            buffer_printf(names, "%s%.*s", names->size ? ", " : "", SPAN_PRINT(member->name));
    }
    return names->size > 0;
}

static bool has_left(const struct rpc_member *member)
{
    return span_equal_text(member->status, "left");
}

size_t cluster_count_remaining(const struct member_list *before, const struct member_list *now)
{
    size_t remaining = 0;
    for (size_t i = 0; i < before->count; i++) {
        size_t position = member_list_find(now, before->members[i].name);
        remaining += !has_left(&before->members[i]) && position < now->count &&
                     !has_left(&now->members[position]);
    }
    return remaining;
}
