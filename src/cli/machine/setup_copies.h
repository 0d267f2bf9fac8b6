/* The copies under /var/lib/serf-setup, by which `serf setup` tells its own files from the user's.
 *
 * A file and its copy cannot be replaced in one step. So the new copy is first staged beside the old
 * one, and replaces that only once the whole change has succeeded. Wherever setup is killed, the file
 * equals one of its copies, and a staged copy shows that the change is unfinished. Each unfinished
 * change adds one, so they are numbered: PATH.staged-1, PATH.staged-2 and so on.
 *
 * `path` is always that of the original. Every change is synced. Functions that return false append
 * the reason to `error`. packaging/scripts/purge-setup knows these names too. */
#ifndef CLI_SETUP_COPIES_H
#define CLI_SETUP_COPIES_H

#include "file_state.h"

/* Reads the copy of the last change that has succeeded. */
bool copy_read(const char *path, struct file_state *copy, struct buffer *error);
bool copy_exists(const char *path);
unsigned copies_count_staged(const char *path);

/* Sets `*found` to whether `state` equals the copy or a staged one. */
bool copies_contain(const char *path, const struct file_state *state, bool *found,
                    struct buffer *error);

bool copy_stage(const char *path, struct file_state *state, struct buffer *error);

/* Removes all but the first `kept` of the staged copies. */
bool copies_unstage(const char *path, unsigned kept, struct buffer *error);

/* Replaces the copy with the one that was staged last, which stays staged too. */
bool copy_commit(const char *path, struct buffer *error);

/* Replaces or removes the copy, and leaves the staged ones. */
bool copy_write(const char *path, struct file_state *state, struct buffer *error);

#endif
