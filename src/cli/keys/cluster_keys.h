/* Commands about keys for all members, sent through the local agent. Each step of a rotation
 * opens a new connection, because the agent may have restarted. */
#ifndef CLI_CLUSTER_KEYS_H
#define CLI_CLUSTER_KEYS_H

#include "client_options.h"
#include "keyring.h"

/* Has all members do something with a key ("" for RPC_LIST_KEYS), and waits for their answers, which
 * borrow until the next call of the client. False with the reason in `error`; `response` then has
 * what members answered, or nothing. */
bool cluster_keys_call(struct rpc_client *client, enum rpc_command command, const char *key,
                       uint64_t timeout, struct rpc_key_response *response, struct buffer *error);

/* The fingerprint of a key in the response, and the number of members that have the key. */
const char *cluster_keys_name(const struct pair *key, char name[KEY_FINGERPRINT_SIZE]);
int64_t cluster_keys_count(const struct pair *key);

/* Whether the agent has another live member in its list. Otherwise it has not joined the cluster
 * whose keys are to be changed. False with the reason in `error`. */
bool cluster_is_joined(const struct client_options *options, struct buffer *error);

/* A step of a rotation on all members that are alive, if the agent has joined them: RPC_INSTALL_KEY,
 * RPC_USE_KEY, or RPC_REMOVE_KEY for all keys but this one. `*members` becomes their number. False,
 * with the members that failed and their reasons in `error`; some may have done it. No text has a
 * key. */
bool cluster_keys_step(const struct client_options *options, enum rpc_command command,
                       struct span key, int64_t *members, struct buffer *error);

/* Fetches the member list, which the caller then owns. Returns false if the agent does not answer. */
bool cluster_fetch_members(const struct client_options *options, struct member_list *list);

/* Writes the names of the failed members, separated by ", ", to the empty buffer `names`. Returns
 * false if there are none or the agent does not answer. */
bool cluster_list_failed(const struct client_options *options, struct buffer *names);

/* Counts the members that are in both lists and have not left in either. */
size_t cluster_count_remaining(const struct member_list *before, const struct member_list *now);

#endif
