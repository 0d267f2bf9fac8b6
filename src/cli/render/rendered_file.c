/* Checks, replaces and reloads the output file of `serf render`. */
#include "rendered_file.h"

#include "duration.h"
#include "files.h"
#include "member_template.h"
#include "shell_command.h"
#include "siphash.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_SIZE_MAX = 8192, FILE_MODE = 0644, PERMISSIONS = 07777 };

#define MARKER_ENDING ".serf-run"

/* The temporary copy for -check, or ""; global for the signal handler. */
static char candidate_path[PATH_SIZE_MAX];
static bool signal_is_success;

static void remove_candidate(void)
{
    if (candidate_path[0])
        unlink(candidate_path);
}

static void interrupted(int signal_number)
{
    shell_command_stop(); /* NOLINT(bugprone-signal-handler): it is async-signal-safe */
    remove_candidate();
    _exit(signal_is_success ? 0 : 128 + signal_number);
}

void rendered_file_exit_on_signal(bool is_done)
{
    signal_is_success = is_done;
    signal(SIGINT, interrupted);
    signal(SIGTERM, interrupted);
}

/* The command's output goes to standard error, because standard output may be the rendered file. */
static bool run_shell(const struct rendered_file *file, const char *option, const char *command,
                      const char *path, struct buffer *error)
{
    const struct process_group_options options = {
        .command = command, .argument = path, .output = STDERR_FILENO};
    struct shell_command shell = {.option = option, .timeout = file->command_timeout};
    disk_fallback_end_wait(&file->fallback, false);
    if (!shell_command_start(&shell, &options))
        return buffer_refuse(error, "fork: %s", strerror(errno));
    shell_command_wait(&shell, UINT64_MAX);
    disk_fallback_begin_wait(&file->fallback);
    if (shell.timed_out)
        return buffer_refuse(error, "'%s' was killed after %s (-command-timeout)", command,
                             DURATION_TEXT(shell.timeout));
    return shell.group.status == 0 ||
           buffer_refuse(error, "'%s' exited with status %d", command, shell.group.status);
}

/* Appends DIRECTORY/.NAME followed by `ending`. The different suffix keeps programs that read all
 * files like *.json from picking it up. */
static void append_hidden(struct buffer *out, const char *path, const char *ending)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    buffer_append(out, path, (size_t)(name - path));
    buffer_printf(out, ".%s%s", name, ending);
}

/* Returns the mode to pass to file_write. The umask restricts only a file that does not exist yet:
 * given a stricter mode, file_write would also take permissions away from an existing file. */
static mode_t mode_for(const struct rendered_file *file)
{
    struct stat status;
    if (file->has_mode)
        return file->mode;
    if (stat(file->path, &status) == 0 && S_ISREG(status.st_mode))
        return FILE_MODE;
    mode_t mask = umask(0); /* the only portable way to read it; the command has one thread */
    umask(mask);
    return FILE_MODE & ~mask;
}

bool rendered_file_is_unsaved(const struct rendered_file *file)
{
    return disk_fallback_is_in_use(&file->fallback, file->path);
}

static const char *current_path(const struct rendered_file *file)
{
    return rendered_file_is_unsaved(file) ? file->fallback.copy : file->path;
}

static bool write_candidate(const struct rendered_file *file, const char *beside,
                            struct span contents, struct buffer *error)
{
    BUFFER(name, PATH_SIZE_MAX - 1);
    remove_candidate();
    append_hidden(&name, beside, ".serf-check-XXXXXX");
    snprintf(candidate_path, PATH_SIZE_MAX, "%s", buffer_text(&name));
    int descriptor = mkostemp(candidate_path, O_CLOEXEC);
    bool good = descriptor >= 0 && file_fill(descriptor, beside, contents, mode_for(file));
    if (!good)
        buffer_printf(error, "write %s, which -check needs: %s", candidate_path, strerror(errno));
    if (descriptor >= 0)
        close(descriptor);
    return good;
}

/* The disk is tried first even while the copy is in use, because it may have recovered, and the
 * memory may be full. */
