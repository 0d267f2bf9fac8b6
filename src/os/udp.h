/* A bound UDP socket that receives and sends in batches, to save system calls. */
#ifndef OS_UDP_H
#define OS_UDP_H

#include "buffer.h"
#include "endpoint.h"
#include "loop.h"
#include "time_units.h"

enum {
    UDP_BATCH = 16,                       /* datagrams read with one system call */
    UDP_SEND_BATCH = 64,                  /* datagrams sent with one system call */
    UDP_DATAGRAM_SIZE_MAX = 65536,        /* memberlist specification, 8: UDP read buffer */
    UDP_RECEIVE_BUFFER = 4 * 1024 * 1024, /* requested; the kernel may grant less */
    UDP_RECEIVE_BUFFER_MIN = 1024,        /* udp_new fails if even this is refused */
    UDP_TURN_DATAGRAMS = 256,             /* the most that are delivered in one loop turn */
};

/* The most datagrams that the receive buffer can hold: the kernel doubles the requested size, and
 * charges at least 768 bytes for each. */
#define UDP_BUFFERED_MAX (2 * UDP_RECEIVE_BUFFER / 768)

#define UDP_TURN_NS (5 * NANOSECONDS_PER_MS) /* the longest that one turn delivers datagrams */
/* The longest that sending waits for space in a full send buffer, per second. A link of 1 Gb/s takes
 * half of that for a full datagram to each of a thousand members. */
#define UDP_SEND_WAIT_NS (25 * NANOSECONDS_PER_MS)

struct udp;

struct udp_callbacks {
    void *context;
    /* `datagram` is borrowed for the call, and may be empty. */
    void (*received)(void *context, const struct endpoint *from, struct span datagram);
    /* The kernel refused to send to this destination: no route, a firewall, or the wrong address
     * family. Called at the end of the turn, never from inside udp_send. A full send buffer is not
     * reported; those datagrams are only counted as dropped. May be NULL. */
    void (*send_failed)(void *context, const struct endpoint *to, int error_number);
};

struct udp_counters {
    uint64_t received, sent;
    uint64_t dropped; /* a send buffer or device queue was full, or memory ran out */
    uint64_t refused; /* reported by send_failed */
};

/* Binds a socket. An unset address, 0.0.0.0 or :: means all addresses: one dual-stack socket, as in
 * Serf, or IPv4 alone if the kernel has no IPv6. With port 0 the kernel picks one. On failure,
 * returns NULL and appends "listen udp 127.0.0.1:7946: bind: address already in use" or "failed to
 * resize UDP buffer: ..." to `error`. */
struct udp *udp_new(struct loop *loop, const struct endpoint *address,
                    const struct udp_callbacks *callbacks, struct buffer *error);
/* Flushes queued datagrams and closes the socket. It may be called from a callback, and no further
 * callback follows. NULL is ignored. */
void udp_free(struct udp *udp);

/* Returns the bound address and port. A dual-stack wildcard socket has 16 zero bytes as its
 * address. */
struct endpoint udp_bound(const struct udp *udp);

/* Queues a copy of the datagram, which is sent at the end of the turn or when the batch is full.
 * One that is too long is reported to send_failed with EMSGSIZE. */
void udp_send(struct udp *udp, const struct endpoint *to, struct span datagram);

/* Says whether datagrams must be read as soon as they arrive. Otherwise a busy socket is read only
 * every 10 ms, which saves most of its wakeups. */
void udp_set_urgent(struct udp *udp, bool is_urgent);

/* From now on, the socket is flushed whenever a long turn yields (loop_yield). It is also read then,
 * unless that was done within the last LOOP_SLICE_NS. */
void udp_serve_on_yield(struct udp *udp);

/* Prepares the socket for clients that wait for a reply. It becomes urgent, and udp_reply can be
 * used. Returns false with the reason in `error`. */
bool udp_serve_requests(struct udp *udp, struct buffer *error);

/* Like udp_send, to the sender of the datagram that is being delivered. The reply comes from the
 * address that was asked, even on a wildcard socket, since clients ignore any other. */
void udp_reply(struct udp *udp, struct span datagram);

/* Sends the queued datagrams now. If the send buffer is full, it waits within UDP_SEND_WAIT_NS, and
 * then drops the rest. A socket that serves requests never waits. */
void udp_flush(struct udp *udp);

/* Delivers the datagrams that have arrived, up to the limits of one turn, without blocking. Returns
 * true if more may be waiting. The loop does this by itself, but the node also calls it before it
 * fires protocol timers. Must not be called from a callback. */
bool udp_receive(struct udp *udp);

const struct udp_counters *udp_counters(const struct udp *udp);

#endif
