/* Makes what has been written to a file durable, about once per second at most.
 *
 * It has a thread and a descriptor of its own, so a slow sync delays neither the event loop nor
 * further writes to the file. */
#ifndef OS_FILE_SYNCER_H
#define OS_FILE_SYNCER_H

#include "loop.h"
#include "time_units.h"

#define FILE_SYNC_INTERVAL_NS NANOSECONDS_PER_S /* between the starts of two syncs */

struct file_syncer;

/* Called from the loop, or from file_syncer_wait, with the errno of a failed sync. */
typedef void file_sync_failed(void *context, int error_number);

/* `path` is copied, and opened anew for each sync. Returns NULL if threads, memory or descriptors
 * run out. */
struct file_syncer *file_syncer_new(struct loop *loop, const char *path, file_sync_failed *failed,
                                    void *context);

/* Does not wait for a sync in progress. NULL is ignored. */
void file_syncer_free(struct file_syncer *syncer);

/* Syncs all that has been written so far, as soon as the interval allows. */
void file_syncer_request(struct file_syncer *syncer);

/* Carries out a request regardless of the interval, and blocks until it is complete or until
 * `deadline` on the loop_now clock. */
void file_syncer_wait(struct file_syncer *syncer, uint64_t deadline);

#endif
