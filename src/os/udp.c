/* Batched UDP with recvmmsg and sendmmsg.
 *
 * Each receive slot is 64 KiB of mapped memory, but gossip only touches its first page. Pages
 * touched by larger datagrams are returned to the kernel once the socket is drained. Outgoing
 * datagrams are queued and sent at the end of the turn. Failures are reported then too, so udp_send
 * never calls back into its caller.
 *
 * A datagram can be expensive to handle (decompression, a merge), so a turn is limited in time as
 * well as in count, and the rest stays in its slots until the next turn. Waking up costs more than
 * handling five datagrams. Above a thousand wakeups a second, the socket is therefore polled by a
 * timer every few milliseconds instead, unless its owner has said that latency matters. */
#include "udp.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "sockets.h"
#include "time_units.h"

enum {
    SLOTS_SIZE = UDP_BATCH * UDP_DATAGRAM_SIZE_MAX,
    USUAL_SIZE = 4096, /* a datagram of up to this size touches only one page */
    ARENA_SIZE = 128 * 1024,
    REFUSED_MAX = 64, /* send failures reported per turn; any more are only counted */
    WAKES_COUNTED = 32,
    POLLED_MIN = 2, /* polling stops when an interval brings fewer datagrams */
};

/* Polling starts if WAKES_COUNTED wakeups take less time than this. */
#define WAKES_NS         (WAKES_COUNTED * NANOSECONDS_PER_MS)
#define POLL_INTERVAL_NS (10 * NANOSECONDS_PER_MS)

