/* A rate-limited fdatasync on a background thread (see file_syncer.h). */
#include "file_syncer.h"

#include "background.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The thread uses `path` and `error_number`, and frees the struct if it outlives its owner. */
struct file_syncer {
    struct background *thread;
    struct loop_timer timer; /* starts the next sync */
    file_sync_failed *failed;
    void *context;
    bool requested, busy;
    uint64_t next_at; /* the earliest start of the next sync */
    int error_number; /* of the last sync, or 0 */
    char path[];
};

/* A file that is gone is the writer's to report. EINVAL means that it is not on a disk. */
static void sync_file(void *context)
{
    struct file_syncer *syncer = context;
    int descriptor = open(syncer->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    syncer->error_number = descriptor < 0 && errno != ENOENT ? errno : 0;
    if (descriptor < 0)
        return;
    if (fdatasync(descriptor) != 0 && errno != EINVAL)
        syncer->error_number = errno;
    close(descriptor);
}

static void begin_sync(void *context)
{
    struct file_syncer *syncer = context;
    loop_timer_cancel(&syncer->timer);
    syncer->requested = false;
    syncer->busy = true;
    syncer->next_at = loop_now() + FILE_SYNC_INTERVAL_NS;
    background_run(syncer->thread);
}

static void end_sync(void *context)
{
    struct file_syncer *syncer = context;
    syncer->busy = false;
    if (syncer->requested)
        loop_timer_set(&syncer->timer, syncer->next_at);
    if (syncer->error_number != 0)
        syncer->failed(syncer->context, syncer->error_number);
}

void file_syncer_request(struct file_syncer *syncer)
{
    bool is_planned = syncer->requested || syncer->busy;
    syncer->requested = true;
    if (is_planned)
        return;
    if (loop_now() >= syncer->next_at)
        begin_sync(syncer);
    else
        loop_timer_set(&syncer->timer, syncer->next_at);
}

void file_syncer_wait(struct file_syncer *syncer, uint64_t deadline)
{
    while (syncer->busy || syncer->requested) {
        if (!syncer->busy)
            begin_sync(syncer);
        if (!background_wait(syncer->thread, deadline))
            return;
        end_sync(syncer);
    }
}

struct file_syncer *file_syncer_new(struct loop *loop, const char *path, file_sync_failed *failed,
                                    void *context)
{
    size_t path_size = strlen(path) + 1;
    struct file_syncer *syncer = calloc(1, sizeof *syncer + path_size);
    if (!syncer)
        return NULL;
    memcpy(syncer->path, path, path_size);
    syncer->failed = failed;
    syncer->context = context;
    if (loop_timer_init(&syncer->timer, loop, begin_sync, syncer))
        syncer->thread = background_new(loop, sync_file, end_sync, syncer);
    if (syncer->thread)
        return syncer;
    file_syncer_free(syncer);
    return NULL;
}

void file_syncer_free(struct file_syncer *syncer)
{
    if (!syncer)
        return;
    loop_timer_fini(&syncer->timer);
    if (background_free(syncer->thread, free))
        free(syncer);
}
