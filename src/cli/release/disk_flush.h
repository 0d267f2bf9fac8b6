/* Gets what a release script has written onto the disk, so that a power cut cannot leave the machine
 * with a recorded version whose files are empty.
 *
 * A script can write anywhere, but sync(2) waits forever for any mount that hangs. So each local file
 * system is flushed by a process of its own, which can be abandoned.
 *
 * Before Linux 5.8, syncfs(2) reports no write errors, so a release may not have reached the disk. */
#ifndef CLI_DISK_FLUSH_H
#define CLI_DISK_FLUSH_H

#include "buffer.h"

struct disk_flush {
    const char *mounts; /* the path of the mount table */
    const char *script;
    int64_t timeout;       /* nanoseconds, for the root file system and that of the script */
    int64_t other_timeout; /* for the others, which may have nothing to do with the release */
};

/* Returns false with the reason in `error` if one of the first two fails or times out. For any other
 * file system, that only appends a line to `warnings`. */
bool disk_flush(const struct disk_flush *flush, struct buffer *warnings, struct buffer *error);

#endif
