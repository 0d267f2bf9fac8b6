/* Unix domain sockets.
 *
 * A killed process leaves its socket file behind, and bind(2) then fails for its successor.
 * Removing the file blindly could take the path from a running agent, which would never notice. So
 * we connect first, and remove the file only if the connection is refused. Two processes doing this
 * at once could remove each other's new socket, so the whole sequence runs under flock(2) on the
 * directory, which needs no lock file.
 *
 * The mode is set on the socket before it is bound, and Linux copies it to the file. There is thus
 * no moment at which other users can connect. */
#include "unix_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "system_error.h"
#include "time_units.h"

enum {
    LOCK_TRIES = 100, /* one second in total */
    LOCK_WAIT_NS = 10 * NANOSECONDS_PER_MS,
};

static int open_socket(int type)
{
    return socket(AF_UNIX, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

static bool make_address(struct sockaddr_un *address, const char *path)
{
    size_t size = strlen(path);
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (size == 0 || size > UNIX_SOCKET_PATH_MAX) {
        errno = size == 0 ? EINVAL : ENAMETOOLONG;
        return false;
    }
    memcpy(address->sun_path, path, size);
    return true;
}

int unix_socket_connect(const char *path, int type)
{
    struct sockaddr_un address;
    int descriptor = make_address(&address, path) ? open_socket(type) : -1;
    if (descriptor < 0)
        return -1;
    int failed;
    do
        failed = connect(descriptor, (struct sockaddr *)&address, sizeof address);
    while (failed && errno == EINTR);
    if (!failed)
        return descriptor;
    int reason = errno;
    close(descriptor);
    errno = reason;
    return -1;
}

static bool peer_credentials(int descriptor, struct ucred *peer)
{
    socklen_t size = sizeof *peer;
    return getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, peer, &size) == 0;
}

pid_t unix_peer_process(int descriptor)
{
    struct ucred peer;
    return peer_credentials(descriptor, &peer) ? peer.pid : 0;
}

bool unix_peer_user(int descriptor, uid_t *user)
{
    struct ucred peer;
    if (!peer_credentials(descriptor, &peer))
        return false;
    *user = peer.uid;
    return true;
}

bool unix_peer_is_in_group(int descriptor, gid_t group)
{
    constexpr size_t groups_max = 1024;
    gid_t groups[groups_max];
    socklen_t size = sizeof groups;
    struct ucred peer;
    if (peer_credentials(descriptor, &peer) && peer.gid == group)
        return true;
    if (getsockopt(descriptor, SOL_SOCKET, SO_PEERGROUPS, groups, &size) != 0)
        return false;
    for (size_t i = 0; i < size / sizeof *groups; i++)
        if (groups[i] == group)
            return true;
    return false;
}

const char *unix_peer_text(int descriptor, char *text)
{
    struct ucred peer;
    if (peer_credentials(descriptor, &peer))
        snprintf(text, UNIX_PEER_TEXT_SIZE, "unix pid %ld uid %lu", (long)peer.pid,
                 (unsigned long)peer.uid);
    else
        snprintf(text, UNIX_PEER_TEXT_SIZE, "unix");
    return text;
}

/* --- replacing a stale socket --- */

static void refuse(struct buffer *error, const char *path, const char *step, int error_number)
{
    if (is_lack_of_space(error_number))
        error->code = ERROR_NO_SPACE;
    buffer_printf(error, "listen unix %s: %s: %s", path, step, system_error_text(error_number));
}

static bool refuse_live_socket(struct buffer *error, const char *path, int descriptor)
{
    struct ucred peer;
    refuse(error, path, "bind", EADDRINUSE);
    if (peer_credentials(descriptor, &peer))
        buffer_printf(error, ": process %ld listens there", (long)peer.pid);
    else
        buffer_append_text(error, ": another process listens there");
    buffer_append_text(error, "; stop it, or use another path for this agent");
    close(descriptor);
    return false;
}

static bool refuse_other_file(struct buffer *error, const char *path)
{
    refuse(error, path, "bind", EADDRINUSE);
    return buffer_refuse(
        error,
        ": a file is in the way, so no socket can be created; remove it, or choose another path");
}

/* Removes a stale socket file. Returns false if something else is in the way. */
static bool clear_path(const char *path, struct buffer *error)
{
    struct stat status;
    if (lstat(path, &status) != 0)
        return true; /* if anything is wrong, bind will report it */
    if (!S_ISSOCK(status.st_mode))
        return refuse_other_file(error, path);
    int descriptor = unix_socket_connect(path, SOCK_STREAM);
    if (descriptor >= 0)
        return refuse_live_socket(error, path, descriptor);
    if (errno == EAGAIN) {
        refuse(error, path, "bind", EADDRINUSE);
        return buffer_refuse(error, ": another process listens there, and its queue is full");
    }
    if (errno == ENOENT)
        return true;
    if (errno != ECONNREFUSED) {
        refuse(error, path, "connect", errno);
        return false;
    }
    if (unlink(path) == 0 || errno == ENOENT)
        return true;
    refuse(error, path, "unlink", errno);
    return false;
}

void unix_socket_directory(const char *path, char directory[UNIX_SOCKET_PATH_MAX + 1])
{
    const char *slash = strrchr(path, '/');
    int size = !slash ? 1 : slash == path ? 1 : (int)(slash - path);
    snprintf(directory, UNIX_SOCKET_PATH_MAX + 1, "%.*s", size, slash ? path : ".");
}

/* Locks the socket's directory and returns its descriptor, or -1. If the directory is unreadable or
 * another process holds the lock for too long, we proceed without it. */
static int lock_directory(const char *path)
{
    char directory[UNIX_SOCKET_PATH_MAX + 1];
    unix_socket_directory(path, directory);
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const struct timespec wait = {.tv_nsec = LOCK_WAIT_NS};
    for (int i = 0; descriptor >= 0 && i < LOCK_TRIES; i++) {
        if (flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
            break;
        nanosleep(&wait, NULL);
    }
    return descriptor;
}

/* --- listening --- */

static bool remember_file(struct unix_socket_file *file, const char *path)
{
    struct stat status;
    file->path = strdup(path);
    if (file->path && lstat(path, &status) == 0 && chmod(path, 0600) == 0) {
        file->device = status.st_dev;
        file->inode = status.st_ino;
        return true;
    }
    int reason = errno;
    unlink(path);
    free(file->path);
    file->path = NULL;
    errno = reason;
    return false;
}

static int bind_and_listen(const char *path, int backlog, struct unix_socket_file *file,
                           struct buffer *error)
{
    struct sockaddr_un address;
    const char *step = "socket";
    int descriptor = make_address(&address, path) ? open_socket(SOCK_STREAM) : -1;
    if (descriptor >= 0) {
        fchmod(descriptor, 0600);
        step = "bind";
        if (bind(descriptor, (struct sockaddr *)&address, sizeof address) == 0) {
            step = "listen";
            if (remember_file(file, path) && listen(descriptor, backlog) == 0)
                return descriptor;
        }
    }
    refuse(error, path, step, errno);
    unix_socket_remove(file);
    if (descriptor >= 0)
        close(descriptor);
    return -1;
}

static bool fits(const char *path, struct buffer *error)
{
    if (strlen(path) <= UNIX_SOCKET_PATH_MAX)
        return true;
    refuse(error, path, "bind", ENAMETOOLONG);
    return buffer_refuse(error, "; a socket path can have at most %d bytes", UNIX_SOCKET_PATH_MAX);
}

bool unix_socket_check(const char *path, struct buffer *error)
{
    struct stat status;
    char directory[UNIX_SOCKET_PATH_MAX + 1];
    if (!fits(path, error))
        return false;
    if (lstat(path, &status) == 0)
        return S_ISSOCK(status.st_mode) || refuse_other_file(error, path);
    unix_socket_directory(path, directory);
    if (*path && faccessat(AT_FDCWD, directory, W_OK | X_OK, AT_EACCESS) == 0)
        return true;
    refuse(error, path, "bind", *path ? errno : EINVAL);
    return false;
}

int unix_socket_listen(const char *path, int backlog, struct unix_socket_file *file,
                       struct buffer *error)
{
    *file = (struct unix_socket_file){};
    if (!fits(path, error))
        return -1;
    int lock = lock_directory(path);
    int descriptor = clear_path(path, error) ? bind_and_listen(path, backlog, file, error) : -1;
    if (lock >= 0)
        close(lock);
    return descriptor;
}

void unix_socket_remove(struct unix_socket_file *file)
{
    struct stat status;
    if (file->path && lstat(file->path, &status) == 0 && status.st_dev == file->device &&
        status.st_ino == file->inode)
        unlink(file->path);
    free(file->path);
    *file = (struct unix_socket_file){};
}
