/* Finds the members that a change of the cluster's keys would lock out. */
#ifndef CLI_KEY_LOCKOUT_H
#define CLI_KEY_LOCKOUT_H

#include "client_options.h"

/* Returns whether RPC_USE_KEY or RPC_REMOVE_KEY with this base64 key would lock out a member that is
 * down, lacks the key, or forgets the change when it restarts. If so, it gives the reason and the fix on
 * standard error. A member that cannot tell what it would forget (restart_keys.h) is no obstacle. */
bool key_change_locks_out(const struct client_options *options, struct rpc_client *client,
                          enum rpc_command command, const char *key);

#endif
