/* Lets the applications in rpc_users reach the agent's Unix socket.
 *
 * The socket's directory, such as /var/lib/serf, is closed to other users, and has the agent's state
 * files too. Each application gets an entry in that directory's POSIX ACL, which lets it pass through
 * but not list it. A mode would admit every user, and systemd resets it with each reload.
 *
 * The socket itself gets the permissions for "others", so the agent must check who has connected. An
 * ACL there would change the meaning of `chmod g+w`, with which an administrator admits the group. */
#ifndef AGENT_SOCKET_SHARING_H
#define AGENT_SOCKET_SHARING_H

#include "buffer.h"

#include <sys/types.h>

/* Gives these users access, and takes it from earlier ones: every named user of the ACL whose
 * permissions are exactly "--x". With no users, it closes the socket again. The socket and its
 * directory need not exist. Returns false with the reason in `error`. */
bool socket_share(const char *path, const uid_t *users, size_t count, struct buffer *error);

#endif
