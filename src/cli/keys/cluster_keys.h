/* Key operations on the whole cluster, sent through the local agent.
 *
 * The functions that take client_options open a connection of their own. A rotation lasts many
 * minutes, and the agent may restart between its steps. */
#ifndef CLI_CLUSTER_KEYS_H
#define CLI_CLUSTER_KEYS_H

#include "client_options.h"
#include "keyring.h"
#include "pair_list.h"
#include "time_units.h"

#define KEY_CALL_TIMEOUT_NS (2 * NANOSECONDS_PER_MINUTE) /* longer than any key query takes */

/* Runs a key operation on all members and waits for their responses. `key` is base64, or "" for
 * RPC_LIST_KEYS. `response` is valid until the client's next call. Returns false with the reason in
 * `error`; `response` then holds the partial results, or is zeroed. */
bool cluster_keys_call(struct rpc_client *client, enum rpc_command command, const char *key,
                       uint64_t timeout, struct rpc_key_response *response, struct buffer *error);

/* For an entry of the response's key map, return the fingerprint of the key, which is written to
 * `name`, and the number of members that have it. */
const char *cluster_keys_name(const struct pair *key, char name[KEY_FINGERPRINT_SIZE]);
int64_t cluster_keys_count(const struct pair *key);

/* Returns true if the agent knows another live member. If it does not, it has not joined the
 * cluster whose keys are to be changed, and the reason is in `error`. */
bool cluster_is_joined(const struct client_options *options, struct buffer *error);

/* Performs one step of a rotation on all live members: RPC_INSTALL_KEY, RPC_USE_KEY, or
 * RPC_REMOVE_KEY, which here removes every key except `key`. `key` is the raw bytes. Sets
 * `*members` to the number of members. Returns false if the agent has not joined or any member
 * failed, although others may have succeeded; `error` then names the first few with their reasons,
 * and never contains a key. */
bool cluster_keys_step(const struct client_options *options, enum rpc_command command,
                       struct span key, int64_t *members, struct buffer *error);

/* Fetches the member list, which the caller then owns. Returns false if the agent does not
 * answer. */
bool cluster_fetch_members(const struct client_options *options, struct member_list *list);

/* Writes the names of the members that have one of the space-separated `statuses` to the empty
 * buffer `names`, separated by ", ". Returns false if there are none or the agent does not answer. */
bool cluster_list_members(const struct client_options *options, const char *statuses,
                          struct buffer *names);

/* Counts the members that are in both lists and have not left in either. */
size_t cluster_count_remaining(const struct member_list *before, const struct member_list *now);

#endif
