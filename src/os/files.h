/* Whole files: read with a limit, replaced in one step where that is possible. Errors as the
 * reference words them, such as "open /etc/serf/keys: no such file or directory". */
#ifndef OS_FILES_H
#define OS_FILES_H

#include <sys/types.h>

#include "buffer.h"

/* Appends the file's contents to `out`. False, with the reason in `error`, when it can't be read or
 * has more bytes than `out` may still take ("read PATH: larger than the limit of N bytes"). */
bool file_read(const char *path, struct buffer *out, struct buffer *error);

/* Makes `contents` the contents of the file, and waits until they are safe on the disk. Symbolic
 * links are followed, to a file that is yet to be made, too. A new file replaces the old one, so
 * that a reader, and a machine that loses power, see all of either; files.c says which files
 * are written in place, and how. They hold text: a reader may see newlines at their end. Where
 * nothing can be written, a file that has these contents already is no failure.
 *
 * A new file has exactly `mode`. An old one keeps its owner and its mode; but where `mode` gives
 * others no rights and the old mode does, it gets `mode`. */
bool file_write(const char *path, struct span contents, mode_t mode, struct buffer *error);

/* Whether the file could be written, or made, without doing either: for -check-config. With
 * `replaced` it would be written by file_write, else by open(2). The reason is in `error`. */
bool file_check_write(const char *path, bool replaced, struct buffer *error);

/* For a new file that is to take the place of the one at `path`: writes `contents`, and gives it the
 * owner, the attributes and the mode that file_write would. False with the reason in errno. */
bool file_fill(int descriptor, const char *path, struct span contents, mode_t mode);

/* Writes all of it, and waits where need be. False with the reason in errno. */
bool descriptor_write(int descriptor, struct span bytes);

bool is_directory(const char *path);
/* Whether both paths lead to one file, by way of links, too. */
bool is_same_file(const char *path, const char *other);

/* Whether file_write would change neither the contents nor the mode. They may not be safe on the
 * disk. */
bool file_is_current(const char *path, struct span contents, mode_t mode);

/* For a reader that finds the file damaged: if a crash interrupted a write in place, and left a
 * copy of the new contents, appends "; ..." with the copy's name and what to do. */
void file_add_copy_hint(const char *path, struct buffer *error);

#endif
