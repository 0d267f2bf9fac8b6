/* Unix domain sockets in the file system. A stale socket file from a dead process is replaced, and
 * our own is removed on shutdown. */
#ifndef OS_UNIX_SOCKET_H
#define OS_UNIX_SOCKET_H

#include <sys/types.h>

#include "buffer.h"

enum {
    UNIX_SOCKET_PATH_MAX = 107, /* bytes: the size of sun_path without the terminating NUL */
    UNIX_PEER_TEXT_SIZE = 56,
};

/* Identifies the socket file that we created, so that we never remove a successor's. */
struct unix_socket_file {
    char *path; /* owned; NULL if there is no file */
    dev_t device;
    ino_t inode;
};

/* Returns a listening, non-blocking socket whose file has mode 0600. A stale socket file at `path`
 * is replaced. A live socket, or any other kind of file, is an error. On failure, returns -1 and
 * appends a message with the fix to `error`, such as "listen unix /run/serf.sock: bind: address
 * already in use: process 4711 listens there; ...". On a full disk, its code is ERROR_NO_SPACE.
 * May block for up to a second if another process is doing the same. */
int unix_socket_listen(const char *path, int backlog, struct unix_socket_file *file,
                       struct buffer *error);

/* Returns whether unix_socket_listen could create the file or replace a socket, with the same
 * errors. It creates nothing and does not connect. */
bool unix_socket_check(const char *path, struct buffer *error);

/* Removes the socket file if it is still the one we created, and clears `file`. */
void unix_socket_remove(struct unix_socket_file *file);

/* Returns a connected, non-blocking socket of `type` (SOCK_STREAM or SOCK_DGRAM), or -1 with errno.
 * EAGAIN means that the listener's backlog is full. */
int unix_socket_connect(const char *path, int type);

/* Describes the peer as "unix pid 4711 uid 1000". Returns `text`, which must have
 * UNIX_PEER_TEXT_SIZE bytes. */
const char *unix_peer_text(int descriptor, char *text);

/* Returns the peer's PID, or 0 if it is not visible in our PID namespace. */
pid_t unix_peer_process(int descriptor);

/* These describe the peer as it was when it connected. They return false if that is unknown, as the
 * supplementary groups are if there are more than 1,024. */
bool unix_peer_user(int descriptor, uid_t *user);
bool unix_peer_is_in_group(int descriptor, gid_t group);

/* Writes the directory that contains the socket. */
void unix_socket_directory(const char *path, char directory[UNIX_SOCKET_PATH_MAX + 1]);

#endif
