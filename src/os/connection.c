/* Stream connections.
 *
 * A callback may free the connection that called it. Every call from the loop is therefore
 * bracketed by enter and leave: freeing a connection in between closes its socket at once, but
 * releases its memory only in leave.
 *
 * A gracefully closed connection lingers after its owner is gone. A peer could request a lot and
 * read nothing, so the number and the bytes of lingering connections are limited, and the oldest
 * are evicted. */
#include "connection.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "byte_queue.h"
#include "descriptor_limit.h"
#include "process_table.h"
#include "sockets.h"
#include "unix_socket.h"

enum {
    WRITE_PARTS = 16, /* write buffer segments passed to one sendmsg */
    RECEIVES_BEFORE_FAILURE = 16,
    EAGER_FLUSH_BYTES = 8192,
    LINGERING_MAX = 256,
    LINGERING_BYTES_MAX = 64 * 1024 * 1024,
};

enum state {
    CONNECTING,
    ACCEPTED, /* waiting for connection_start */
    OPEN,
    FAILED,
};

struct connection {
    int descriptor;
    enum state state;
    int failure; /* errno of a connect that has failed */
    const char *failed_step;
    struct loop *loop;
    struct shared *shared; /* shared by all connections of the loop */
    struct loop_watch watch;
    struct loop_timer timer; /* the deadline for connecting, or for lingering */
    struct loop_task flush, on_free;
    struct connection_callbacks callbacks;
    struct endpoint local, remote;
    struct byte_queue out;
    size_t write_limit;
    size_t burst; /* see connection_allow_burst */
    unsigned held;
    bool freed;
    bool reading; /* the owner has not paused reading */
    bool ended;   /* the peer has closed its side */
    bool wrote;   /* something has been written */
    bool shut;    /* we have called shutdown(SHUT_WR) */
    bool lingering;
    struct connection *older, *newer; /* the list of lingering connections */
};

/* There is one of these per loop, because loops may run on different threads. */
struct shared {
    struct connection *oldest, *newest; /* the list of lingering connections */
    unsigned lingering_count;
    bool scratch_used;
    /* The read buffer, valid until `received` returns; its pages cost nothing until they are
     * used. */
    uint8_t scratch[CONNECTION_READ_SIZE];
};

/* --- lifecycle --- */

static void linger_remove(struct connection *c)
{
    if (!c->lingering)
        return;
    struct shared *shared = c->shared;
    *(c->older ? &c->older->newer : &shared->oldest) = c->newer;
    *(c->newer ? &c->newer->older : &shared->newest) = c->older;
    shared->lingering_count--;
    c->lingering = false;
}

static void enter(struct connection *c)
{
    c->held++;
}

static void leave(struct connection *c)
{
    if (--c->held == 0 && c->freed)
        free(c);
}

void connection_free(struct connection *c)
{
    if (!c || c->freed)
        return;
    c->freed = true;
    c->callbacks = (struct connection_callbacks){};
    linger_remove(c);
    loop_task_cancel(&c->flush);
    loop_task_cancel(&c->on_free);
    loop_timer_fini(&c->timer);
    loop_watch_fini(&c->watch);
    if (c->descriptor >= 0)
        close(c->descriptor);
    c->descriptor = -1;
    byte_queue_fini(&c->out);
    if (c->held == 0)
        free(c);
}

static bool alive(const struct connection *c)
{
    return !c->freed && c->state != FAILED;
}

static void fail(struct connection *c, struct buffer *reason)
{
    if (!alive(c))
        return;
    if (c->lingering) {
        connection_free(c);
        return;
    }
    c->state = FAILED;
    loop_watch_set(&c->watch, 0);
    loop_timer_cancel(&c->timer);
    if (c->callbacks.failed)
        c->callbacks.failed(c->callbacks.context, buffer_text(reason));
}

static void fail_dial(struct connection *c, const char *step, int error_number)
{
    BUFFER(reason, 512);
    dial_error_text(&reason, "tcp", &c->remote, step, error_number);
    c->failure = error_number;
    fail(c, &reason);
}

bool connection_was_refused(const struct connection *c)
{
    return c->failure == ECONNREFUSED;
}

static void fail_stream(struct connection *c, const char *operation, int error_number)
{
    BUFFER(reason, 512);
    if (c->remote.address_size > 0) {
        stream_error_text(&reason, operation, &c->local, &c->remote, error_number);
    } else {
        char text[CONNECTION_TEXT_SIZE];
        buffer_printf(&reason, "%s %s: %s: %s", operation, connection_remote_text(c, text),
                      operation, system_error_text(error_number));
    }
    fail(c, &reason);
}

/* Returns whether to watch for writability. A flush that is queued for the end of this turn needs
 * no watch, which would cost two system calls. */
