/* The file behind a member's snapshot (Serf specification, section 8; the lines are snapshot.h's).
 *
 * The lines of one turn of the loop are written together, in the next one: a process that is killed
 * loses hardly anything. A file that has grown too much is written anew, and renamed over the old
 * one. If the disk is full or the directory is gone, the log says so once; the file is
 * rewritten as soon as that works, which is tried every half minute, and at the end. */
#ifndef NODE_SNAPSHOT_FILE_H
#define NODE_SNAPSHOT_FILE_H

#include "effect.h"
#include "loop.h"
#include "measurements.h"
#include "snapshot.h"

/* How long urgent lines hold up the loop in each second, at most. */
#define SNAPSHOT_WAIT_BUDGET_NS UINT64_C(100000000)

struct snapshot_file;

struct snapshot_file_callbacks {
    void *context;
    /* Appends the whole snapshot, anew (serf_write_snapshot). False when memory is out. */
    bool (*write_anew)(void *context, struct buffer *out);
    void (*log)(void *context, enum log_level level, const char *text);
    struct measurements *compact_times; /* nanoseconds of each rewrite */
};

/* Opens or creates the file, mode 0644, reads it into `snapshot`, and cuts off a torn last line.
 * NULL with an error such as "failed to open snapshot: open PATH: permission denied". */
struct snapshot_file *snapshot_file_open(struct loop *loop, const char *path,
                                         bool rejoin_after_leave,
                                         const struct snapshot_file_callbacks *callbacks,
                                         struct snapshot *snapshot, struct buffer *error);

/* Whether the file could be opened or created, with the same reason, and without doing either. */
bool snapshot_file_check(const char *path, struct buffer *error);

/* `urgent`: the call returns when the lines are in the file, unless SNAPSHOT_WAIT_BUDGET_NS is used up. */
void snapshot_file_append(struct snapshot_file *file, struct span lines, bool urgent);

/* Writes and syncs what is left within PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS; may call back. NULL is ignored. */
void snapshot_file_close(struct snapshot_file *file);

/* For people: why the file lacks lines at present, else NULL. Borrowed until the next call. */
const char *snapshot_file_problem(struct snapshot_file *file);

#endif
