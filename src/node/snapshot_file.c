/* Snapshot I/O. After startup, only a background thread touches the disk, so that a hung disk
 * cannot make the member miss probes. The loop gives that thread one job at a time, with the lines
 * that have accumulated since the previous one. */
#include "snapshot_file.h"

#include "background.h"
#include "file_syncer.h"
#include "files.h"
#include "persistent_file.h"
#include "system_error.h"
#include "time_units.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    FILE_MODE = 0644,
    PENDING_MAX = 16 * 1024 * 1024,    /* bytes waiting to be written */
    FILE_SIZE_MAX = 512 * 1024 * 1024, /* the largest file that is read */
    COMPACT_MIN = 128 * 1024,          /* a smaller file is never compacted */
    LINE_SIZE_TYPICAL = 128, /* estimates the compacted size before the first compaction */
    COMPACT_FACTOR = 2,      /* compact at this multiple of the compacted size */
    REASON_SIZE_MAX = 1024,
    WAIT_SHARE = NANOSECONDS_PER_S / SNAPSHOT_WAIT_BUDGET_NS,
};

static const uint64_t retry_delay = 30 * NANOSECONDS_PER_S;
/* The file's modification time tells the next start how long the member was down. It is touched
 * regularly, so that this also works after months without any change to record. */
static const uint64_t touch_interval = 300 * NANOSECONDS_PER_S;

/* The state of the file on disk. The background thread owns it during a job. */
struct disk {
    struct snapshot_file *file; /* for the loop's thread only */
    char *path;
    int descriptor;             /* -1 if appending is impossible until the next rewrite */
    mode_t mode;                /* to recreate the file with, if it is removed */
    bool at_path;               /* `path` named this file when it was opened */
    struct buffer stale_reason; /* why lines are missing until the next rewrite; or empty */
    struct buffer lines;        /* to append; if empty, the file is only touched */
    bool rewrites;              /* then replace the file with `compacted` */
    struct buffer compacted;
    struct buffer error; /* why the rewrite failed; or empty */
    bool syncs;
    bool rescues;    /* the last job: if the rewrite fails, overwrite the file in place */
    bool may_forget; /* if that fails too, an empty file is better than the old one */
    int sync_error;  /* errno, or 0 */
};

struct snapshot_file {
    struct snapshot_file_callbacks callbacks;
    struct loop *loop;
    struct disk *disk;
    struct background *thread;  /* NULL before the first job, or if it cannot be created */
    struct file_syncer *syncer; /* NULL before the first sync, or if it cannot be created */
    struct loop_timer timer;    /* starts the next job, or reports a slow one */
    bool rejoins;               /* rejoin_after_leave */
    bool busy;                  /* a job is in progress */
    unsigned ticks;             /* of the timer during that job */
    uint64_t began;             /* when the last job began */
    uint64_t waited_until;      /* the budget for waiting for writes is spent up to this time */
    uint64_t synced_until;      /* likewise for syncs */
    bool needs_sync, job_needs_sync; /* for the pending lines, and for those of the job */
    uint64_t rewrite_at;             /* when to rewrite the file; TIMER_NEVER if not needed */
    bool rewrite_failed;             /* the last rewrite failed */
    uint64_t size, compact_at;       /* bytes */
    struct buffer pending;           /* lines for the next job */
    struct buffer problem;           /* the loop's copy of stale_reason, already logged */
};

static void log_error(struct snapshot_file *file, const char *before, const char *reason)
{
    BUFFER(line, 2048);
    buffer_printf(&line, "%s%s", before, reason);
    file->callbacks.log(file->callbacks.context, LOG_LEVEL_ERR, buffer_text(&line));
}

static void log_info(struct snapshot_file *file, const char *text)
{
    file->callbacks.log(file->callbacks.context, LOG_LEVEL_INFO, text);
}

/* --- on the background thread --- */

static void close_descriptor(struct disk *disk)
{
    if (disk->descriptor >= 0)
        close(disk->descriptor);
    disk->descriptor = -1;
}

