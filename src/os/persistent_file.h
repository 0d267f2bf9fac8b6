/* A file that follows what the program holds in memory. Another thread writes it, so that a slow
 * disk delays nothing else. Changes that come meanwhile are written together. A write that fails is
 * repeated. */
#ifndef OS_PERSISTENT_FILE_H
#define OS_PERSISTENT_FILE_H

#include <sys/types.h>

#include "buffer.h"
#include "loop.h"

/* How long the end of a program waits for each file. A disk that is only slow is done by then, and
 * most service managers are still patient. */
#define PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS UINT64_C(10000000000)

/* For `retry_delay`: soon enough for an operator who has made room and waits. */
#define PERSISTENT_FILE_RETRY_DELAY_NS UINT64_C(10000000000)

struct persistent_file;

struct persistent_file_config {
    struct loop *loop;
    const char *path; /* copied */
    mode_t mode;      /* see file_write */
    size_t size_max;
    uint64_t retry_delay; /* nanoseconds after a failure */
    void *context;
    /* A write begins: appends the contents as they are now. False when memory is out. It may ask
     * for another write. */
    bool (*contents)(void *context, struct buffer *out);
    /* It has ended. `error` is NULL when what `contents` gave is safe on the disk. `news`: it did
     * not end as the write before it, or as the first one should. */
    void (*written)(void *context, const char *error, bool news);
};

/* NULL when memory is out. */
struct persistent_file *persistent_file_new(const struct persistent_file_config *config);

/* What has not been written is lost: see persistent_file_finish. NULL is ignored. Not for the callbacks.
 */
void persistent_file_free(struct persistent_file *file);

/* There are new contents: they are written from the next turn of the loop on, or after the write
 * under way. */
void persistent_file_save(struct persistent_file *file);

/* For the end of the program: writes what is unsaved, and waits for the disk until `deadline`
 * (loop_now's time) at the latest; `written` is called from here. False when contents are lost,
 * with the reason in `error`. */
bool persistent_file_finish(struct persistent_file *file, uint64_t deadline, struct buffer *error);

/* Whether a write is under way. */
bool persistent_file_is_writing(const struct persistent_file *file);

/* Whether contents wait for a write, are being written, or could not be written. */
bool persistent_file_is_unsaved(const struct persistent_file *file);

/* For people: why the file lacks contents, when the last write failed or takes unusually long; else
 * NULL. Borrowed until the next call or turn of the loop. */
const char *persistent_file_problem(struct persistent_file *file);

#endif
