/* Gets single files and directories onto their disk. Unlike syncfs(2), this does not wait for the
 * unwritten data of other programs, which can amount to gigabytes.
 *
 * A missing file is no error. Functions that return false append the reason to `error`. */
#ifndef CLI_FILE_SYNC_H
#define CLI_FILE_SYNC_H

#include "buffer.h"

/* Syncs the file at the absolute `path`, or its absence, and every directory that leads to it. A
 * symbolic link in the last component is not followed. */
bool file_sync(const char *path, struct buffer *error);

/* The same for each match of a glob(7) pattern, and for everything under a directory that matches. */
bool file_sync_matches(const char *pattern, struct buffer *error);

#endif