/* Returns whether the path still names our open file. If the file was removed or replaced, appended
 * lines would be lost without any error. */
static bool is_in_place(const struct disk *disk)
{
    struct stat there, ours;
    return stat(disk->path, &there) == 0 && fstat(disk->descriptor, &ours) == 0 &&
           there.st_dev == ours.st_dev && there.st_ino == ours.st_ino;
}

static void mark_stale(struct disk *disk, const char *operation, const char *reason)
{
    if (disk->stale_reason.size == 0)
        buffer_printf(&disk->stale_reason, "%s %s: %s", operation, disk->path, reason);
}

/* A failed write may leave half a line, so nothing more is appended until the file is rewritten. */
static void append_lines(struct disk *disk)
{
    if (disk->lines.size == 0) {
        futimens(disk->descriptor, NULL);
    } else if (!descriptor_write(disk->descriptor, buffer_span(&disk->lines))) {
        mark_stale(disk, "write", system_error_text(errno));
        close_descriptor(disk);
    } else if (disk->at_path && !is_in_place(disk)) {
        mark_stale(disk, "write", "the file was removed or replaced");
    }
}

/* Replaces the file, and returns false if the old one is still there. A file that we may replace
 * but not open for writing is kept current by periodic rewrites. */
static bool rewrite(struct disk *disk)
{
    mode_t mode = access(disk->path, F_OK) == 0 ? FILE_MODE : disk->mode;
    if (disk->error.size > 0 ||
        !file_write(disk->path, buffer_span(&disk->compacted), mode, &disk->error))
        return false;
    close_descriptor(disk);
    buffer_reset(&disk->stale_reason);
    disk->descriptor = open(disk->path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (disk->descriptor < 0)
        mark_stale(disk, "open", system_error_text(errno));
    disk->at_path = is_in_place(disk);
    return true;
}

static bool overwrite(int descriptor, struct span contents)
{
    return lseek(descriptor, 0, SEEK_SET) == 0 && descriptor_write(descriptor, contents) &&
           ftruncate(descriptor, (off_t)contents.size) == 0 && fsync(descriptor) == 0;
}

/* Saves the state on a full disk, where there is no room for a second file. Overwriting is not
 * atomic, but it needs no space, except on a copy-on-write file system or if the file has to grow.
 * A member that has left then gives up the old contents to free their space, because they would
 * make it rejoin and repeat events. */
static bool rescue(struct disk *disk)
{
    struct span contents = buffer_span(&disk->compacted);
    struct stat status;
    int descriptor = disk->compacted.failed ? -1 : open(disk->path, O_WRONLY | O_CLOEXEC);
    if (descriptor < 0)
        return false;
    bool fits = fstat(descriptor, &status) == 0 && contents.size <= (uint64_t)status.st_size;
    bool saved = fits && overwrite(descriptor, contents);
    if (!saved && disk->may_forget && ftruncate(descriptor, 0) == 0) {
        saved = overwrite(descriptor, contents);
        if (!saved && ftruncate(descriptor, 0) == 0)
            fsync(descriptor);
    }
    close(descriptor);
    if (saved) {
        buffer_reset(&disk->error);
        buffer_reset(&disk->stale_reason);
    }
    return saved;
}

/* Appends before it rewrites, so that the old file is complete if the rewrite fails. */
static void work(void *context)
{
    struct disk *disk = context;
    if (disk->descriptor >= 0)
        append_lines(disk);
    bool is_synced =
        disk->rewrites &&
        (rewrite(disk) || (disk->rescues && disk->stale_reason.size > 0 && rescue(disk)));
    if (disk->syncs && !is_synced && disk->descriptor >= 0 && fsync(disk->descriptor) != 0)
        disk->sync_error = errno;
}

static void free_disk(void *context)
{
    struct disk *disk = context;
    close_descriptor(disk);
    buffer_fini(&disk->stale_reason);
    buffer_fini(&disk->lines);
    buffer_fini(&disk->compacted);
    buffer_fini(&disk->error);
    free(disk->path);
    free(disk);
}

/* --- jobs --- */

static void set_threshold(struct snapshot_file *file, uint64_t needed)
{
    file->compact_at = needed * COMPACT_FACTOR;
    if (file->compact_at < COMPACT_MIN)
        file->compact_at = COMPACT_MIN;
}

/* Logs a failure once when it begins, and once when it is over. */
static void report_result(struct snapshot_file *file)
{
    struct disk *disk = file->disk;
    bool was_failing = file->problem.size > 0 || file->rewrite_failed;
    if (disk->stale_reason.size > 0 && file->problem.size == 0) {
        BUFFER(text, 2 * REASON_SIZE_MAX);
        buffer_printf(&text, "%s; trying again in 30s", buffer_text(&disk->stale_reason));
        log_error(file, "Failed to update snapshot: ", buffer_text(&text));
    } else if (disk->error.size > 0 && !was_failing) {
        log_error(file, "Compaction failed, will reattempt after 30s: ", buffer_text(&disk->error));
    }
    buffer_reset(&file->problem);
    buffer_append_span(&file->problem, buffer_span(&disk->stale_reason));
    if (disk->rewrites)
        file->rewrite_failed = disk->error.size > 0;
    if (was_failing && file->problem.size == 0 && !file->rewrite_failed)
        log_info(file, "Snapshot is being kept again");
}

static void plan_next_job(struct snapshot_file *file)
{
    uint64_t touch_at = file->began + touch_interval;
    uint64_t at = file->rewrite_at < touch_at ? file->rewrite_at : touch_at;
    loop_timer_set(&file->timer, file->pending.size > 0 ? loop_now() : at);
}

/* The kernel may have dropped the lines that it could not write, so the file is rewritten. */
static void on_sync_failed(void *context, int error_number)
{
    struct snapshot_file *file = context;
    if (file->rewrite_at != TIMER_NEVER)
        return;
    log_error(file, "failed to sync snapshot: ", system_error_text(error_number));
    file->rewrite_at = loop_now() + retry_delay;
    if (!file->busy)
        plan_next_job(file);
}

static void request_sync(struct snapshot_file *file)
{
    if (!file->syncer)
        file->syncer = file_syncer_new(file->loop, file->disk->path, on_sync_failed, file);
    if (file->syncer)
        file_syncer_request(file->syncer);
}

static void end_job(void *context)
{
    struct disk *disk = context;
    struct snapshot_file *file = disk->file;
    file->busy = false;
    file->size += disk->lines.size;
    if (disk->rewrites && disk->error.size == 0) {
        file->size = disk->compacted.size;
        set_threshold(file, file->size);
        measure(file->callbacks.compact_times, loop_now() - file->began);
    }
    if (file->job_needs_sync && !disk->syncs)
        request_sync(file);
    report_result(file);
    if (file->rewrite_at == TIMER_NEVER &&
        (disk->stale_reason.size > 0 || file->rewrite_failed || file->size > file->compact_at))
        file->rewrite_at = loop_now() + (disk->rewrites ? retry_delay : 0);
    buffer_fini(&disk->lines);
    buffer_fini(&disk->compacted);
    plan_next_job(file);
}

/* Starts a job with the pending lines. Lines that arrive later are appended after any rewrite. */
static void begin_job(struct snapshot_file *file, bool rewrites)
{
    struct disk *disk = file->disk;
    file->busy = true;
    file->ticks = 0;
    file->began = loop_now();
    file->job_needs_sync = file->needs_sync;
    file->needs_sync = false;
    disk->lines = file->pending;
    buffer_init(&file->pending, PENDING_MAX);
    buffer_init(&disk->compacted, FILE_SIZE_MAX);
    buffer_reset(&disk->error);
    disk->rewrites = rewrites;
    if (rewrites) {
        file->rewrite_at = TIMER_NEVER;
        if (!file->callbacks.write_compacted(file->callbacks.context, &disk->compacted))
            buffer_append_text(&disk->error, "out of memory");
    }
    loop_timer_set(&file->timer, file->began + NANOSECONDS_PER_S);
    if (!file->thread)
        file->thread = background_new(file->loop, work, end_job, disk);
    if (file->thread) {
        background_run(file->thread);
    } else { /* without a thread, blocking the loop is better than not saving */
        work(disk);
        end_job(disk);
    }
}

/* Returns false if a job is still running at the deadline. */
static bool wait_for_job(struct snapshot_file *file, uint64_t deadline)
{
    if (file->busy && background_wait(file->thread, deadline))
        end_job(file->disk);
    return !file->busy;
}

/* A rewrite starts only here, between calls of the core. The compacted snapshot reflects everything
 * that the core knows, and in the middle of a call, lines for some of that may still be queued. */
static void on_timer(void *context)
{
    struct snapshot_file *file = context;
    if (!file->busy)
        begin_job(file, file->rewrite_at <= loop_now());
    else if (++file->ticks < SLOW_WRITE_TICKS)
        loop_timer_set(&file->timer, loop_now() + NANOSECONDS_PER_S);
    else if (!wait_for_job(file, 0))
        log_error(file,
                  "The snapshot lags behind, because the disk does not answer; move snapshot_path "
                  "to another disk: ",
                  file->disk->path);
}

/* Returns how long a wait that begins now may last. A token bucket limits the waiting to a share of
 * each second, so neither a slow disk nor a flood of events can stall the loop. */
static uint64_t budget_deadline(uint64_t *spent_until, uint64_t now)
{
    if (*spent_until + NANOSECONDS_PER_S < now)
        *spent_until = now - NANOSECONDS_PER_S;
    return now + (now > *spent_until ? now - *spent_until : 0) / WAIT_SHARE;
}

/* Blocks until the pending lines are written, within the budget. */
static void write_urgently(struct snapshot_file *file)
{
    uint64_t begin = loop_now(), deadline = budget_deadline(&file->waited_until, begin);
    if (file->busy && begin > file->began + SNAPSHOT_WAIT_BUDGET_NS) /* the disk hangs */
        deadline = 0;
    if (wait_for_job(file, deadline)) {
        begin_job(file, false);
        wait_for_job(file, deadline);
    }
    file->waited_until += (loop_now() - begin) * WAIT_SHARE;
}

void snapshot_file_append(struct snapshot_file *file, struct span lines, bool urgent)
{
    assert(file);
    /* The disk is stuck; a rewrite replaces them. */
    if (!buffer_append_span(&file->pending, lines)) {
        buffer_reset(&file->pending);
        file->rewrite_at = loop_now();
    }
    file->needs_sync = file->needs_sync || urgent || snapshot_record_is_about_peers(lines);
    if (urgent)
        write_urgently(file);
    else if (!file->busy && file->pending.size <= lines.size)
        plan_next_job(file); /* the job also takes later lines of this turn */
}

void snapshot_file_write_now(struct snapshot_file *file, bool syncs)
{
    if (file->busy || file->pending.size > 0)
        write_urgently(file);
    if (!syncs || !file->syncer)
        return;
    uint64_t begin = loop_now();
    file_syncer_wait(file->syncer, budget_deadline(&file->synced_until, begin));
    file->synced_until += (loop_now() - begin) * WAIT_SHARE;
}

const char *snapshot_file_problem(struct snapshot_file *file)
{
    if (file->problem.size > 0)
        return buffer_text(&file->problem);
    return file->busy && file->ticks >= SLOW_WRITE_TICKS ? "the disk is slow" : NULL;
}

/* --- opening and closing --- */

/* A full disk does not prevent the start. The file is rewritten when there is space again. */
static bool postpone_if_full(struct disk *disk, const char *operation)
{
    if (!is_lack_of_space(errno))
        return false;
    mark_stale(disk, operation, system_error_text(errno));
    close_descriptor(disk);
    return true;
}

static bool open_file(struct disk *disk, struct buffer *contents, struct buffer *error)
{
    disk->descriptor = open(disk->path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, FILE_MODE);
    /* Unlike open, file_write ignores the umask, so remember the mode that the file has now. */
    struct stat status;
    bool known = disk->descriptor >= 0 && fstat(disk->descriptor, &status) == 0;
    disk->mode = known ? status.st_mode & FILE_MODE : FILE_MODE;
    if (disk->descriptor >= 0)
        return file_read(disk->path, contents, error);
    if (postpone_if_full(disk, "open"))
        return file_is_absent(disk->path) || file_read(disk->path, contents, error);
    return buffer_refuse(error, "failed to open snapshot: open %s: %s", disk->path,
                         system_error_text(errno));
}

static void log_restore(struct snapshot_file *file, const struct snapshot *snapshot)
{
    BUFFER(text, 1024);
    for (uint32_t i = 0; i < snapshot->leaves_ignored; i++)
        log_info(file, "Ignoring previous leave in snapshot");
    if (snapshot->peers_forgotten > 1 &&
        snapshot->peer_count <= 1) /* the local member is one of the peers */
        log_info(file,
                 "Not rejoining from the snapshot after a leave; rejoin_after_leave (-rejoin) "
                 "does so");
    buffer_printf(&text, "%u in %s, starting at line %u; skipping them", snapshot->bad_lines,
                  file->disk->path, snapshot->first_bad_line);
    if (snapshot->bad_lines > 0)
        log_error(file, "Unrecognized snapshot lines: ", buffer_text(&text));
}

/* Returns the nanoseconds since the file was last written, or 0 if that lies in the future. */
static uint64_t file_age(const struct stat *status)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t seconds = (int64_t)now.tv_sec - (int64_t)status->st_mtim.tv_sec;
    if (seconds < 0 || seconds > INT32_MAX)
        return 0;
    int64_t age = seconds * (int64_t)NANOSECONDS_PER_S + now.tv_nsec - status->st_mtim.tv_nsec;
    return age > 0 ? (uint64_t)age : 0;
}

