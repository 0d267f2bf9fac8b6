/* After the start, only another thread touches the disk: a disk that hangs must not make a member fail. The loop gives
 * that thread one job at a time, with the lines that have come since the last one. */
#include "snapshot_file.h"

#include "background.h"
#include "files.h"
#include "persistent_file.h"
#include "sockets.h"
#include "swim_config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    FILE_MODE = 0644,
    PENDING_MAX = 16 * 1024 * 1024,    /* bytes that wait for the disk */
    FILE_SIZE_MAX = 512 * 1024 * 1024, /* of a file that is read */
    COMPACT_MIN = 128 * 1024,          /* a smaller file is left alone */
    LINE_SIZE_TYPICAL = 128,           /* for the size of a file before it was rewritten once */
    COMPACT_FACTOR = 2,                /* of what the file would be when written anew */
    REASON_SIZE_MAX = 1024,
    WAIT_SHARE = NANOSECONDS_PER_S / SNAPSHOT_WAIT_BUDGET_NS,
};

static const uint64_t retry_delay = 30 * NANOSECONDS_PER_S;
static const uint64_t slow_job = 2 * NANOSECONDS_PER_S;
/* The time of the file shows how long a member was away, also after months in which nothing was recorded. */
static const uint64_t touch_interval = 300 * NANOSECONDS_PER_S;

/* During a job, it belongs to the other thread. */
struct disk {
    struct snapshot_file *file; /* for the loop's thread only */
    char *path;
    int descriptor;      /* -1: what it led to can't be appended to */
    bool findable;       /* `path` led to the descriptor's file when that was opened */
    struct buffer lack;  /* why the file lacks lines until it is rewritten; else empty */
    struct buffer lines; /* to be appended; without any, the file is touched */
    bool rewrites;       /* afterwards, the file is replaced by `whole` */
    struct buffer whole;
    struct buffer error; /* why that failed; else empty */
    bool syncs;
    int sync_error; /* errno, or 0 */
};

struct snapshot_file {
    struct snapshot_file_callbacks callbacks;
    struct loop *loop;
    struct disk *disk;
    struct background *thread; /* NULL until the first job, or if none can be had */
    struct loop_timer timer;   /* the next job; during one, the time at which it is slow */
    bool busy;                 /* with a job */
    uint64_t began;            /* when the last job did */
    uint64_t waited_until;     /* the share of waiting is used up until then */
    uint64_t rewrite_at;       /* TIMER_NEVER: there is no need */
    bool rewrite_failed;       /* the last one */
    uint64_t size, compact_at; /* bytes */
    struct buffer pending;     /* lines for the next job */
    struct buffer problem;     /* what the log has said of `lack` */
};

static void complain(struct snapshot_file *file, const char *before, const char *reason)
{
    BUFFER(line, 2048);
    buffer_printf(&line, "%s%s", before, reason);
    file->callbacks.log(file->callbacks.context, LOG_LEVEL_ERR, buffer_text(&line));
}

static void inform(struct snapshot_file *file, const char *text)
{
    file->callbacks.log(file->callbacks.context, LOG_LEVEL_INFO, text);
}

/* --- on the other thread --- */

static void close_descriptor(struct disk *disk)
{
    if (disk->descriptor >= 0)
        close(disk->descriptor);
    disk->descriptor = -1;
}

/* Whoever removes the directory, or puts another file there, takes the lines with it. */
static bool is_in_place(const struct disk *disk)
{
    struct stat there, ours;
    return stat(disk->path, &there) == 0 && fstat(disk->descriptor, &ours) == 0 &&
           there.st_dev == ours.st_dev && there.st_ino == ours.st_ino;
}

static void note_lack(struct disk *disk, const char *operation, const char *reason)
{
    if (disk->lack.size == 0)
        buffer_printf(&disk->lack, "%s %s: %s", operation, disk->path, reason);
}

/* After a failure the file may end with half a line, so only a rewrite can add more. */
static void append_lines(struct disk *disk)
{
    if (disk->lines.size == 0) {
        futimens(disk->descriptor, NULL);
    } else if (!descriptor_write(disk->descriptor, buffer_span(&disk->lines))) {
        note_lack(disk, "write", system_error_text(errno));
        close_descriptor(disk);
    } else if (disk->findable && !is_in_place(disk)) {
        note_lack(disk, "write", "the file was removed or replaced");
    }
}

