#ifndef CLI_STATUS_SCREEN_H
#define CLI_STATUS_SCREEN_H

#include "client_options.h"

/* `serf status -watch`: the summary, and a table of all members below. Takes over the client, which
 * becomes NULL. Returns the exit status. */
int status_screen_run(const struct client_options *options, int64_t agent_timeout,
                      struct rpc_client **client);

#endif