/* Reads the file. A torn last line is truncated, or the next append would be joined to it. */
static bool load(struct disk *disk, bool rejoin, struct snapshot *snapshot, struct buffer *error)
{
    BUFFER(contents, FILE_SIZE_MAX);
    struct stat status;
    if (!open_file(disk, &contents, error))
        return false;
    bool dated = fstat(disk->descriptor, &status) == 0;
    if (!snapshot_read(snapshot, buffer_span(&contents), rejoin))
        return buffer_refuse(error, "out of memory");
    bool is_torn = disk->descriptor >= 0 && snapshot->complete_bytes < contents.size;
    if (is_torn && ftruncate(disk->descriptor, (off_t)snapshot->complete_bytes) != 0 &&
        !postpone_if_full(disk, "truncate"))
        return buffer_refuse(error, "truncate %s: %s", disk->path, system_error_text(errno));
    snapshot->ended_by = dated ? (uint64_t)status.st_mtime + touch_interval / NANOSECONDS_PER_S : 0;
    snapshot->age = dated ? file_age(&status) : 0;
    disk->at_path = is_in_place(disk);
    return true;
}

bool snapshot_file_check(const char *path, struct buffer *error)
{
    size_t start = error->size;
    if (file_check_write(path, false, error))
        return true;
    error->code = ERROR_SNAPSHOT_UNUSABLE;
    return buffer_introduce(error, start, "failed to open snapshot: ");
}

