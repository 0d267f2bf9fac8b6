/* Reads and writes whole files. Reads have a size limit, and writes are atomic and durable wherever
 * the file system allows. Errors are worded as in Go, and therefore as in Serf: "open
 * /etc/serf/keys: no such file or directory". */
#ifndef OS_FILES_H
#define OS_FILES_H

#include <sys/types.h>

#include "buffer.h"

/* Appends the file's contents to `out`. Returns false and appends the reason to `error` if the file
 * cannot be read or exceeds the buffer's maximum ("read PATH: larger than the limit of N
 * bytes"). */
bool file_read(const char *path, struct buffer *out, struct buffer *error);

/* Replaces the file's contents and syncs them to disk. Symbolic links are followed, including
 * dangling ones. Normally a new file is renamed over the old one, so that readers and a power
 * failure see either the old or the new contents in full. Some files must be written in place
 * instead (see files.c); a reader may then briefly see extra trailing newlines, so use this for
 * text only. If the file cannot be written but already has these contents, the call succeeds.
 *
 * A new file gets exactly `mode`, regardless of the umask. An existing file keeps its owner and
 * mode, with one exception: if `mode` gives others no access and the existing mode does, the file
 * gets `mode`. Returns false and appends the reason to `error` on failure, which has the code
 * ERROR_NO_SPACE if the disk is full. */
bool file_write(const char *path, struct span contents, mode_t mode, struct buffer *error);

/* Like file_write, but an existing file keeps its inode, so that a bind mount of it in a container
 * sees the change. */
bool file_write_in_place(const char *path, struct span contents, mode_t mode, struct buffer *error);

/* Returns whether the file could be written or created, without doing either; -check-config uses
 * this. Set `replaced` if it will be written by file_write, and not by open(2). On failure, appends
 * the reason to `error`. */
bool file_check_write(const char *path, bool replaced, struct buffer *error);

/* Fills a temporary file that the caller will rename to `path`: writes and syncs `contents`, and
 * applies the owner, extended attributes and mode that file_write would. Returns false and sets
 * errno on failure. */
bool file_fill(int descriptor, const char *path, struct span contents, mode_t mode);

/* Writes all bytes to a blocking descriptor. Returns false and sets errno on failure. */
bool descriptor_write(int descriptor, struct span bytes);

/* Returns true only if the path is known not to exist. After any other error, such as EIO, it
 * returns false and sets errno: the caller should try to read the file, and report that failure. */
bool file_is_absent(const char *path);

/* Follows symbolic links. Returns false if the path does not exist. */
bool is_directory(const char *path);
/* Returns whether both paths name the same file, through hard or symbolic links too. */
bool is_same_file(const char *path, const char *other);

/* Returns whether file_write would change neither the contents nor the mode. This does not mean
 * that the file has been synced. */
bool file_is_current(const char *path, struct span contents, mode_t mode);

/* For a caller that finds the file corrupt. If a crash interrupted an in-place write and left a
 * copy of the new contents, appends "; ..." to `error`, with the name of the copy and how to
 * restore it. */
void file_add_copy_hint(const char *path, struct buffer *error);

#endif
