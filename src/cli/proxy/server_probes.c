/* Probes servers in parallel. The file has a line " ADDRESS FAILURES" for each that is known to be up. */
#include "server_probes.h"

#include "files.h"
#include "loop.h"
#include "proxy_paths.h"
#include "rpc_address.h"
#include "socket_address.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

enum { PROBES_MAX = 256, PROBES_FILE_SIZE_MAX = 1024 * 1024 };

#define LINE_OF(server)                                                                            \
    FORMATTED(" %s %" PRIu64 "\n", ENDPOINT_TEXT(&(server)->address), (server)->failures)

struct probe {
    struct haproxy_server *server;
    int socket; /* -1 if the connection has failed at once */
};

/* A reload resets HAProxy's counters, so a count of zero is no news. */
static bool is_known_to_be_up(struct span known, const struct haproxy_server *server)
{
    if (server->failures == 0)
        return span_contains(known, FORMATTED(" %s ", ENDPOINT_TEXT(&server->address)));
    return span_contains(known, LINE_OF(server));
}

static int start_connecting(const struct endpoint *to)
{
    union socket_address address;
    int family = to->address_size == 16 ? AF_INET6 : AF_INET;
    socklen_t size = socket_address_make(&address, family, to);
    int connection = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (connection < 0 || connect(connection, &address.any, size) == 0 || errno == EINPROGRESS)
        return connection;
    close(connection);
    return -1;
}

static bool finish_connecting(int connection, uint64_t deadline)
{
    struct pollfd writable = {.fd = connection, .events = POLLOUT};
    int problem = ETIMEDOUT;
    if (connection < 0)
        return false;
    if (poll(&writable, 1, loop_milliseconds_until(deadline)) > 0)
        getsockopt(connection, SOL_SOCKET, SO_ERROR, &problem, &(socklen_t){sizeof problem});
    close(connection);
    return problem == 0;
}

/* Root must not follow a link that the agent's user may have put there, and so probes every server. */
static bool owns_directory(const char *path)
{
    struct stat directory;
    return stat(path, &directory) == 0 && directory.st_uid == geteuid();
}

void server_probes_run(const char *name, struct haproxy_server *servers, size_t count,
                       uint64_t timeout)
{
    BUFFER(known, PROBES_FILE_SIZE_MAX);
    BUFFER(up, PROBES_FILE_SIZE_MAX);
    struct probe probes[PROBES_MAX];
    size_t probe_count = 0;
    /* A write to a stalled disk would make the check time out. Only a user's own unit needs the disk. */
    const char *directory =
        is_directory(AGENT_RUNTIME_DIRECTORY) ? AGENT_RUNTIME_DIRECTORY : STATE_DIRECTORY;
    bool remembers = owns_directory(directory);
    if (remembers)
        file_read(PROXY_PROBES_FILE(directory, name), &known, IGNORED_ERROR);
    for (size_t i = 0; i < count; i++) {
        struct haproxy_server *server = &servers[i];
        if (server->state != SERVER_UNCHECKED)
            continue;
        server->state = is_known_to_be_up(buffer_span(&known), server) ? SERVER_UP : SERVER_PENDING;
        if (server->state == SERVER_UP)
            buffer_append_text(&up, LINE_OF(server));
        else if (probe_count < PROBES_MAX)
            probes[probe_count++] = (struct probe){server, start_connecting(&server->address)};
    }
    uint64_t deadline = loop_now() + timeout;
    for (size_t i = 0; i < probe_count; i++) {
        struct haproxy_server *server = probes[i].server;
        server->state = finish_connecting(probes[i].socket, deadline) ? SERVER_UP : SERVER_DOWN;
        if (server->state == SERVER_UP)
            buffer_append_text(&up, LINE_OF(server));
    }
    /* If this fails, the next run only probes more than it has to. */
    if (remembers && !span_equal(buffer_span(&known), buffer_span(&up)))
        file_write(PROXY_PROBES_FILE(directory, name), buffer_span(&up), 0600, IGNORED_ERROR);
}