static void free_file(struct snapshot_file *file)
{
    file_syncer_free(file->syncer);
    if (background_free(file->thread, free_disk))
        free_disk(file->disk);
    loop_timer_fini(&file->timer);
    buffer_fini(&file->pending);
    buffer_fini(&file->problem);
    free(file);
}

/* Returns NULL if memory runs out. */
static struct snapshot_file *new_file(struct loop *loop, const char *path)
{
    struct snapshot_file *file = malloc(sizeof *file);
    struct disk *disk = file ? malloc(sizeof *disk) : NULL;
    if (!disk) {
        free(file);
        return NULL;
    }
    *file = (struct snapshot_file){
        .loop = loop, .disk = disk, .began = loop_now(), .rewrite_at = TIMER_NEVER};
    *disk = (struct disk){.file = file, .path = strdup(path), .descriptor = -1};
    buffer_init(&file->pending, PENDING_MAX);
    buffer_init(&file->problem, REASON_SIZE_MAX);
    buffer_init(&disk->stale_reason, REASON_SIZE_MAX);
    buffer_init(&disk->error, REASON_SIZE_MAX);
    if (disk->path && loop_timer_init(&file->timer, loop, on_timer, file))
        return file;
    free_file(file);
    return NULL;
}

struct snapshot_file *snapshot_file_open(struct loop *loop, const char *path,
                                         bool rejoin_after_leave,
                                         const struct snapshot_file_callbacks *callbacks,
                                         struct snapshot *snapshot, struct buffer *error)
{
    struct snapshot_file *file = new_file(loop, path);
    if (!file) {
        buffer_append_text(error, "out of memory");
        return NULL;
    }
    if (!load(file->disk, rejoin_after_leave, snapshot, error)) {
        error->code = ERROR_SNAPSHOT_UNUSABLE;
        free_file(file);
        return NULL;
    }
    file->callbacks = *callbacks;
    file->rejoins = rejoin_after_leave;
    file->size = snapshot->complete_bytes;
    set_threshold(file, (uint64_t)snapshot->peer_count * LINE_SIZE_TYPICAL);
    log_restore(file, snapshot);
    if (snapshot->newline_missing)
        buffer_append_u8(&file->pending, '\n');
    if (file->disk->descriptor < 0)
        file->rewrite_at = loop_now();
    plan_next_job(file);
    return file;
}