static bool check(struct rendered_file *file, struct span contents, struct buffer *error)
{
    bool has_fallback = disk_fallback_is_on(&file->fallback);
    disk_fallback_follow_remount(&file->fallback, file->path);
    bool good = write_candidate(file, file->path, contents, has_fallback ? IGNORED_ERROR : error);
    if (!good && has_fallback)
        good = write_candidate(file, file->fallback.copy, contents, error);
    if (good && !run_shell(file, "-check", file->check, candidate_path, error))
        good =
            buffer_introduce(error, 0, "the new contents were refused, and the old file stays: ");
    remove_candidate();
    candidate_path[0] = '\0';
    return good;
}

/* Standard output is appended to even if it is redirected to a regular file, because that file may
 * hold other output. */
static bool is_standard_output(const char *path)
{
    static const char *const names[] = {"/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(path, names[i]) == 0)
            return true;
    return false;
}

/* Returns true for pipes, terminals and other files whose contents cannot be read back. */
static bool is_device(const char *path)
{
    struct stat status;
    return is_standard_output(path) || (stat(path, &status) == 0 && !S_ISREG(status.st_mode));
}

bool rendered_file_is_device(const struct rendered_file *file)
{
    return is_device(file->path);
}

bool rendered_file_exists(const struct rendered_file *file)
{
    return is_device(file->path) ? file->printed.size > 0 : !file_is_absent(file->path);
}

/* This comes before any write, because the new contents inherit the mode of the old file. */
static bool apply_mode(const struct rendered_file *file, struct buffer *error)
{
    struct stat status;
    if (!file->has_mode || is_device(file->path) || stat(file->path, &status) != 0 ||
        (status.st_mode & PERMISSIONS) == file->mode || chmod(file->path, file->mode) == 0)
        return true;
    return buffer_refuse(error, "chmod %s: %s", file->path, strerror(errno));
}

static bool replace(struct rendered_file *file, struct span contents, struct buffer *error)
{
    if (disk_fallback_is_on(&file->fallback))
        return disk_fallback_write(&file->fallback, file->path, contents, mode_for(file), error);
    bool good = is_standard_output(file->path)
                    ? descriptor_write(STDOUT_FILENO, contents) ||
                          buffer_refuse(error, "write %s: %s", file->path, strerror(errno))
                    : (file->in_place ? file_write_in_place : file_write)(file->path, contents,
                                                                          mode_for(file), error);
    if (good && is_device(file->path)) {
        buffer_reset(&file->printed);
        buffer_append_span(&file->printed, contents);
    }
    return good;
}

static bool has_contents(const struct rendered_file *file, struct span contents)
{
    BUFFER(old, contents.size + 1);
    if (is_device(file->path))
        return span_equal(buffer_span(&file->printed), contents);
    return file_read(current_path(file), &old, IGNORED_ERROR) &&
           span_equal(buffer_span(&old), contents);
}

/* --- -checksum --- */

/* The line is the same for the same contents, so the hash has a fixed key. */
static void append_with_checksum(const struct rendered_file *file, struct span contents,
                                 struct buffer *out)
{
    buffer_append_span(out, contents);
    buffer_printf(out, "\n%s %016" PRIx64 "\n", file->checksum,
                  siphash(&(struct siphash_key){}, contents));
}

static size_t checksum_line_size(const struct rendered_file *file)
{
    return strlen(file->checksum) + strlen("\n 0123456789abcdef\n");
}

bool rendered_file_read(const struct rendered_file *file, struct buffer *contents)
{
    disk_fallback_begin_wait(&file->fallback);
    bool is_read = !is_device(file->path) && file_read(current_path(file), contents, IGNORED_ERROR);
    disk_fallback_end_wait(&file->fallback, false);
    if (!is_read)
        return false;
    if (!file->checksum || contents->size < checksum_line_size(file))
        return true;
    size_t size = contents->size - checksum_line_size(file);
    if (contents->data[size] == '\n' &&
        span_starts_with(span_from(buffer_span(contents), size + 1), file->checksum))
        buffer_truncate(contents, size);
    return true;
}

/* --- retrying -run --- */

static bool create_marker(const char *beside)
{
    BUFFER(marker, PATH_SIZE_MAX);
    append_hidden(&marker, beside, MARKER_ENDING);
    int descriptor = open(buffer_text(&marker), O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (descriptor >= 0)
        close(descriptor);
    return descriptor >= 0;
}

static bool may_have_marker(const char *beside)
{
    BUFFER(marker, PATH_SIZE_MAX);
    append_hidden(&marker, beside, MARKER_ENDING);
    return !file_is_absent(buffer_text(&marker));
}

static void remove_marker(const char *beside)
{
    BUFFER(marker, PATH_SIZE_MAX);
    append_hidden(&marker, beside, MARKER_ENDING);
    unlink(buffer_text(&marker));
}

void rendered_file_mark_run_due(const struct rendered_file *file)
{
    if (!create_marker(file->path) && disk_fallback_is_on(&file->fallback))
        create_marker(file->fallback.copy);
}

/* Records whether -run is due, also in the marker file. If that cannot be created, only this
 * process will retry. */
static void set_run_due(struct rendered_file *file, bool due)
{
    if (!file->run)
        return;
    file->run_due = due;
    if (is_device(file->path))
        return;
    if (due) {
        rendered_file_mark_run_due(file);
        return;
    }
    if (disk_fallback_is_on(&file->fallback))
        remove_marker(file->fallback.copy);
    remove_marker(file->path);
    file->marker_is_stuck = may_have_marker(file->path);
}

static bool is_run_due(const struct rendered_file *file)
{
    if (file->run_due || !file->run || file->marker_is_stuck || is_device(file->path))
        return file->run_due;
    return may_have_marker(file->path) ||
           (disk_fallback_is_on(&file->fallback) && may_have_marker(file->fallback.copy));
}

/* The mark comes first, because the process may die right after the write. A write in place can fail
 * after it has changed the file, so the mark stays unless the file is known to be as it was. */
static bool replace_and_mark(struct rendered_file *file, struct span contents, struct buffer *error)
{
    BUFFER(old, RENDERED_SIZE_MAX);
    bool was_due = is_run_due(file);
    bool has_old = !is_device(file->path) && file_read(current_path(file), &old, IGNORED_ERROR);
    set_run_due(file, true);
    if (replace(file, contents, error))
        return true;
    bool is_unchanged = has_old ? has_contents(file, buffer_span(&old))
                                : is_device(file->path) || file_is_absent(file->path);
    if (is_unchanged && !was_due)
        set_run_due(file, false);
    return false;
}

/* Repeats what the disk has refused. The contents stay the same, so that needs no -run. */
static void retry_disk(struct rendered_file *file, struct span contents)
{
    if (rendered_file_is_unsaved(file))
        replace(file, contents, IGNORED_ERROR);
    if (file->marker_is_stuck && !file->run_due)
        set_run_due(file, false);
}

static enum rendered_result update(struct rendered_file *file, struct span contents,
                                   struct buffer *error)
{
    if (!apply_mode(file, error))
        return RENDERED_FAILED;
    if (!has_contents(file, contents)) {
        if (file->check && !check(file, contents, error))
            return RENDERED_FAILED;
        if (!replace_and_mark(file, contents, error))
            return RENDERED_FAILED;
    } else {
        retry_disk(file, contents);
        if (!is_run_due(file))
            return RENDERED_SAME;
    }
    if (file->run && !run_shell(file, "-run", file->run, file->path, error)) {
        buffer_introduce(error, 0, "%s is written, but -run failed: ", file->path);
        return RENDERED_FAILED;
    }
    set_run_due(file, false);
    return RENDERED_REPLACED;
}

static enum rendered_result update_with_checksum(struct rendered_file *file, struct span contents,
                                                 struct buffer *error)
{
    BUFFER(whole, contents.size + checksum_line_size(file) + 1); /* printf needs a NUL */
    append_with_checksum(file, contents, &whole);
    if (!whole.failed)
        return update(file, buffer_span(&whole), error);
    buffer_append_text(error, "out of memory");
    return RENDERED_FAILED;
}

enum rendered_result rendered_file_update(struct rendered_file *file, struct span contents,
                                          struct buffer *error)
{
    disk_fallback_begin_wait(&file->fallback);
    enum rendered_result result = file->checksum ? update_with_checksum(file, contents, error)
                                                 : update(file, contents, error);
    disk_fallback_end_wait(&file->fallback, true);
    return result;
}
