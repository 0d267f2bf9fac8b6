/* Finds out whether the servers that HAProxy does not check accept connections.
 *
 * A proxy for TCP has no checks, because a database logs a connection that sends nothing, and MySQL
 * even blocks its source after a hundred. A server is therefore probed only until it has accepted one
 * connection, and again after HAProxy has counted a failure. A file in the agent's runtime directory
 * remembers the count at each server's last successful probe. */
#ifndef CLI_SERVER_PROBES_H
#define CLI_SERVER_PROBES_H

#include "haproxy_answers.h"

/* Resolves each SERVER_UNCHECKED of the proxy `name` to SERVER_UP or SERVER_DOWN, within `timeout`
 * nanoseconds. A server that could not be probed in this run becomes SERVER_PENDING. */
void server_probes_run(const char *name, struct haproxy_server *servers, size_t count,
                       uint64_t timeout);

#endif
