/* A persistent file and its background writer.
 *
 * Only one write runs at a time, always with the latest contents, so the file never reverts to an
 * older state. Contents that the previous write saved are not written again. A command that timed
 * out on a slow disk therefore succeeds when it is repeated. */
#include "persistent_file.h"

#include "background.h"
#include "files.h"
#include "time_units.h"

#include <assert.h>
#include <stdlib.h>

enum { ERROR_SIZE_MAX = 8192 };

static const char out_of_memory[] = "out of memory";

/* One write. The worker thread owns it while the write is in progress. */
struct write_job {
    struct persistent_file *file; /* for the loop's thread only */
    char *path;
    mode_t mode;
    struct buffer contents, error;
    bool saved_before; /* the previous write succeeded, so the file is synced */
    bool (*is_equivalent)(const char *path, struct span contents); /* only when restoring */
    bool done;
};

struct persistent_file {
    struct persistent_file_config config;
    char *path;              /* owned */
    struct loop_timer timer; /* starts the next write, or notices a slow one */
    bool saved;              /* the last write succeeded */
    bool unsaved;            /* the latest contents are not being written, or their write failed */
    bool restoring;          /* the latest request was persistent_file_restore */
    struct buffer problem;   /* why the last write failed; empty if it succeeded */
    struct background *background; /* the worker of the write in progress, or NULL */
    struct write_job *job;         /* the write in progress, or NULL */
    unsigned ticks;                /* of the timer during that write */
};

/* --- one write --- */

static void free_job(void *context)
{
    struct write_job *job = context;
    if (!job)
        return;
    buffer_wipe(&job->contents); /* it may hold keys */
    buffer_fini(&job->error);
    free(job->path);
    free(job);
}

static void work(void *context)
{
    struct write_job *job = context;
    struct span contents = buffer_span(&job->contents);
    job->done = (job->saved_before && file_is_current(job->path, contents, job->mode)) ||
                file_write(job->path, contents, job->mode, &job->error) ||
                (job->is_equivalent && job->is_equivalent(job->path, contents));
}

/* Captures the current contents. Returns NULL if memory runs out. */
static struct write_job *make_job(struct persistent_file *file)
{
    struct write_job *job = calloc(1, sizeof *job);
    if (!job)
        return NULL;
    buffer_init(&job->contents, file->config.size_max);
    buffer_init(&job->error, ERROR_SIZE_MAX);
    job->file = file;
    job->mode = file->config.mode;
    job->saved_before = file->saved;
    job->is_equivalent = file->restoring ? file->config.is_equivalent : NULL;
    job->path = strdup(file->path);
    if (job->path && file->config.contents(file->config.context, &job->contents) &&
        !job->contents.failed)
        return job;
    free_job(job);
    return NULL;
}

/* --- scheduling writes --- */

static void end_write(struct persistent_file *file, const char *error)
{
    bool failed_before = file->problem.size > 0;
    bool newer = file->unsaved;
    buffer_reset(&file->problem);
    if (error)
        buffer_append_text(&file->problem, error);
    file->unsaved = newer || error;
    file->saved = !error;
    if (file->unsaved)
        loop_timer_set(&file->timer, loop_now() + (newer ? 0 : file->config.retry_delay));
    else
        loop_timer_cancel(&file->timer);
    file->config.written(file->config.context, error, failed_before != (error != NULL));
}

static void on_written(void *context)
{
    struct write_job *job = context;
    struct persistent_file *file = job->file;
    background_free(file->background, NULL);
    file->background = NULL;
    file->job = NULL;
    end_write(file, job->done ? NULL : buffer_text(&job->error));
    free_job(job);
}

/* Starts a write. Returns false if memory runs out. */
static bool start(struct persistent_file *file)
{
    file->unsaved = false;
    file->ticks = 0;
    file->job = make_job(file);
    /* The `contents` callback may have armed the timer, but the next write must wait for this
     * one. */
    loop_timer_set(&file->timer, loop_now() + NANOSECONDS_PER_S);
    if (!file->job)
        return false;
    file->background = background_new(file->config.loop, work, on_written, file->job);
    if (file->background)
        background_run(file->background);
    else /* without a thread, blocking the loop is better than not saving */
        work(file->job);
    return true;
}

static void on_timer(void *context)
{
    struct persistent_file *file = context;
    if (file->job) {
        if (++file->ticks < SLOW_WRITE_TICKS)
            loop_timer_set(&file->timer, loop_now() + NANOSECONDS_PER_S);
        return;
    }
    if (!start(file))
        end_write(file, out_of_memory);
    else if (!file->background)
        on_written(file->job);
}

void persistent_file_save(struct persistent_file *file)
{
    file->unsaved = true;
    file->restoring = false;
    if (!file->background)
        loop_timer_set(&file->timer, loop_now());
}

void persistent_file_restore(struct persistent_file *file)
{
    persistent_file_save(file);
    file->restoring = true;
}

/* --- shutdown --- */

/* Returns false if the write is still running at the deadline. No further write may start then,
 * because the abandoned one could overwrite it. */
static bool wait_for_write(struct persistent_file *file, uint64_t deadline)
{
    struct write_job *job = file->job;
    if (file->background && !background_wait(file->background, deadline)) {
        if (background_free(file->background, free_job))
            free_job(job);
        file->background = NULL;
        file->job = NULL;
        end_write(file, "the disk does not answer");
        return false;
    }
    on_written(job);
    return true;
}

bool persistent_file_finish(struct persistent_file *file, uint64_t deadline, struct buffer *error)
{
    bool ended = !file->job || wait_for_write(file, deadline);
    if (ended && file->unsaved) {
        if (start(file))
            wait_for_write(file, deadline);
        else
            end_write(file, out_of_memory);
    }
    loop_timer_cancel(&file->timer);
    if (file->unsaved)
        buffer_append_span(error, buffer_span(&file->problem));
    return !file->unsaved;
}

/* --- lifecycle and status --- */

struct persistent_file *persistent_file_new(const struct persistent_file_config *config)
{
    assert(config->path && config->contents && config->written);
    struct persistent_file *file = calloc(1, sizeof *file);
    if (!file)
        return NULL;
    file->config = *config;
    buffer_init(&file->problem, ERROR_SIZE_MAX);
    file->path = strdup(config->path);
    if (file->path && loop_timer_init(&file->timer, config->loop, on_timer, file))
        return file;
    free(file->path);
    free(file);
    return NULL;
}

void persistent_file_free(struct persistent_file *file)
{
    if (!file)
        return;
    if (background_free(file->background, free_job))
        free_job(file->job);
    loop_timer_fini(&file->timer);
    buffer_fini(&file->problem);
    free(file->path);
    free(file);
}

bool persistent_file_is_unsaved(const struct persistent_file *file)
{
    return file->job || file->unsaved;
}

const char *persistent_file_problem(struct persistent_file *file)
{
    if (file->problem.size > 0)
        return buffer_text(&file->problem);
    return file->job && file->ticks >= SLOW_WRITE_TICKS ? "the disk is slow" : NULL;
}
