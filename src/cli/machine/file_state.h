/* A file, a symbolic link or the absence of both, as a value that can be read and written back.
 *
 * No function follows a symbolic link in the last component of a path, because the keyring is in a
 * directory that the agent owns. Those that return false append the reason to `error`. */
#ifndef CLI_FILE_STATE_H
#define CLI_FILE_STATE_H

#include "buffer.h"

#include <sys/stat.h>

#define TEMPORARY_SUFFIX ".cserf-new"

enum { CHANGE_FILE_SIZE_MAX = 1024 * 1024 };

struct file_state {
    mode_t mode; /* with the file's type; 0 if there is no file */
    uid_t owner;
    gid_t group;
    struct buffer contents; /* or the target of a symbolic link */
};

/* A missing file is no error. Call file_state_fini in either case. */
bool file_state_read(const char *path, struct file_state *state, struct buffer *error);
void file_state_fini(struct file_state *state);

/* These compare only the type and the contents. */
bool file_state_has(const struct file_state *state, mode_t mode, struct span contents);
bool file_state_equal(const struct file_state *state, const struct file_state *other);

/* Replaces or removes the file atomically, and creates missing directories. After a failure, the
 * file is unchanged. Until file_sync, a power cut can bring the old one back. The caller must hold
 * setup's lock. */
bool file_state_write(const char *path, struct file_state *state, struct buffer *error);

#endif