/* The ancillary data that names a datagram's local address, as IP_PKTINFO or IPV6_PKTINFO. */
struct packet_info {
    alignas(struct cmsghdr) uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

struct receiver {
    uint8_t *slots; /* SLOTS_SIZE bytes, mapped */
    struct mmsghdr headers[UDP_BATCH];
    struct iovec parts[UDP_BATCH];
    union socket_address sources[UDP_BATCH];
    struct packet_info destinations[UDP_BATCH];
    unsigned next, count; /* datagrams of the batch that were delivered, and that were read */
    uint64_t read_at;     /* when the last round of deliveries ended */
    bool emptied;         /* the batch was not full, so the socket is drained */
    bool grown;           /* a datagram larger than USUAL_SIZE touched extra pages */
    bool active;          /* a callback is running */
    bool freed;           /* udp_free was called during it */
};

struct refusal {
    struct endpoint to;
    int error_number;
};

struct polling {
    struct loop_timer timer; /* while it is armed, the socket is not watched */
    uint64_t counted_since;
    unsigned wakes;    /* since counted_since */
    uint64_t received; /* counters.received when the timer was armed */
};

struct sender {
    uint8_t *arena; /* ARENA_SIZE bytes, mapped */
    size_t used;
    struct mmsghdr headers[UDP_SEND_BATCH];
    struct iovec parts[UDP_SEND_BATCH];
    union socket_address targets[UDP_SEND_BATCH];
    struct packet_info sources[UDP_SEND_BATCH];
    struct endpoint endpoints[UDP_SEND_BATCH];
    unsigned count;
    struct refusal refusals[REFUSED_MAX];
    unsigned refusal_count;
    uint64_t waited, waited_since; /* the time spent on a full send buffer within one second */
};

struct udp {
    int descriptor;
    int family;
    bool serves_requests;
    bool is_urgent; /* see udp_set_urgent */
    struct loop_watch watch;
    struct loop_task flush, more, yield;
    struct udp_callbacks callbacks;
    struct udp_counters counters;
    struct receiver in;
    struct polling polling;
    struct sender out;
};

/* --- opening --- */

static uint8_t *map(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

static bool request_receive_buffer(int descriptor, struct buffer *error)
{
    for (int size = UDP_RECEIVE_BUFFER; size >= UDP_RECEIVE_BUFFER_MIN; size /= 2) {
        if (setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &size, sizeof size) == 0)
            return true;
    }
    return buffer_refuse(error, "failed to resize UDP buffer: set udp: setsockopt: %s",
                         system_error_text(errno));
}

static void schedule_poll(struct udp *udp, uint64_t now)
{
    udp->polling.received = udp->counters.received;
    loop_timer_set(&udp->polling.timer, now + POLL_INTERVAL_NS);
}

static bool is_woken_too_often(struct polling *polling, uint64_t now)
{
    if (++polling->wakes < WAKES_COUNTED)
        return false;
    bool often = now - polling->counted_since < WAKES_NS;
    polling->counted_since = now;
    polling->wakes = 0;
    return often;
}

static void on_ready(void *context)
{
    struct udp *udp = context;
    uint64_t now = loop_now();
    if (!udp->is_urgent && is_woken_too_often(&udp->polling, now) &&
        loop_watch_set(&udp->watch, 0)) {
        schedule_poll(udp, now);
        udp->polling.received -= POLLED_MIN; /* always poll at least twice */
    }
    udp_receive(udp);
}

static void on_poll(void *context)
{
    struct udp *udp = context;
    bool few = udp->counters.received - udp->polling.received < POLLED_MIN;
    if (!few || !loop_watch_set(&udp->watch, LOOP_READ))
        schedule_poll(udp, loop_now());
    udp_receive(udp);
}

static void on_more(void *context)
{
    udp_receive(context);
}

static void report_refusals(struct udp *udp)
{
    struct sender *out = &udp->out;
    /* The callback may send and so cause new failures, which are reported in the next turn. */
    struct refusal refusals[REFUSED_MAX];
    unsigned count = out->refusal_count;
    memcpy(refusals, out->refusals, count * sizeof *refusals);
    out->refusal_count = 0;
    for (unsigned i = 0; i < count && !udp->in.freed && udp->callbacks.send_failed; i++)
        udp->callbacks.send_failed(udp->callbacks.context, &refusals[i].to,
                                   refusals[i].error_number);
}

static void on_turn_end(void *context)
{
    struct udp *udp = context;
    udp_flush(udp);
    udp->in.active = true;
    report_refusals(udp);
    udp->in.active = false;
    if (udp->in.freed) {
        udp_free(udp);
        return;
    }
    udp_flush(udp);
    if (udp->out.refusal_count > 0)
        loop_defer(&udp->flush);
}

static void prepare(struct udp *udp)
{
    for (unsigned i = 0; i < UDP_BATCH; i++) {
        udp->in.parts[i] =
            (struct iovec){udp->in.slots + i * UDP_DATAGRAM_SIZE_MAX, UDP_DATAGRAM_SIZE_MAX};
        udp->in.headers[i].msg_hdr.msg_iov = &udp->in.parts[i];
        udp->in.headers[i].msg_hdr.msg_iovlen = 1;
        udp->in.headers[i].msg_hdr.msg_name = &udp->in.sources[i];
        udp->in.headers[i].msg_hdr.msg_control = &udp->in.destinations[i];
    }
    for (unsigned i = 0; i < UDP_SEND_BATCH; i++) {
        udp->out.headers[i].msg_hdr.msg_iov = &udp->out.parts[i];
        udp->out.headers[i].msg_hdr.msg_iovlen = 1;
        udp->out.headers[i].msg_hdr.msg_name = &udp->out.targets[i];
        udp->out.headers[i].msg_hdr.msg_control = &udp->out.sources[i];
    }
}

static bool attach(struct udp *udp, struct loop *loop, struct buffer *error)
{
    udp->in.slots = map(SLOTS_SIZE);
    udp->out.arena = map(ARENA_SIZE);
    if (!udp->in.slots || !udp->out.arena ||
        !loop_timer_init(&udp->polling.timer, loop, on_poll, udp) ||
        !loop_watch_init(&udp->watch, loop, udp->descriptor, on_ready, udp) ||
        !loop_watch_set(&udp->watch, LOOP_READ))
        return buffer_refuse(error, "out of memory");
    prepare(udp);
    return true;
}

struct udp *udp_new(struct loop *loop, const struct endpoint *address,
                    const struct udp_callbacks *callbacks, struct buffer *error)
{
    struct udp *udp = allocate_or_refuse(sizeof *udp, error);
    if (!udp)
        return NULL;
    udp->callbacks = *callbacks;
    loop_task_init(&udp->flush, loop, on_turn_end, udp);
    loop_task_init(&udp->more, loop, on_more, udp);
    udp->descriptor = bound_socket_open(SOCK_DGRAM, address, &udp->family, error);
    if (udp->descriptor < 0 || !request_receive_buffer(udp->descriptor, error) ||
        !attach(udp, loop, error)) {
        udp_free(udp);
        return NULL;
    }
    return udp;
}

void udp_free(struct udp *udp)
{
    if (!udp)
        return;
    if (udp->in.active) {
        udp->in.freed = true;
        return;
    }
    if (udp->out.count > 0 && !loop_is_disowned(udp->watch.loop))
        udp_flush(udp);
    loop_task_cancel(&udp->flush);
    loop_task_cancel(&udp->more);
    loop_task_cancel(&udp->yield);
    loop_timer_fini(&udp->polling.timer);
    loop_watch_fini(&udp->watch);
    if (udp->descriptor >= 0)
        close(udp->descriptor);
    if (udp->in.slots)
        munmap(udp->in.slots, SLOTS_SIZE);
    if (udp->out.arena)
        munmap(udp->out.arena, ARENA_SIZE);
    free(udp);
}

void udp_set_urgent(struct udp *udp, bool is_urgent)
{
    udp->is_urgent = is_urgent;
    if (is_urgent && timer_armed(&udp->polling.timer.timer) &&
        loop_watch_set(&udp->watch, LOOP_READ))
        loop_timer_cancel(&udp->polling.timer);
}

bool udp_serve_requests(struct udp *udp, struct buffer *error)
{
    const struct endpoint bound = udp_bound(udp);
    const int on = 1;
    bool ipv6 = udp->family == AF_INET6; /* it reports IPv4 addresses too, as IPv4-mapped ones */
    udp->serves_requests = true;
    udp_set_urgent(udp, true);
    if (!endpoint_is_any(&bound) ||
        setsockopt(udp->descriptor, ipv6 ? IPPROTO_IPV6 : IPPROTO_IP,
                   ipv6 ? IPV6_RECVPKTINFO : IP_PKTINFO, &on, sizeof on) == 0)
        return true;
    return buffer_refuse(error, "failed to request UDP destination addresses: setsockopt: %s",
                         system_error_text(errno));
}

struct endpoint udp_bound(const struct udp *udp)
{
    return bound_socket_endpoint(udp->descriptor);
}

const struct udp_counters *udp_counters(const struct udp *udp)
{
    return &udp->counters;
}

/* --- receiving --- */

static int read_slots(struct udp *udp)
{
    struct receiver *in = &udp->in;
    for (unsigned i = 0; i < UDP_BATCH; i++) {
        in->headers[i].msg_hdr.msg_namelen = sizeof in->sources[i];
        in->headers[i].msg_hdr.msg_controllen = sizeof in->destinations[i];
    }
    int count;
    do
        count = recvmmsg(udp->descriptor, in->headers, UDP_BATCH, MSG_DONTWAIT, NULL);
    while (count < 0 && errno == EINTR);
    return count;
}

static bool read_batch(struct udp *udp)
{
    struct receiver *in = &udp->in;
    int count = read_slots(udp);
    in->next = 0;
    in->count = count > 0 ? (unsigned)count : 0;
    in->emptied = in->count < UDP_BATCH;
    return in->count > 0;
}

static void deliver_next(struct udp *udp)
{
    struct receiver *in = &udp->in;
    unsigned i = in->next++;
    size_t size = in->headers[i].msg_len;
    struct endpoint from;
    if (size > USUAL_SIZE)
        in->grown = true;
    if (!socket_address_read(&from, &in->sources[i]))
        return;
    udp->counters.received++;
    udp->callbacks.received(udp->callbacks.context, &from, span_make(in->parts[i].iov_base, size));
}

static void release_pages(struct receiver *in)
{
    if (in->grown)
        madvise(in->slots, SLOTS_SIZE, MADV_DONTNEED);
    in->grown = false;
}

static bool receive(struct udp *udp, bool flushes)
{
    struct receiver *in = &udp->in;
    assert(!in->active);
    in->active = true;
    uint64_t end = loop_now() + UDP_TURN_NS;
    bool more = true;
    for (unsigned delivered = 0; delivered < UDP_TURN_DATAGRAMS && !in->freed; delivered++) {
        if (delivered > 0 && loop_now() >= end) /* a preempted turn still makes progress */
            break;
        if (in->next == in->count && ((delivered > 0 && in->emptied) || !read_batch(udp))) {
            more = false;
            release_pages(in);
            break;
        }
        deliver_next(udp);
    }
    in->active = false;
    in->read_at = loop_now();
    if (in->freed) {
        udp_free(udp);
        return false;
    }
    /* No wakeup will come for datagrams that are already in the slots, or while we are polling. */
    if (in->next < in->count || (more && timer_armed(&udp->polling.timer.timer)))
        loop_defer(&udp->more);
    if (flushes && !loop_is_disowned(udp->watch.loop))
        udp_flush(udp);
    return more;
}

bool udp_receive(struct udp *udp)
{
    return receive(udp, false);
}

/* Reading can use up a slice by itself. Reading again after that would double the time for which a
 * flood delays the timers. */
static void on_yield(void *context)
{
    struct udp *udp = context;
    loop_on_yield(&udp->yield);
    if (loop_now() - udp->in.read_at >= LOOP_SLICE_NS)
        receive(udp, true);
    else
        udp_flush(udp);
}

void udp_serve_on_yield(struct udp *udp)
{
    assert(!udp->yield.link);
    loop_task_init(&udp->yield, udp->watch.loop, on_yield, udp);
    loop_on_yield(&udp->yield);
}

/* --- sending --- */

static void refuse(struct udp *udp, const struct endpoint *to, int error_number)
{
    udp->counters.refused++;
    if (udp->out.refusal_count < REFUSED_MAX)
        udp->out.refusals[udp->out.refusal_count++] = (struct refusal){*to, error_number};
    loop_finish_turn(&udp->flush);
}

/* The default buffer holds about a hundred large datagrams, but a direct update has one for every
 * member. Any process may ask for twice net.core.wmem_max. We do not, because on a slow link, probes
 * then wait so long behind other datagrams that healthy members are declared failed.
 *
 * Returns whether it is worth sending again. */
static bool wait_for_space(struct udp *udp)
{
    struct sender *out = &udp->out;
    uint64_t began = loop_now();
    if (began - out->waited_since >= NANOSECONDS_PER_S) {
        out->waited_since = began;
        out->waited = 0;
    }
    if (udp->serves_requests || out->waited >= UDP_SEND_WAIT_NS)
        return false;
    struct pollfd socket = {.fd = udp->descriptor, .events = POLLOUT};
    const struct timespec timeout = {.tv_nsec = (long)(UDP_SEND_WAIT_NS - out->waited)};
    int ready = ppoll(&socket, 1, &timeout, NULL);
    out->waited = ready == 0 ? UDP_SEND_WAIT_NS : out->waited + (loop_now() - began) + 1;
    return ready != 0;
}

/* Sends the queued datagrams from index `first` on. Returns the index at which to continue. */
static unsigned send_some(struct udp *udp, unsigned first)
{
    struct sender *out = &udp->out;
    int sent = sendmmsg(udp->descriptor, out->headers + first, out->count - first,
                        MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) {
        udp->counters.sent += (unsigned)sent;
        return first + (unsigned)sent;
    }
    if (errno == EINTR)
        return first;
    if (errno == EAGAIN) { /* the send buffer is full, so the rest would fail too */
        if (wait_for_space(udp))
            return first;
        udp->counters.dropped += out->count - first;
        return out->count;
    }
    if (errno == ENOBUFS || errno == ENOMEM) { /* one device queue is full; others may not be */
        udp->counters.dropped++;
        return first + 1;
    }
    refuse(udp, &out->endpoints[first], errno);
    return first + 1;
}

void udp_flush(struct udp *udp)
{
    for (unsigned first = 0; first < udp->out.count;)
        first = send_some(udp, first);
    udp->out.count = 0;
    udp->out.used = 0;
}

/* Returns the header of the queued datagram, or NULL if it was refused. */
static struct msghdr *enqueue(struct udp *udp, const struct endpoint *to, struct span datagram)
{
    struct sender *out = &udp->out;
    if (datagram.size > UDP_DATAGRAM_SIZE_MAX) {
        refuse(udp, to, EMSGSIZE);
        return NULL;
    }
    if (out->count == UDP_SEND_BATCH || ARENA_SIZE - out->used < datagram.size)
        udp_flush(udp);
    unsigned i = out->count;
    socklen_t size = socket_address_make(&out->targets[i], udp->family, to);
    if (size == 0) {
        refuse(udp, to, EAFNOSUPPORT);
        return NULL;
    }
    uint8_t *place = out->arena + out->used;
    if (datagram.size > 0)
        memcpy(place, datagram.data, datagram.size);
    out->used += datagram.size;
    out->parts[i] = (struct iovec){place, datagram.size};
    out->headers[i].msg_hdr.msg_namelen = size;
    out->headers[i].msg_hdr.msg_controllen = 0;
    out->endpoints[i] = *to;
    out->count++;
    loop_finish_turn(&udp->flush);
    return &out->headers[i].msg_hdr;
}

void udp_send(struct udp *udp, const struct endpoint *to, struct span datagram)
{
    enqueue(udp, to, datagram);
}

/* Makes the request's destination the source of the reply. The interface is left to the routing
 * table, because the way back may be another one. */
static void copy_local_address(struct msghdr *reply, const struct msghdr *request)
{
    static const int any_interface = 0;
    memcpy(reply->msg_control, request->msg_control, request->msg_controllen);
    reply->msg_controllen = request->msg_controllen;
    struct cmsghdr *info = CMSG_FIRSTHDR(reply);
    if (!info)
        return;
    size_t offset = info->cmsg_level == IPPROTO_IP ? offsetof(struct in_pktinfo, ipi_ifindex)
                                                   : offsetof(struct in6_pktinfo, ipi6_ifindex);
    memcpy(CMSG_DATA(info) + offset, &any_interface, sizeof any_interface);
}

void udp_reply(struct udp *udp, struct span datagram)
{
    assert(udp->serves_requests && udp->in.active && udp->in.next > 0);
    const struct msghdr *request = &udp->in.headers[udp->in.next - 1].msg_hdr;
    struct endpoint to;
    socket_address_read(&to, request->msg_name);
    struct msghdr *reply = enqueue(udp, &to, datagram);
    if (!reply)
        return;
    /* Unlike `to`, this has the scope of a link-local address. */
    memcpy(reply->msg_name, request->msg_name, request->msg_namelen);
    copy_local_address(reply, request);
}