static bool must_wait_to_write(const struct connection *c)
{
    return connection_unsent(c) > 0 && !c->flush.link;
}

static void watch_for(struct connection *c)
{
    int wanted = 0;
    if (c->state == CONNECTING)
        wanted = LOOP_WRITE;
    else if (c->state == OPEN)
        wanted =
            (c->reading && !c->ended ? LOOP_READ : 0) | (must_wait_to_write(c) ? LOOP_WRITE : 0);
    if (!loop_watch_set(&c->watch, wanted))
        fail_stream(c, "read", ENOMEM);
}

/* --- lingering --- */

/* Once a lingering connection has flushed, shuts down our side, and frees it if the peer has closed
 * too. */
static void continue_lingering(struct connection *c)
{
    if (!c->lingering || c->state != OPEN || connection_unsent(c) > 0)
        return;
    if (!c->shut)
        shutdown(c->descriptor, SHUT_WR);
    c->shut = true;
    if (c->ended)
        connection_free(c);
}

static size_t lingering_bytes(const struct shared *shared)
{
    size_t bytes = 0;
    for (const struct connection *c = shared->oldest; c; c = c->newer)
        bytes += connection_unsent(c);
    return bytes;
}

static void linger_add(struct connection *c)
{
    struct shared *shared = c->shared;
    c->lingering = true;
    c->older = shared->newest;
    c->newer = NULL;
    *(c->older ? &c->older->newer : &shared->oldest) = c;
    shared->newest = c;
    shared->lingering_count++;
    while (shared->oldest != c && (shared->lingering_count > LINGERING_MAX ||
                                   lingering_bytes(shared) > LINGERING_BYTES_MAX))
        connection_free(shared->oldest);
}

static void send_what_fits(struct connection *c);

void connection_close(struct connection *c, uint64_t timeout)
{
    if (!c || c->freed)
        return;
    assert(!c->lingering);
    if (c->state == FAILED || !c->wrote) {
        connection_free(c);
        return;
    }
    enter(c);
    c->callbacks = (struct connection_callbacks){};
    if (c->state == ACCEPTED)
        c->state = OPEN;
    c->reading = true;
    linger_add(c);
    loop_on_free(&c->on_free);
    loop_timer_set(&c->timer, loop_now() + timeout);
    /* One turn can answer a hundred peers, whose replies would otherwise all be in memory at once. */
    if (connection_unsent(c) >= EAGER_FLUSH_BYTES)
        send_what_fits(c);
    watch_for(c);
    continue_lingering(c);
    leave(c);
}

/* --- reading --- */

static void end(struct connection *c)
{
    c->ended = true;
    watch_for(c);
    if (alive(c) && c->callbacks.ended)
        c->callbacks.ended(c->callbacks.context);
    if (alive(c))
        continue_lingering(c);
}

/* Reads once. Returns true if more may be waiting. */
static bool receive(struct connection *c)
{
    struct shared *shared = c->shared;
    ssize_t size;
    do
        size = recv(c->descriptor, shared->scratch, sizeof shared->scratch, MSG_DONTWAIT);
    while (size < 0 && errno == EINTR);
    if (size == 0) {
        end(c);
        return false;
    }
    if (size < 0) {
        if (errno != EAGAIN)
            fail_stream(c, "read", errno);
        return false;
    }
    if (c->callbacks.received) {
        assert(!shared->scratch_used);
        shared->scratch_used = true;
        c->callbacks.received(c->callbacks.context, span_make(shared->scratch, (size_t)size));
        shared->scratch_used = false;
    }
    return alive(c) && c->reading;
}

bool connection_receive(struct connection *c)
{
    if (c->state != OPEN || !c->reading || c->ended)
        return false;
    enter(c);
    bool more = receive(c);
    leave(c);
    return more;
}

/* --- writing --- */

static ssize_t send_part(struct connection *c)
{
    struct span spans[WRITE_PARTS];
    struct iovec parts[WRITE_PARTS];
    size_t count = byte_queue_peek(&c->out, spans, WRITE_PARTS);
    for (size_t i = 0; i < count; i++)
        parts[i] = (struct iovec){(void *)spans[i].data, spans[i].size};
    /* Unlike writev, sendmsg can suppress SIGPIPE. */
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};
    ssize_t size;
    do
        size = sendmsg(c->descriptor, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    while (size < 0 && errno == EINTR);
    return size;
}

/* A peer that resets the connection may have sent an error message first, so pending input is
 * delivered before the failure. */
static void fail_write(struct connection *c, int error_number)
{
    for (int i = 0; i < RECEIVES_BEFORE_FAILURE && c->reading && !c->ended && receive(c); i++) {
    }
    fail_stream(c, "write", error_number);
}

