/* Listens on a TCP or Unix socket, and hands each accepted connection to its owner. */
#ifndef OS_LISTENER_H
#define OS_LISTENER_H

#include "connection.h"
#include "time_units.h"
#include "unix_socket.h"

struct listener;

enum {
    LISTENER_BACKLOG = 4096,
    LISTENER_BATCH = 32, /* connections accepted in one loop turn */
    ACCEPT_REPORTS = 10, /* failures reported per ACCEPT_REPORT_WINDOW_NS */
};

/* The exponential backoff after an accept error (memberlist specification, 8). */
#define ACCEPT_BACKOFF_MIN_NS   (5 * NANOSECONDS_PER_MS)
#define ACCEPT_BACKOFF_MAX_NS   NANOSECONDS_PER_S
#define ACCEPT_REPORT_WINDOW_NS (10 * NANOSECONDS_PER_S)

struct listener_callbacks {
    void *context;
    /* Passes ownership of a new connection. Nothing is read from it until connection_start. */
    void (*accepted)(void *context, struct connection *connection);
    /* Reports an error such as "accept tcp 127.0.0.1:7946: accept4: too many open files". The
     * listener retries by itself. Any client can provoke this, so it is rate limited to
     * ACCEPT_REPORTS calls per window, and the next message counts the suppressed ones: " (and 3
     * times more since the last such line)". May be NULL. */
    void (*accept_failed)(void *context, const char *reason);
};

/* Binds and listens. `address` has the same meaning as for udp_new. On failure, returns NULL and
 * appends an error such as "listen tcp 127.0.0.1:7373: bind: address already in use". */
struct listener *listener_new(struct loop *loop, const struct endpoint *address,
                              const struct listener_callbacks *callbacks, struct buffer *error);
/* Listens on a Unix socket; unix_socket.h describes how its file is handled. Its connections have
 * unset endpoints. */
struct listener *listener_new_unix(struct loop *loop, const char *path,
                                   const struct listener_callbacks *callbacks,
                                   struct buffer *error);
/* The same for a socket from unix_socket_listen. Takes over `descriptor` and clears `file`, even if
 * it fails. */
struct listener *listener_adopt_unix(struct loop *loop, int descriptor,
                                     struct unix_socket_file *file,
                                     const struct listener_callbacks *callbacks,
                                     struct buffer *error);
/* Stops listening. Accepted connections stay open. It may be called from a callback, and NULL is
 * ignored. */
void listener_free(struct listener *listener);

/* Returns the bound address and the actual port. A dual-stack wildcard socket has 16 zero bytes as
 * its address. */
struct endpoint listener_bound(const struct listener *listener);

/* Returns the backoff that follows `pause`, in nanoseconds. Pass 0 for the first. */
uint64_t accept_backoff_next(uint64_t pause);

/* The rate limiter for accept_failed. It starts zeroed. */
struct accept_reports {
    uint64_t since; /* when the window began */
    uint32_t count; /* failures reported in this window */
    uint32_t suppressed;
};

/* Returns whether a failure at `now` may be reported. If not, it is counted in `suppressed`, which
 * the caller resets when it reports the next one. */
bool accept_report_allowed(struct accept_reports *reports, uint64_t now);

#endif
