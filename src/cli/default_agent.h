/* Which agent a command talks to if it is given no address.
 *
 * The default port comes first, and then the socket of the installed agent. After `serf setup`, that
 * agent has left the port, and any local user can take it. A key or a deploy must not end up there. */
#ifndef CLI_DEFAULT_AGENT_H
#define CLI_DEFAULT_AGENT_H

#include "setup_paths.h"

#define AGENT_ADDRESS "unix:" STATE_DIRECTORY "/rpc.sock"

/* Returns whether `serf setup` has configured this machine's agent, or the user has written the same
 * file by hand. */
bool default_agent_is_set_up(void);

/* Returns whether the default port must be passed over. That is so on a machine that is set up, for a
 * user who has access to its agent, unless the listener is known to be that user's or the agent's. */
bool default_agent_skips_port(void);

/* A pod's hook has only the agent's own variables. Returns SERF_AGENT_RPC_AUTH if by those variables
 * the agent listens at `address`, which is the default port or AGENT_ADDRESS, and otherwise "". */
const char *default_agent_token(const char *address);

#endif