static void flush(struct connection *c)
{
    if (c->state != OPEN || connection_unsent(c) == 0)
        return;
    while (connection_unsent(c) > 0) {
        ssize_t size = send_part(c);
        if (size < 0 && errno != EAGAIN) {
            fail_write(c, errno);
            return;
        }
        if (size < 0)
            break;
        byte_queue_consume(&c->out, (size_t)size);
    }
    watch_for(c);
    if (!alive(c) || connection_unsent(c) > 0)
        return;
    c->burst = 0;
    if (c->callbacks.drained)
        c->callbacks.drained(c->callbacks.context);
    if (alive(c))
        continue_lingering(c);
}

static void on_flush(void *context)
{
    struct connection *c = context;
    enter(c);
    flush(c);
    leave(c);
}

/* Passes as many unsent bytes as possible to the kernel. It reports no error and calls no callback. */
static void send_what_fits(struct connection *c)
{
    ssize_t size = 0;
    while (c->state == OPEN && connection_unsent(c) > 0 && (size = send_part(c)) > 0)
        byte_queue_consume(&c->out, (size_t)size);
}

/* The kernel still sends the bytes after we exit. */
static void on_loop_free(void *context)
{
    struct connection *c = context;
    if (!loop_is_disowned(c->loop))
        send_what_fits(c);
    connection_free(c);
}

bool connection_write(struct connection *c, struct span bytes)
{
    assert(!c->freed && !c->lingering);
    if (c->state == FAILED || bytes.size == 0)
        return true;
    if (bytes.size > c->write_limit || connection_backlog(c) > c->write_limit - bytes.size)
        return false;
    if (!byte_queue_append(&c->out, bytes))
        return false;
    c->wrote = true;
    loop_finish_turn(&c->flush);
    return true;
}

void connection_set_write_limit(struct connection *c, size_t limit)
{
    c->write_limit = limit;
}

