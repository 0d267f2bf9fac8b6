/* A file that mirrors some state in memory, such as the tags or the keyring. A background thread
 * writes it, so a slow disk never stalls the event loop. Changes made during a write are combined
 * into the next one, and a failed write is retried. */
#ifndef OS_PERSISTENT_FILE_H
#define OS_PERSISTENT_FILE_H

#include <sys/types.h>

#include "buffer.h"
#include "loop.h"
#include "time_units.h"

/* How long shutdown waits for files to be saved. That is enough for a disk that is merely slow, and
 * less than the stop timeout of most service managers. */
#define PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS (10 * NANOSECONDS_PER_S)

/* The usual `retry_delay`: short enough for an operator who has freed disk space and is
 * watching. */
#define PERSISTENT_FILE_RETRY_DELAY_NS (10 * NANOSECONDS_PER_S)

/* A write is slow once a one-second timer has found it unfinished this many times. The elapsed time
 * would blame the disk for a stall of the whole process, which makes the timer fire only once. */
enum { SLOW_WRITE_TICKS = 2 };

struct persistent_file;

struct persistent_file_config {
    struct loop *loop;
    const char *path; /* copied */
    mode_t mode;      /* see file_write */
    size_t size_max;
    uint64_t retry_delay; /* nanoseconds from a failed write to the next attempt */
    void *context;
    /* Called when a write begins, to append the current contents to `out`, which holds at most
     * `size_max` bytes. Returns false if memory runs out. It may call persistent_file_save. */
    bool (*contents)(void *context, struct buffer *out);
    /* Called when a write has finished. `error` is NULL if the contents are safely on disk.
     * `changed` is set on the first failure after a success (or after the start), and on the first
     * success after a failure, which are the moments worth logging. */
    void (*written)(void *context, const char *error, bool changed);
    /* For persistent_file_restore; may be NULL. Returns whether reading the file would give the
     * same state as reading `contents`. It runs on the background thread. */
    bool (*is_equivalent)(const char *path, struct span contents);
};

/* Writes nothing until persistent_file_save is called. Returns NULL if memory runs out. */
struct persistent_file *persistent_file_new(const struct persistent_file_config *config);

/* Discards unsaved changes; call persistent_file_finish first to save them. Must not be called from
 * a callback. NULL is ignored. */
void persistent_file_free(struct persistent_file *file);

/* Marks the contents as changed. A write starts in the next loop turn, or after the one in
 * progress. */
void persistent_file_save(struct persistent_file *file);

/* Like persistent_file_save, for contents that were in effect before a change was rejected. The
 * file usually still has them, so a failed write counts as a success if `is_equivalent` holds. */
void persistent_file_restore(struct persistent_file *file);

/* For shutdown: writes any unsaved changes and blocks until they are on disk, or until `deadline`
 * on the loop_now clock. Calls `written` directly. Returns false and appends the reason to `error`
 * if changes could not be saved. */
bool persistent_file_finish(struct persistent_file *file, uint64_t deadline, struct buffer *error);

/* Returns whether there are changes that are waiting, being written, or could not be written. */
bool persistent_file_is_unsaved(const struct persistent_file *file);

/* Returns a message if the last write failed or the current one is unusually slow, and otherwise
 * NULL. It is valid until the next call or loop turn. */
const char *persistent_file_problem(struct persistent_file *file);

#endif
