/* Uses the exact lookup of sock_diag(7), which is the hash table lookup that an incoming SYN gets.
 * A dump or /proc/net/tcp would walk the kernel's tables instead. The kernel queues its reply
 * before send returns, so the socket needs no place in the event loop. */
#include "listener_lookup.h"

#include <assert.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Sends a request that has exactly one reply. Returns 0 or an errno. If the reply describes a socket,
 * that is stored in `found`. */
static int ask(int descriptor, uint16_t flags, const struct inet_diag_req_v2 *body,
               struct inet_diag_msg *found)
{
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = flags},
        *body};
    struct {
        struct nlmsghdr header;
        union { /* the rest of a reply is discarded */
            struct inet_diag_msg socket;
            int error; /* of NLMSG_ERROR and NLMSG_DONE */
        };
    } reply = {};
    if (send(descriptor, &request, sizeof request, 0) < 0 ||
        recv(descriptor, &reply, sizeof reply, 0) < 0)
        return errno;
    *found = reply.socket;
    return reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY ? 0 : -reply.error;
}

int listener_lookup_open(int *descriptor)
{
    int opened = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (opened < 0)
        return errno;
    /* A kernel without tcp_diag answers a lookup with ENOENT, as if the port were closed. A dump
     * that selects no state tells the two apart. */
    const struct inet_diag_req_v2 nothing = {.sdiag_family = AF_INET,
                                             .sdiag_protocol = IPPROTO_TCP};
    int error = ask(opened, NLM_F_REQUEST | NLM_F_DUMP, &nothing, &(struct inet_diag_msg){});
    if (error == 0)
        *descriptor = opened;
    else
        close(opened);
    return error == ENOENT ? EPROTONOSUPPORT : error;
}

static int look_up(int descriptor, const struct endpoint *address, bool *listening,
                   struct inet_diag_msg *found)
{
    assert(address->address_size > 0);
    /* No connection has a remote port of 0, so only a listener can match. */
    struct inet_diag_req_v2 request = {
        .sdiag_family = address->address_size == 16 ? AF_INET6 : AF_INET,
        .sdiag_protocol = IPPROTO_TCP,
        .id = {.idiag_sport = htons(address->port),
               .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    memcpy(request.id.idiag_src, address->address, address->address_size);
    int error = ask(descriptor, NLM_F_REQUEST, &request, found);
    bool lacks_ipv6 = error == EINVAL && request.sdiag_family == AF_INET6;
    *listening = error == 0;
    return error == ENOENT || lacks_ipv6 ? 0 : error;
}

int listener_lookup(int descriptor, const struct endpoint *address, bool *listening)
{
    return look_up(descriptor, address, listening, &(struct inet_diag_msg){});
}

bool tcp_socket_lookup(int descriptor, const struct endpoint *local, const struct endpoint *remote,
                       struct tcp_socket *found)
{
    enum { LOOPBACK_INDEX = 1 }; /* matches a socket that is bound to that device, or to none */
    struct inet_diag_msg reply = {};
    struct inet_diag_req_v2 request = {
        .sdiag_family = local->address_size == 16 ? AF_INET6 : AF_INET,
        .sdiag_protocol = IPPROTO_TCP,
        .id = {.idiag_sport = htons(local->port),
               .idiag_dport = htons(remote->port),
               .idiag_if = LOOPBACK_INDEX,
               .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    memcpy(request.id.idiag_src, local->address, local->address_size);
    memcpy(request.id.idiag_dst, remote->address, remote->address_size);
    /* Without such a connection, the kernel answers with any listener on that port. */
    if (ask(descriptor, NLM_F_REQUEST, &request, &reply) != 0 || reply.idiag_state == TCP_LISTEN)
        return false;
    *found = (struct tcp_socket){reply.idiag_state, reply.idiag_uid, reply.idiag_inode};
    return true;
}

static bool look_up_once(const struct endpoint *address, struct inet_diag_msg *found)
{
    int descriptor = -1;
    bool listening = false;
    if (listener_lookup_open(&descriptor) != 0)
        return false;
    look_up(descriptor, address, &listening, found);
    close(descriptor);
    return listening;
}

bool listener_lookup_owner(const struct endpoint *address, uid_t *owner)
{
    struct inet_diag_msg found = {};
    if (!look_up_once(address, &found))
        return false;
    *owner = found.idiag_uid;
    return true;
}

uint64_t listener_lookup_id(const struct endpoint *address)
{
    struct inet_diag_msg found = {};
    /* For a listener, these two fields are the length of the accept queue and its limit. */
    if (!look_up_once(address, &found) || found.idiag_rqueue > found.idiag_wqueue)
        return 0;
    return (uint64_t)found.id.idiag_cookie[1] << 32 | found.id.idiag_cookie[0];
}
