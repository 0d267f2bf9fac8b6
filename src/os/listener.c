/* Accepts connections in batches. After an error such as EMFILE the socket stays readable, so it is
 * not watched for a while; otherwise the loop would spin. */
#include "listener.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "descriptor_limit.h"
#include "plural.h"
#include "sockets.h"

struct listener {
    int descriptor;
    struct loop *loop;
    struct loop_watch watch;
    struct loop_timer retry;
    struct listener_callbacks callbacks;
    uint64_t pause;
    struct accept_reports reports;
    struct unix_socket_file file; /* set for a Unix socket */
    bool accepting;               /* inside on_ready */
    bool freed;                   /* listener_free was called during that */
};

uint64_t accept_backoff_next(uint64_t pause)
{
    if (pause == 0)
        return ACCEPT_BACKOFF_MIN_NS;
    return pause < ACCEPT_BACKOFF_MAX_NS / 2 ? pause * 2 : ACCEPT_BACKOFF_MAX_NS;
}

bool accept_report_allowed(struct accept_reports *reports, uint64_t now)
{
    if (reports->count == 0 || now - reports->since >= ACCEPT_REPORT_WINDOW_NS) {
        reports->since = now;
        reports->count = 0;
    }
    if (reports->count == ACCEPT_REPORTS) {
        reports->suppressed++;
        return false;
    }
    reports->count++;
    return true;
}

static void release(struct listener *listener)
{
    loop_watch_fini(&listener->watch);
    loop_timer_fini(&listener->retry);
    if (listener->descriptor >= 0)
        close(listener->descriptor);
    listener->descriptor = -1;
    unix_socket_remove(&listener->file);
}

static void report_failure(struct listener *listener, int error_number)
{
    if (!listener->callbacks.accept_failed ||
        !accept_report_allowed(&listener->reports, loop_now()))
        return;
    struct endpoint bound = listener_bound(listener);
    BUFFER(reason, 256);
    buffer_printf(&reason, "accept %s %s: accept4: %s", listener->file.path ? "unix" : "tcp",
                  listener->file.path ? listener->file.path : ENDPOINT_TEXT(&bound),
                  system_error_text(error_number));
    if (listener->reports.suppressed > 0)
        buffer_printf(&reason, " (and %u %s more since the last such line)",
                      listener->reports.suppressed,
                      plural(listener->reports.suppressed, "time", "times"));
    listener->reports.suppressed = 0;
    listener->callbacks.accept_failed(listener->callbacks.context, buffer_text(&reason));
}

static void pause_accepting(struct listener *listener)
{
    listener->pause = accept_backoff_next(listener->pause);
    loop_watch_set(&listener->watch, 0);
    loop_timer_set(&listener->retry, loop_now() + listener->pause);
}

/* Returns false if there is nothing more to accept for now. */
static bool accept_one(struct listener *listener)
{
    union socket_address address;
    socklen_t size = sizeof address;
    struct endpoint remote = {};
    int descriptor =
        accept4(listener->descriptor, &address.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (descriptor < 0) {
        if (errno == ECONNABORTED || errno == EINTR)
            return true;
        if (errno != EAGAIN) {
            int reason = errno;
            descriptor_limit_note(reason);
            pause_accepting(listener);
            report_failure(listener, reason);
        }
        return false;
    }
    listener->pause = 0;
    socket_address_read(&remote, &address);
    struct connection *connection = connection_adopt(listener->loop, descriptor, &remote);
    if (connection)
        listener->callbacks.accepted(listener->callbacks.context, connection);
    else
        close(descriptor);
    return true;
}

static void on_ready(void *context)
{
    struct listener *listener = context;
    listener->accepting = true;
    for (int i = 0; i < LISTENER_BATCH && !listener->freed; i++) {
        if (!accept_one(listener))
            break;
    }
    listener->accepting = false;
    if (listener->freed)
        free(listener);
}

static void on_retry(void *context)
{
    struct listener *listener = context;
    if (!loop_watch_set(&listener->watch, LOOP_READ))
        pause_accepting(listener);
}

static bool attach(struct listener *listener, struct buffer *error)
{
    if (loop_watch_init(&listener->watch, listener->loop, listener->descriptor, on_ready,
                        listener) &&
        loop_timer_init(&listener->retry, listener->loop, on_retry, listener) &&
        loop_watch_set(&listener->watch, LOOP_READ))
        return true;
    return buffer_refuse(error, "out of memory");
}

static struct listener *allocate(struct loop *loop, const struct listener_callbacks *callbacks,
                                 struct buffer *error)
{
    assert(loop && callbacks);
    struct listener *listener = allocate_or_refuse(sizeof *listener, error);
    if (!listener)
        return NULL;
    listener->descriptor = -1;
    listener->loop = loop;
    listener->callbacks = *callbacks;
    return listener;
}

static bool open_tcp(struct listener *listener, const struct endpoint *address,
                     struct buffer *error)
{
    int family;
    listener->descriptor = bound_socket_open(SOCK_STREAM, address, &family, error);
    if (listener->descriptor < 0)
        return false;
    if (listen(listener->descriptor, LISTENER_BACKLOG) == 0)
        return true;
    listen_error_text(error, "tcp", address, "listen", errno);
    return false;
}

struct listener *listener_new(struct loop *loop, const struct endpoint *address,
                              const struct listener_callbacks *callbacks, struct buffer *error)
{
    struct listener *listener = allocate(loop, callbacks, error);
    if (listener && open_tcp(listener, address, error) && attach(listener, error))
        return listener;
    listener_free(listener);
    return NULL;
}

struct listener *listener_new_unix(struct loop *loop, const char *path,
                                   const struct listener_callbacks *callbacks, struct buffer *error)
{
    struct unix_socket_file file;
    int descriptor = unix_socket_listen(path, LISTENER_BACKLOG, &file, error);
    return descriptor < 0 ? NULL : listener_adopt_unix(loop, descriptor, &file, callbacks, error);
}

struct listener *listener_adopt_unix(struct loop *loop, int descriptor,
                                     struct unix_socket_file *file,
                                     const struct listener_callbacks *callbacks,
                                     struct buffer *error)
{
    struct listener *listener = allocate(loop, callbacks, error);
    if (!listener) {
        close(descriptor);
        unix_socket_remove(file);
        return NULL;
    }
    listener->descriptor = descriptor;
    listener->file = *file;
    *file = (struct unix_socket_file){};
    if (attach(listener, error))
        return listener;
    listener_free(listener);
    return NULL;
}

void listener_free(struct listener *listener)
{
    if (!listener)
        return;
    release(listener);
    if (listener->accepting)
        listener->freed = true;
    else
        free(listener);
}

struct endpoint listener_bound(const struct listener *listener)
{
    return bound_socket_endpoint(listener->descriptor);
}