/* False when the old file is still there. One that may be replaced but not written is replaced every so often. */
static bool rewrite(struct disk *disk)
{
    if (disk->error.size > 0 ||
        !file_write(disk->path, buffer_span(&disk->whole), FILE_MODE, &disk->error))
        return false;
    close_descriptor(disk);
    buffer_reset(&disk->lack);
    disk->descriptor = open(disk->path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (disk->descriptor < 0)
        note_lack(disk, "open", system_error_text(errno));
    disk->findable = is_in_place(disk);
    return true;
}

/* The lines come first: the old file must be complete, should the new one fail. */
static void work(void *context)
{
    struct disk *disk = context;
    if (disk->descriptor >= 0)
        append_lines(disk);
    bool is_synced = disk->rewrites && rewrite(disk);
    if (disk->syncs && !is_synced && disk->descriptor >= 0 && fsync(disk->descriptor) != 0)
        disk->sync_error = errno;
}

static void free_disk(void *context)
{
    struct disk *disk = context;
    close_descriptor(disk);
    buffer_fini(&disk->lack);
    buffer_fini(&disk->lines);
    buffer_fini(&disk->whole);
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

/* The log says once that something is wrong, and once that it is over. */
static void report_result(struct snapshot_file *file)
{
    struct disk *disk = file->disk;
    bool was_wrong = file->problem.size > 0 || file->rewrite_failed;
    if (disk->lack.size > 0 && file->problem.size == 0) {
        BUFFER(text, 2 * REASON_SIZE_MAX);
        buffer_printf(&text, "%s; trying again in 30s", buffer_text(&disk->lack));
        complain(file, "Failed to update snapshot: ", buffer_text(&text));
    } else if (disk->error.size > 0 && !was_wrong) {
        complain(file, "Compaction failed, will reattempt after 30s: ", buffer_text(&disk->error));
    }
    buffer_reset(&file->problem);
    buffer_append_span(&file->problem, buffer_span(&disk->lack));
    if (disk->rewrites)
        file->rewrite_failed = disk->error.size > 0;
    if (was_wrong && file->problem.size == 0 && !file->rewrite_failed)
        inform(file, "Snapshot is being kept again");
}

static void plan_next_job(struct snapshot_file *file)
{
    uint64_t touch_at = file->began + touch_interval;
    uint64_t at = file->rewrite_at < touch_at ? file->rewrite_at : touch_at;
    loop_timer_set(&file->timer, file->pending.size > 0 ? loop_now() : at);
}

static void end_job(void *context)
{
    struct disk *disk = context;
    struct snapshot_file *file = disk->file;
    file->busy = false;
    file->size += disk->lines.size;
    if (disk->rewrites && disk->error.size == 0) {
        file->size = disk->whole.size;
        set_threshold(file, file->size);
        measure(file->callbacks.compact_times, loop_now() - file->began);
    }
    report_result(file);
    if (file->rewrite_at == TIMER_NEVER &&
        (disk->lack.size > 0 || file->rewrite_failed || file->size > file->compact_at))
        file->rewrite_at = loop_now() + (disk->rewrites ? retry_delay : 0);
    buffer_fini(&disk->lines);
    buffer_fini(&disk->whole);
    plan_next_job(file);
}

/* Lines that come from here on go behind what is written anew. */
static void begin_job(struct snapshot_file *file, bool rewrites)
{
    struct disk *disk = file->disk;
    file->busy = true;
    file->began = loop_now();
    disk->lines = file->pending;
    buffer_init(&file->pending, PENDING_MAX);
    buffer_init(&disk->whole, FILE_SIZE_MAX);
    buffer_reset(&disk->error);
    disk->rewrites = rewrites;
    if (rewrites) {
        file->rewrite_at = TIMER_NEVER;
        if (!file->callbacks.write_anew(file->callbacks.context, &disk->whole))
            buffer_append_text(&disk->error, "out of memory");
    }
    loop_timer_set(&file->timer, file->began + slow_job);
    if (!file->thread)
        file->thread = background_new(file->loop, work, end_job, disk);
    if (file->thread) {
        background_run(file->thread);
    } else { /* better late than never */
        work(disk);
        end_job(disk);
    }
}

/* False when a job is still under way at the deadline. */
static bool wait_for_job(struct snapshot_file *file, uint64_t deadline)
{
    if (file->busy && background_wait(file->thread, deadline))
        end_job(file->disk);
    return !file->busy;
}

/* A rewrite begins only here, between turns: the new file knows all that has happened, and amid a turn, lines about that
 * may still come. */
static void on_timer(void *context)
{
    struct snapshot_file *file = context;
    if (!file->busy)
        begin_job(file, file->rewrite_at <= loop_now());
    else if (!wait_for_job(file, 0))
        complain(file,
                 "The snapshot lags behind, because the disk does not answer; move snapshot_path "
                 "to another disk: ",
                 file->disk->path);
}

/* The loop has a share of each second to wait in, so neither a slow disk nor a flood of events holds it up. */
static void write_urgently(struct snapshot_file *file)
{
    uint64_t begin = loop_now();
    if (file->waited_until + NANOSECONDS_PER_S < begin)
        file->waited_until = begin - NANOSECONDS_PER_S;
    uint64_t saved = begin > file->waited_until ? begin - file->waited_until : 0;
    bool hangs = file->busy && begin > file->began + SNAPSHOT_WAIT_BUDGET_NS;
    uint64_t deadline = hangs ? 0 : begin + saved / WAIT_SHARE;
    if (wait_for_job(file, deadline)) {
        begin_job(file, false);
        wait_for_job(file, deadline);
    }
    file->waited_until += (loop_now() - begin) * WAIT_SHARE;
}

void snapshot_file_append(struct snapshot_file *file, struct span lines, bool urgent)
{
    if (!buffer_append_span(&file->pending, lines)) { /* too many for a disk that hangs */
        buffer_reset(&file->pending);
        file->rewrite_at = loop_now();
    }
    if (urgent)
        write_urgently(file);
    else if (!file->busy && file->pending.size <= lines.size)
        plan_next_job(file); /* with what else this turn brings */
}

const char *snapshot_file_problem(struct snapshot_file *file)
{
    if (file->problem.size > 0)
        return buffer_text(&file->problem);
    return file->busy && loop_now() > file->began + slow_job ? "the disk is slow" : NULL;
}

/* --- opening and closing --- */

static bool open_file(struct disk *disk, struct buffer *contents, struct buffer *error)
{
    disk->descriptor = open(disk->path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, FILE_MODE);
    if (disk->descriptor >= 0)
        return file_read(disk->path, contents, error);
    return buffer_refuse(error, "failed to open snapshot: open %s: %s", disk->path,
                         system_error_text(errno));
}

static void tell_what_was_read(struct snapshot_file *file, const struct snapshot *snapshot)
{
    BUFFER(text, 1024);
    for (uint32_t i = 0; i < snapshot->leaves_ignored; i++)
        inform(file, "Ignoring previous leave in snapshot");
    if (snapshot->peers_forgotten > 1 &&
        snapshot->peer_count <= 1) /* this one is on the list, too */
        inform(file, "Not rejoining from the snapshot after a leave; rejoin_after_leave (-rejoin) "
                     "does so");
    buffer_printf(&text, "%u in %s, the first is line %u; they are skipped", snapshot->bad_lines,
                  file->disk->path, snapshot->first_bad_line);
    if (snapshot->bad_lines > 0)
        complain(file, "Unrecognized snapshot lines: ", buffer_text(&text));
}

/* Reads the file; what was torn at its end is cut off, or the next line would be glued to it. */
static bool take_over(struct disk *disk, bool rejoin, struct snapshot *snapshot,
                      struct buffer *error)
{
    BUFFER(contents, FILE_SIZE_MAX);
    struct stat status;
    if (!open_file(disk, &contents, error))
        return false;
    bool dated = fstat(disk->descriptor, &status) == 0;
    if (!snapshot_read(snapshot, buffer_span(&contents), rejoin))
        return buffer_refuse(error, "out of memory");
    if (snapshot->complete_bytes < contents.size &&
        ftruncate(disk->descriptor, (off_t)snapshot->complete_bytes) != 0)
        return buffer_refuse(error, "truncate %s: %s", disk->path, system_error_text(errno));
    snapshot->ended_by = dated ? (uint64_t)status.st_mtime + touch_interval / NANOSECONDS_PER_S : 0;
    disk->findable = is_in_place(disk);
    futimens(disk->descriptor, NULL);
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
    if (background_free(file->thread, free_disk))
        free_disk(file->disk);
    loop_timer_fini(&file->timer);
    buffer_fini(&file->pending);
    buffer_fini(&file->problem);
    free(file);
}

/* NULL when memory is out. */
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
    buffer_init(&disk->lack, REASON_SIZE_MAX);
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
    if (!take_over(file->disk, rejoin_after_leave, snapshot, error)) {
        error->code = ERROR_SNAPSHOT_UNUSABLE;
        free_file(file);
        return NULL;
    }
    file->callbacks = *callbacks;
    file->size = snapshot->complete_bytes;
    set_threshold(file, (uint64_t)snapshot->peer_count * LINE_SIZE_TYPICAL);
    tell_what_was_read(file, snapshot);
    if (snapshot->newline_missing)
        buffer_append_u8(&file->pending, '\n');
    plan_next_job(file);
    return file;
}

/* Lines that the disk has lost are still known: the file is then written anew. False when the disk does not answer. */
static bool write_the_rest(struct snapshot_file *file, uint64_t deadline)
{
    struct disk *disk = file->disk;
    if (!wait_for_job(file, deadline))
        return false;
    disk->syncs = true;
    begin_job(file, file->rewrite_at != TIMER_NEVER);
    if (!wait_for_job(file, deadline))
        return false;
    if (disk->sync_error != 0) {
        complain(file, "failed to sync snapshot: ", system_error_text(disk->sync_error));
        note_lack(disk, "sync", system_error_text(disk->sync_error));
        buffer_append_span(&file->problem, buffer_span(&disk->lack));
    }
    if (disk->lack.size > 0 && !disk->rewrites)
        begin_job(file, true);
    return wait_for_job(file, deadline);
}

void snapshot_file_close(struct snapshot_file *file)
{
    if (!file)
        return;
    if (!write_the_rest(file, loop_now() + PERSISTENT_FILE_SHUTDOWN_TIMEOUT_NS)) {
        complain(file, "failed to sync snapshot: ", "the disk does not answer");
    } else if (file->problem.size > 0 && file->rewrite_failed) {
        BUFFER(text, 2 * REASON_SIZE_MAX);
        buffer_printf(&text,
                      "%s. This member's next start may miss members, or join a cluster that was "
                      "left; to start without memory, remove %s",
                      buffer_text(&file->disk->error), file->disk->path);
        complain(file, "The snapshot lacks what happened last: ", buffer_text(&text));
    }
    free_file(file);
}
