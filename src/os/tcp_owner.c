/* The kernel reports a socket whose owner it has forgotten as root's. Any user could become root by
 * closing a connection right after a request, so most of this file decides when to believe it. */
#include "tcp_owner.h"

#include "listener_lookup.h"
#include "process_table.h"
#include "sockets.h"

#include <netinet/tcp.h>
#include <unistd.h>

static bool find_socket(int lookup, const struct endpoint *local, const struct endpoint *remote,
                        struct tcp_socket *found)
{
    return lookup >= 0 ? tcp_socket_lookup(lookup, local, remote, found)
                       : tcp_table_find(local, remote, found);
}

/* Returns whether this kernel knows the owner of a socket that no process has open. Distributions
 * backport changes, so this tries it instead of comparing versions. A connection that has not been
 * accepted is such a socket, and belongs to the listener's owner, who must not be root for this. */
static bool kernel_remembers_owners(int lookup, const struct endpoint *host)
{
    struct endpoint server = *host;
    union socket_address address;
    struct tcp_socket queued = {};
    int family = AF_UNSPEC;
    server.port = 0;
    int listener = bound_socket_open(SOCK_STREAM, &server, &family, IGNORED_ERROR);
    if (listener < 0)
        return false;
    server = bound_socket_endpoint(listener);
    socklen_t size = socket_address_make(&address, family, &server);
    int client = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool is_ready = client >= 0 && (geteuid() != 0 || fchown(listener, 1, (gid_t)-1) == 0) &&
                    listen(listener, 1) == 0;
    /* On loopback, the handshake is complete when the call returns. */
    if (is_ready && connect(client, &address.any, size) != 0 && errno == EINPROGRESS) {
        const struct endpoint from = bound_socket_endpoint(client);
        find_socket(lookup, &server, &from, &queued);
    }
    close(listener);
    if (client >= 0)
        close(client);
    return queued.state == TCP_ESTABLISHED && queued.inode == 0 && queued.owner != 0;
}

bool tcp_owner_find(int lookup, const struct endpoint *local, const struct endpoint *remote,
                    uid_t *owner)
{
    struct tcp_socket found;
    if (!find_socket(lookup, local, remote, &found))
        return false;
    *owner = found.owner;
    /* A row of /proc can have the inode from before a close, and the owner from after it. */
    if (lookup < 0 && found.owner == 0 && !find_socket(lookup, local, remote, &found))
        return false;
    if (found.inode != 0)
        return true;
    /* In later states, only a stub of the socket is left. */
    return found.state == TCP_FIN_WAIT1 && kernel_remembers_owners(lookup, remote);
}
