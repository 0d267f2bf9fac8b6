/* Retries a Unix socket on a background thread (see delayed_socket.h). */
#include "delayed_socket.h"

#include "background.h"
#include "rpc_address.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RETRY_INTERVAL_NS (2 * NANOSECONDS_PER_S)

enum { PROBLEM_SIZE = 512 };

struct delayed_socket {
    struct loop *loop;
    struct agent_log *log;
    struct rpc_access *access;
    struct listener_callbacks callbacks;
    struct listener *listener; /* NULL until an attempt succeeds */
    struct listener *fallback; /* stays open, for a client that has just missed the other */
    struct background *thread;
    struct loop_timer timer;
    char path[RPC_PATH_SIZE];
    char problem[PROBLEM_SIZE];
    /* The result of an attempt. The thread owns these while it runs. */
    int descriptor;
    struct unix_socket_file file;
    struct buffer error;
};

static void begin_attempt(void *context)
{
    const struct delayed_socket *delayed = context;
    background_run(delayed->thread);
}

static void attempt(void *context)
{
    struct delayed_socket *delayed = context;
    buffer_reset(&delayed->error);
    delayed->descriptor =
        unix_socket_listen(delayed->path, LISTENER_BACKLOG, &delayed->file, &delayed->error);
}

static void retry_later(struct delayed_socket *delayed, const char *problem)
{
    snprintf(delayed->problem, sizeof delayed->problem, "%s", problem);
    loop_timer_set(&delayed->timer, loop_now() + RETRY_INTERVAL_NS);
}

static void end_attempt(void *context)
{
    struct delayed_socket *delayed = context;
    if (delayed->descriptor >= 0)
        delayed->listener = listener_adopt_unix(delayed->loop, delayed->descriptor, &delayed->file,
                                                &delayed->callbacks, &delayed->error);
    delayed->descriptor = -1;
    if (!delayed->listener) {
        retry_later(delayed, buffer_text(&delayed->error));
        return;
    }
    rpc_access_share_socket(delayed->access, delayed->log);
    agent_log_printf(delayed->log, LOG_LEVEL_INFO, "agent.ipc: Created the socket %s",
                     delayed->path);
}

struct delayed_socket *delayed_socket_new(struct loop *loop, struct agent_log *log,
                                          struct rpc_access *access,
                                          const struct listener_callbacks *callbacks,
                                          const char *reason)
{
    const char *path = access->socket_path;
    struct delayed_socket *delayed = malloc(sizeof *delayed);
    if (!delayed)
        return NULL;
    *delayed = (struct delayed_socket){
        .loop = loop, .log = log, .access = access, .callbacks = *callbacks, .descriptor = -1};
    buffer_init(&delayed->error, PROBLEM_SIZE);
    snprintf(delayed->path, sizeof delayed->path, "%s", path);
    if (loop_timer_init(&delayed->timer, loop, begin_attempt, delayed))
        delayed->thread = background_new(loop, attempt, end_attempt, delayed);
    if (!delayed->thread) {
        delayed_socket_free(delayed);
        return NULL;
    }
    const char *fallback = rpc_fallback_socket(path);
    if (fallback)
        delayed->fallback = listener_new_unix(loop, fallback, callbacks, IGNORED_ERROR);
    agent_log_printf(log, LOG_LEVEL_ERR,
                     "agent.ipc: Running without the RPC socket until there is space for it: %s",
                     reason);
    retry_later(delayed, reason);
    return delayed;
}

static void release(void *context)
{
    struct delayed_socket *delayed = context;
    if (delayed->descriptor >= 0)
        close(delayed->descriptor);
    unix_socket_remove(&delayed->file);
    buffer_fini(&delayed->error);
    free(delayed);
}

void delayed_socket_free(struct delayed_socket *delayed)
{
    if (!delayed)
        return;
    listener_free(delayed->listener);
    listener_free(delayed->fallback);
    loop_timer_fini(&delayed->timer);
    if (background_free(delayed->thread, release))
        release(delayed);
}

const char *delayed_socket_problem(const struct delayed_socket *delayed)
{
    return delayed && !delayed->listener ? delayed->problem : NULL;
}
