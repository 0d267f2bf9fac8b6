/* Non-blocking stream connections (TCP or Unix sockets) with a bounded write buffer.
 *
 * All connections of a loop share one read buffer, so an idle connection costs only a few hundred
 * bytes. No write raises SIGPIPE. */
#ifndef OS_CONNECTION_H
#define OS_CONNECTION_H

#include <sys/types.h>

#include "buffer.h"
#include "endpoint.h"
#include "loop.h"

struct connection;

enum {
    CONNECTION_READ_SIZE = 64 * 1024,        /* the most that one `received` call delivers */
    CONNECTION_WRITE_MAX = 64 * 1024 * 1024, /* the default limit on unsent bytes */
    /* The large tags of a whole cluster, as JSON. Any more count as ordinary unsent bytes. */
    CONNECTION_BURST_MAX = 24 * 1024 * 1024,
    CONNECTION_TEXT_SIZE = 56,
};

/* Callbacks are called only from the loop or from connection_receive. Any of them may call
 * connection_close or connection_free, and any may be NULL. */
struct connection_callbacks {
    void *context;
    /* A connection made with connection_open is established. */
    void (*opened)(void *context);
    /* `bytes` is borrowed for the call, and never empty. */
    void (*received)(void *context, struct span bytes);
    /* The peer has closed its side; writing still works. Called once, after the last bytes. */
    void (*ended)(void *context);
    /* The connection could not be established, or has broken. `reason` is worded as in
     * system_error.h. No further callback follows, and the owner must free the connection. */
    void (*failed)(void *context, const char *reason);
    /* The kernel has accepted everything that was written so far. */
    void (*drained)(void *context);
};

/* Connects, and then starts reading. The caller may write right away. `deadline` is on the loop_now
 * clock; with TIMER_NEVER, the kernel's connect timeout applies. Returns NULL only if memory runs
 * out. All other failures are reported through `failed`, from the loop. */
struct connection *connection_open(struct loop *loop, const struct endpoint *remote,
                                   uint64_t deadline, const struct connection_callbacks *callbacks);

/* Sets the callbacks of an accepted connection, and starts reading. */
void connection_start(struct connection *connection, const struct connection_callbacks *callbacks);

/* Replaces the callbacks, to pass a started connection to another owner. */
void connection_set_callbacks(struct connection *connection,
                              const struct connection_callbacks *callbacks);

/* Closes the connection immediately and discards unsent bytes. NULL is ignored. */
void connection_free(struct connection *connection);

/* Closes the connection gracefully, within `timeout` nanoseconds. The caller gives up ownership,
 * and no further callback follows. If anything was written, the connection lingers: it flushes, and
 * then discards input until the peer has closed too. Closing with unread input would send a reset,
 * which could make the peer lose our last bytes. */
void connection_close(struct connection *connection, uint64_t timeout);

/* Queues a copy of `bytes`, to be sent at the end of the loop turn. Returns false and queues
 * nothing if that would exceed the write limit or memory runs out; the owner then usually closes.
 * On a failed connection, it discards the bytes and returns true. */
bool connection_write(struct connection *connection, struct span bytes);
void connection_set_write_limit(struct connection *connection, size_t limit);

/* Exempts `size` more bytes from the write limit until the queue has drained, up to a total of
 * CONNECTION_BURST_MAX. Nothing is sent within a loop turn, so a burst does not show a slow peer. */
void connection_allow_burst(struct connection *connection, size_t size);
/* Like connection_unsent, without the exempt bytes. */
size_t connection_backlog(const struct connection *connection);

/* Returns the number of queued bytes that the kernel has not accepted yet. */
size_t connection_unsent(const struct connection *connection);
/* Like connection_unsent, plus the bytes in the kernel that the peer has not acknowledged. This
 * also works after the connection has failed. */
size_t connection_undelivered(const struct connection *connection);

/* Limits the kernel's send buffer, which can otherwise grow to megabytes, to about `size` bytes.
 * Errors are ignored. */
void connection_set_kernel_limit(struct connection *connection, size_t size);

/* Pauses or resumes reading, for backpressure. While it is paused, `ended` is delayed too. */
void connection_set_reading(struct connection *connection, bool reading);

/* Reads up to CONNECTION_READ_SIZE bytes now, without blocking, and returns true if more may be
 * waiting. Must not be called from `received`. The callbacks may have freed the connection when it
 * returns. */
bool connection_receive(struct connection *connection);

/* Returns whether connection_open has failed because nothing listens at the address. */
bool connection_was_refused(const struct connection *connection);

/* Return the two ends. An address is unset until it is known, and always for a Unix socket. */
struct endpoint connection_local(const struct connection *connection);
struct endpoint connection_remote(const struct connection *connection);

/* Describes the peer for the log: "127.0.0.1:50312" or "unix pid 4711 uid 1000". Returns `text`,
 * which must have CONNECTION_TEXT_SIZE bytes. */
const char *connection_remote_text(const struct connection *connection, char *text);

/* Returns the peer's PID if it is on this machine, and otherwise 0. May take milliseconds. */
pid_t connection_remote_process(const struct connection *connection);

/* unix_peer_user and unix_peer_is_in_group, for a connection to a Unix socket. */
bool connection_unix_user(const struct connection *connection, uid_t *user);
bool connection_unix_is_in_group(const struct connection *connection, gid_t group);

/* --- for listeners --- */

/* Wraps a connected, non-blocking socket and takes ownership of it. Nothing is read until
 * connection_start. If memory runs out, returns NULL and leaves the descriptor open. */
struct connection *connection_adopt(struct loop *loop, int descriptor,
                                    const struct endpoint *remote);

#endif