/* The kernel doubles this value, to allow for its own bookkeeping. */
void connection_set_kernel_limit(struct connection *c, size_t size)
{
    int bytes = size < INT_MAX ? (int)size : INT_MAX;
    setsockopt(c->descriptor, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

size_t connection_unsent(const struct connection *c)
{
    return c->out.size;
}

void connection_allow_burst(struct connection *c, size_t size)
{
    c->burst = size < CONNECTION_BURST_MAX - c->burst ? c->burst + size : CONNECTION_BURST_MAX;
}

size_t connection_backlog(const struct connection *c)
{
    size_t unsent = connection_unsent(c);
    return unsent > c->burst ? unsent - c->burst : 0;
}

size_t connection_undelivered(const struct connection *c)
{
    int kernel = 0;
    if (ioctl(c->descriptor, SIOCOUTQ, &kernel) != 0 || kernel < 0)
        kernel = 0;
    return connection_unsent(c) + (size_t)kernel;
}

/* --- connecting --- */

static int family_of(const struct endpoint *remote)
{
    return remote->address_size == 4 ? AF_INET : AF_INET6;
}

static void opened(struct connection *c)
{
    union socket_address address;
    socklen_t size = sizeof address;
    c->state = OPEN;
    if (!c->lingering)
        loop_timer_cancel(&c->timer);
    if (getsockname(c->descriptor, &address.any, &size) == 0)
        socket_address_read(&c->local, &address);
}

static void connected(struct connection *c)
{
    int error_number = 0;
    socklen_t size = sizeof error_number;
    if (getsockopt(c->descriptor, SOL_SOCKET, SO_ERROR, &error_number, &size) != 0)
        error_number = errno;
    if (error_number != 0) {
        fail_dial(c, "connect", error_number);
        return;
    }
    opened(c);
    /* If nothing listens on a local port, the kernel can pick that very port as the source, and the
     * socket then connects to itself. */
    if (endpoint_equal(&c->local, &c->remote)) {
        fail_dial(c, "connect", ECONNREFUSED);
        return;
    }
    if (c->callbacks.opened)
        c->callbacks.opened(c->callbacks.context);
    if (alive(c))
        watch_for(c);
}

static void on_ready(void *context)
{
    struct connection *c = context;
    enter(c);
    if (c->state == CONNECTING) {
        connected(c);
    } else {
        if (c->watch.ready & LOOP_READ)
            receive(c);
        if (alive(c) && c->watch.ready & LOOP_WRITE)
            flush(c);
    }
    leave(c);
}

static void on_timer(void *context)
{
    struct connection *c = context;
    if (c->lingering) {
        connection_free(c);
        return;
    }
    enter(c);
    if (c->failure != 0)
        fail_dial(c, c->failed_step, c->failure);
    else if (c->state == CONNECTING)
        fail_dial(c, "connect", ETIME);
    leave(c);
}

/* Returns the loop's shared state, allocating it on first use, or NULL if memory runs out. */
static struct shared *shared_of(struct loop *loop)
{
    void **place = loop_connections(loop);
    struct shared *shared = *place ? *place : malloc(sizeof *shared);
    if (shared && !*place) {
        shared->oldest = shared->newest = NULL;
        shared->lingering_count = 0;
        shared->scratch_used = false;
        *place = shared;
    }
    return shared;
}

static struct connection *connection_new(struct loop *loop, int descriptor,
                                         const struct endpoint *remote)
{
    struct shared *shared = shared_of(loop);
    struct connection *c = shared ? calloc(1, sizeof *c) : NULL;
    if (!c)
        return NULL;
    c->shared = shared;
    c->descriptor = descriptor;
    c->loop = loop;
    c->remote = *remote;
    c->write_limit = CONNECTION_WRITE_MAX;
    loop_task_init(&c->flush, loop, on_flush, c);
    loop_task_init(&c->on_free, loop, on_loop_free, c);
    if (loop_timer_init(&c->timer, loop, on_timer, c) &&
        loop_watch_init(&c->watch, loop, descriptor, on_ready, c))
        return c;
    c->descriptor = -1;
    connection_free(c);
    return NULL;
}

struct connection *connection_adopt(struct loop *loop, int descriptor,
                                    const struct endpoint *remote)
{
    struct connection *c = connection_new(loop, descriptor, remote);
    if (!c)
        return NULL;
    tcp_set_options(descriptor);
    opened(c);
    c->state = ACCEPTED;
    return c;
}

void connection_set_callbacks(struct connection *c, const struct connection_callbacks *callbacks)
{
    c->callbacks = *callbacks;
}

void connection_start(struct connection *c, const struct connection_callbacks *callbacks)
{
    assert(c->state == ACCEPTED);
    c->state = OPEN;
    c->callbacks = *callbacks;
    c->reading = true;
    watch_for(c);
}

/* Starts connecting. An immediate failure is saved, and reported from the loop. */
static void dial(struct connection *c, uint64_t deadline)
{
    union socket_address address;
    socklen_t size = socket_address_make(&address, family_of(&c->remote), &c->remote);
    c->failed_step = "socket";
    if (c->descriptor < 0) {
        c->failure = c->failure ? c->failure : EBADF;
    } else if (connect(c->descriptor, &address.any, size) != 0 && errno != EINPROGRESS &&
               errno != EINTR) {
        c->failed_step = "connect";
        c->failure = errno;
    } else if (!loop_watch_set(&c->watch, LOOP_WRITE)) {
        c->failure = ENOMEM;
    }
    loop_timer_set(&c->timer, c->failure ? 0 : deadline);
}

struct connection *connection_open(struct loop *loop, const struct endpoint *remote,
                                   uint64_t deadline, const struct connection_callbacks *callbacks)
{
    int family = family_of(remote);
    int descriptor = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int reason = descriptor < 0 ? errno : 0;
    descriptor_limit_note(reason);
    struct connection *c = connection_new(loop, descriptor, remote);
    if (!c) {
        if (descriptor >= 0)
            close(descriptor);
        return NULL;
    }
    if (descriptor >= 0) {
        tcp_set_options(descriptor);
        tcp_limit_segments(descriptor);
    }
    c->failure = reason;
    c->callbacks = *callbacks;
    c->reading = true;
    dial(c, deadline);
    return c;
}

void connection_set_reading(struct connection *c, bool reading)
{
    c->reading = reading;
    if (c->state == OPEN)
        watch_for(c);
}

struct endpoint connection_local(const struct connection *c)
{
    return c->local;
}

struct endpoint connection_remote(const struct connection *c)
{
    return c->remote;
}

const char *connection_remote_text(const struct connection *c, char *text)
{
    static_assert((int)CONNECTION_TEXT_SIZE >= (int)ENDPOINT_TEXT_SIZE &&
                      (int)CONNECTION_TEXT_SIZE >= (int)UNIX_PEER_TEXT_SIZE,
                  "either kind of peer fits");
    return c->remote.address_size > 0 ? endpoint_text(&c->remote, text)
                                      : unix_peer_text(c->descriptor, text);
}

pid_t connection_remote_process(const struct connection *c)
{
    return c->remote.address_size > 0 ? socket_owner(&c->remote, &c->local)
                                      : unix_peer_process(c->descriptor);
}

bool connection_unix_user(const struct connection *c, uid_t *user)
{
    return unix_peer_user(c->descriptor, user);
}

bool connection_unix_is_in_group(const struct connection *c, gid_t group)
{
    return unix_peer_is_in_group(c->descriptor, group);
}
