/* Creates the agent's Unix socket once the disk has space for it.
 *
 * The attempts run in the background, because a full XFS writes out all of its dirty data before it
 * refuses a new file, and the member must keep answering probes.
 *
 * Until then, the agent takes commands only on its other sockets, such as /run/cserf/rpc.sock. */
#ifndef AGENT_DELAYED_SOCKET_H
#define AGENT_DELAYED_SOCKET_H

#include "listener.h"
#include "rpc_access.h"

struct delayed_socket;

/* Logs `reason`, which is why the first attempt has failed, and keeps trying to listen at the socket
 * path of `access`, which is borrowed. If that path has a fallback (rpc_address.h), it also listens
 * there. `reason` and the callbacks are copied. Returns NULL if threads or memory run out. */
struct delayed_socket *delayed_socket_new(struct loop *loop, struct agent_log *log,
                                          struct rpc_access *access,
                                          const struct listener_callbacks *callbacks,
                                          const char *reason);

/* Stops trying and listening. Accepts NULL. */
void delayed_socket_free(struct delayed_socket *delayed);

/* Returns why the last attempt has failed, or NULL once the socket exists. Accepts NULL. */
const char *delayed_socket_problem(const struct delayed_socket *delayed);

#endif
