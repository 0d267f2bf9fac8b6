/* The snapshot file (Serf specification, section 8). snapshot.h defines its lines; this module does
 * the I/O.
 *
 * The lines of one loop turn are appended together in the next, so a killed process loses almost
 * nothing. A file that has grown too large is compacted: rewritten and renamed over the old one. If
 * the disk is full or the directory is gone, that is logged once, and a rewrite is attempted every
 * 30 seconds and at shutdown. The last attempt overwrites the file in place if it has to. */
#ifndef NODE_SNAPSHOT_FILE_H
#define NODE_SNAPSHOT_FILE_H

#include "effect.h"
#include "loop.h"
#include "measurements.h"
#include "snapshot.h"
#include "time_units.h"

/* The longest that urgent appends may block the loop in each second. */
#define SNAPSHOT_WAIT_BUDGET_NS (100 * NANOSECONDS_PER_MS)

struct snapshot_file;

struct snapshot_file_callbacks {
    void *context;
    /* Appends a complete, compacted snapshot (serf_write_snapshot). Returns false if memory runs
     * out. */
    bool (*write_compacted)(void *context, struct buffer *out);
    bool (*has_left)(void *context); /* whether the member has begun to leave; may be NULL */
    void (*log)(void *context, enum log_level level, const char *text);
    struct measurements *compact_times; /* receives the nanoseconds of each compaction */
};

/* Opens or creates the file with mode 0644, reads it into `snapshot`, and truncates a torn last
 * line. On failure, returns NULL and appends an error such as "failed to open snapshot: open PATH:
 * permission denied", with the code ERROR_SNAPSHOT_UNUSABLE. A full disk is not a failure. */
struct snapshot_file *snapshot_file_open(struct loop *loop, const char *path,
                                         bool rejoin_after_leave,
                                         const struct snapshot_file_callbacks *callbacks,
                                         struct snapshot *snapshot, struct buffer *error);

/* Returns whether the file could be opened or created, without doing either. Fails like
 * snapshot_file_open. */
bool snapshot_file_check(const char *path, struct buffer *error);

/* Queues complete lines. With `urgent`, blocks until they have been written to the file, unless
 * SNAPSHOT_WAIT_BUDGET_NS is used up, and has them synced in the background (file_syncer.h).
 * Lines about peers are synced too, or a power cut after a join could split the cluster. */
void snapshot_file_append(struct snapshot_file *file, struct span lines, bool urgent);

/* Blocks until the queued lines have been written, like an urgent snapshot_file_append. With
 * `syncs`, it also waits for the sync of the urgent ones, within a second budget of that size. */
void snapshot_file_write_now(struct snapshot_file *file, bool syncs);

/* Frees the object without writing the queued lines. NULL is ignored. */
void snapshot_file_discard(struct snapshot_file *file);

/* Writes and syncs the remaining lines, waiting at most PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS, and
 * frees the object. It may call the callbacks. NULL is ignored. */
void snapshot_file_close(struct snapshot_file *file);

/* Returns a message if the file is out of date because a write failed or is slow, and otherwise
 * NULL. It is valid until the next call. */
const char *snapshot_file_problem(struct snapshot_file *file);

#endif
