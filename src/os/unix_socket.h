/* Unix sockets in the file system: taking the place of one whose owner died, and leaving none. */
#ifndef OS_UNIX_SOCKET_H
#define OS_UNIX_SOCKET_H

#include <sys/types.h>

#include "buffer.h"

enum {
    UNIX_SOCKET_PATH_MAX = 107, /* bytes; sun_path without the byte that ends it */
    UNIX_PEER_TEXT_SIZE = 56,
};

/* Identifies the file that was made, so that no other file is removed. */
struct unix_socket_file {
    char *path; /* owned; NULL: none */
    dev_t device;
    ino_t inode;
};

/* A listening, non-blocking socket whose file has mode 0600. A socket file at `path` on which
 * nobody listens is replaced; one on which somebody does, and anything else that is there, is an
 * error. -1 with, for example, "listen unix /run/serf.sock: bind: address already in use: process
 * 4711 listens there; ..." in `error`. May wait for a second while another process does the same.
 */
int unix_socket_listen(const char *path, int backlog, struct unix_socket_file *file,
                       struct buffer *error);

/* Whether unix_socket_listen could make the file, or replace a socket. Makes nothing, and
 * connects to nothing. `error` is the same. */
bool unix_socket_check(const char *path, struct buffer *error);

/* Removes the file if it is still the one that was made, and forgets it. */
void unix_socket_remove(struct unix_socket_file *file);

/* A connected, non-blocking socket of `type` (SOCK_STREAM or SOCK_DGRAM), or -1 with errno: EAGAIN if
 * so many clients wait that the kernel takes no more. */
int unix_socket_connect(const char *path, int type);

/* "unix pid 4711 uid 1000": who is at the other end. Returns `text`, of UNIX_PEER_TEXT_SIZE bytes.
 */
const char *unix_peer_text(int descriptor, char *text);

/* The process that connected; 0 when it can't be seen from here. */
pid_t unix_peer_process(int descriptor);

#endif
