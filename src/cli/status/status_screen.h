/* `serf status -watch`: a full-screen view with the summary and a table of all members. */
#ifndef CLI_STATUS_SCREEN_H
#define CLI_STATUS_SCREEN_H

#include "client_options.h"

/* Runs until the user quits or `agent_timeout` expires (see agent_outage.h), and returns the exit
 * status. Takes over the connection and sets `*client` to NULL, unless there is no terminal, which
 * is an error. */
int status_screen_run(const struct client_options *options, int64_t agent_timeout,
                      struct rpc_client **client);

#endif