/* Writes and syncs the pending lines. If any were lost, rewrites the file from the core's state.
 * Returns false if the deadline passes first. */
static bool flush_on_close(struct snapshot_file *file, uint64_t deadline)
{
    struct disk *disk = file->disk;
    if (!wait_for_job(file, deadline))
        return false;
    disk->syncs = disk->rescues = true;
    disk->may_forget = !file->rejoins && file->callbacks.has_left &&
                       file->callbacks.has_left(file->callbacks.context);
    begin_job(file, file->rewrite_at != TIMER_NEVER);
    if (!wait_for_job(file, deadline))
        return false;
    if (disk->sync_error != 0) {
        log_error(file, "failed to sync snapshot: ", system_error_text(disk->sync_error));
        mark_stale(disk, "sync", system_error_text(disk->sync_error));
        buffer_append_span(&file->problem, buffer_span(&disk->stale_reason));
    }
    if (disk->stale_reason.size > 0 && !disk->rewrites)
        begin_job(file, true);
    return wait_for_job(file, deadline);
}

void snapshot_file_discard(struct snapshot_file *file)
{
    if (file)
        free_file(file);
}

void snapshot_file_close(struct snapshot_file *file)
{
    if (!file)
        return;
    if (!flush_on_close(file, loop_now() + PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS)) {
        log_error(file, "failed to sync snapshot: ", "the disk does not answer");
    } else if (file->problem.size > 0 && file->rewrite_failed) {
        BUFFER(text, 2 * REASON_SIZE_MAX);
        buffer_printf(&text,
                      "%s. This member's next start may miss members, or join a cluster that was "
                      "left; to start fresh, remove %s",
                      buffer_text(&file->disk->error), file->disk->path);
        log_error(file,
                  "The latest changes could not be saved to the snapshot: ", buffer_text(&text));
    }
    free_file(file);
}
