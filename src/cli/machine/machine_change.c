/* Plans, applies and undoes changes to files and systemd units (see machine_change.h). */
#include "machine_change.h"

#include "default_agent.h"
#include "files.h"
#include "loop.h"
#include "stop_signals.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define COPY_OF(path) FORMATTED(SETUP_COPIES "%s", path)
#define LOCK_FILE     "/run/serf-setup.lock"
#define REPEAT        "Fix the cause, and repeat this command."

/* --- files --- */

bool file_state_read(const char *path, struct file_state *state, struct buffer *error)
{
    struct stat status = {0};
    char target[PATH_MAX];
    int file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    bool good = (file < 0 ? errno == ENOENT : fstat(file, &status) == 0) ||
                buffer_refuse(error, "open %s: %s", path, strerror(errno));
    *state = (struct file_state){
        status.st_mode, status.st_uid, status.st_gid, {.maximum = CHANGE_FILE_SIZE_MAX}};
    if (S_ISREG(state->mode))
        good = file_read(FORMATTED("/proc/self/fd/%d", file), &state->contents, error) ||
               buffer_introduce(error, 0, "cannot read %s: ", path);
    ssize_t size = S_ISLNK(state->mode) ? readlinkat(file, "", target, sizeof target) : 0;
    if (size > 0)
        buffer_append(&state->contents, target, (size_t)size);
    if (file >= 0)
        close(file);
    return good;
}

void file_state_fini(struct file_state *state)
{
    buffer_wipe(&state->contents);
}

static bool has_contents(const struct file_state *state, mode_t mode, struct span contents)
{
    return (state->mode & S_IFMT) == (mode & S_IFMT) &&
           span_equal(buffer_span(&state->contents), contents);
}

static bool replace_file(const char *path, const struct file_state *state)
{
    char temporary[FORMATTED_SIZE];
    format_into(temporary, "%s.XXXXXX", path);
    int file = mkostemp(temporary, O_CLOEXEC);
    if (file < 0)
        return false;
    bool good = descriptor_write(file, buffer_span(&state->contents)) &&
                fchown(file, state->owner, state->group) == 0 &&
                fchmod(file, state->mode & 0777) == 0 && fsync(file) == 0 &&
                rename(temporary, path) == 0;
    int problem = errno;
    close(file);
    if (!good)
        unlink(temporary);
    errno = problem;
    return good;
}

static bool file_state_write(const char *path, struct file_state *state, struct buffer *error)
{
    char directory[FORMATTED_SIZE] = "/";
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        format_into(directory, "%.*s", (int)(slash - path), path);
        if (state->mode)
            mkdir(directory, 0755);
    }
    bool good =
        S_ISREG(state->mode) ? replace_file(path, state) : unlink(path) == 0 || errno == ENOENT;
    if (!good || (S_ISLNK(state->mode) && symlink(buffer_text(&state->contents), path) != 0))
        return buffer_refuse(error, "cannot change %s: %s", path, strerror(errno));
    int parent = open(directory, O_DIRECTORY | O_CLOEXEC);
    if (parent >= 0) {
        fsync(parent);
        close(parent);
    }
    return true;
}

/* --- the plan --- */

static size_t index_of(const struct machine_change *change, const char *path)
{
    size_t i = 0;
    while (i < change->file_count && strcmp(change->files[i].path, path) != 0)
        i++;
    return i;
}

bool change_has_copy(const char *path)
{
    return lstat(COPY_OF(path), &(struct stat){0}) == 0;
}

bool change_is_users_file(const char *path)
{
    SCOPED(file_state_fini) struct file_state current = {0}, copy = {0};
    return file_state_read(path, &current, IGNORED_ERROR) && current.mode &&
           file_state_read(COPY_OF(path), &copy, IGNORED_ERROR) &&
           !has_contents(&current, copy.mode, buffer_span(&copy.contents));
}

bool change_has_effects(const struct machine_change *change)
{
    for (size_t i = 0; i < change->file_count; i++)
        if (change->files[i].is_applied)
            return true;
    return change->undo_commands.count > 0;
}

bool change_is_planned(const struct machine_change *change, const char *path)
{
    return index_of(change, path) < change->file_count;
}

bool change_plan_unrecorded(struct machine_change *change, const char *path, const char *text,
                            mode_t mode, uid_t owner, gid_t group)
{
    assert(change->file_count < CHANGE_FILES_MAX);
    struct planned_file *file = &change->files[change->file_count++];
    *file = (struct planned_file){
        .path = strdup(path),
        .after = {text ? mode : 0, owner, group, {.maximum = CHANGE_FILE_SIZE_MAX}}};
    if (!file->path || !buffer_append_span(&file->after.contents, span_text(text)))
        return buffer_refuse(change->error, "out of memory");
    return file_state_read(path, &file->before, change->error);
}

void change_restore_last(struct machine_change *change, const char *path)
{
    assert(change_is_planned(change, path));
    change->files[index_of(change, path)].is_restored_last = true;
}

/* It is recorded as a file that this change has already removed. */
bool change_plan_fallback(struct machine_change *change, const char *path, const char *text)
{
    if (!change_plan_unrecorded(change, path, NULL, 0, 0, 0))
        return false;
    struct planned_file *file = &change->files[change->file_count - 1];
    file->is_applied = true;
    if (file->before.mode)
        return buffer_refuse(change->error, "%s is in the way; give it another name", path);
    file->before.mode = S_IFREG | 0644;
    return buffer_append_text(&file->before.contents, text);
}

bool change_plan(struct machine_change *change, const char *path, const char *text, mode_t mode,
                 gid_t group)
{
    SCOPED(file_state_fini) struct file_state current = {0}, copy = {0};
    if (!file_state_read(path, &current, change->error) ||
        !file_state_read(COPY_OF(path), &copy, change->error))
        return false;
    bool is_current = has_contents(&current, text ? mode : 0, span_text(text));
    bool is_repeated = has_contents(&copy, text ? mode : 0, span_text(text));
    bool is_ours = !current.mode || change_is_planned(change, path) ||
                   has_contents(&current, copy.mode, buffer_span(&copy.contents));
    if (is_current && is_repeated)
        return true;
    if (!is_ours && is_repeated && text) {
        printf("Kept %s, which has been edited\n", path);
        return true;
    }
    if (!is_ours && !is_current)
        return buffer_refuse(change->error,
                             "%s %s, so it stays as it is; %sdelete it and repeat this command",
                             path, copy.mode ? "has been edited" : "was not written by serf setup",
                             text ? "make the change there, or " : "");
    bool good = change_plan_unrecorded(change, path, text, mode, 0, group);
    change->files[change->file_count - 1].has_copy = true;
    return good;
}

static bool apply_file(struct machine_change *change, size_t index)
{
    struct planned_file *file = &change->files[index];
    const char *verb = !file->after.mode           ? "Removed"
                       : S_ISLNK(file->after.mode) ? "Linked"
                                                   : "Wrote";
    if (file->is_applied)
        return true;
    if (!has_contents(&file->before, file->after.mode, buffer_span(&file->after.contents))) {
        if (stop_signal || !file_state_write(file->path, &file->after, change->error))
            return false;
        bool is_named = change->files[index_of(change, file->path)].is_applied;
        file->is_applied = true;
        if (!is_named)
            printf("%s %s\n", verb, file->path);
    }
    return !span_starts_with(span_text(file->path), "/etc/systemd/") ||
           change_run(change, "systemctl daemon-reload", NULL);
}

/* Removals come last. A power cut must not leave the agent unconfigured, and so open to any machine. */
bool change_apply(struct machine_change *change)
{
    for (int removing = 0; removing <= 1; removing++)
        for (size_t i = 0; i < change->file_count; i++)
            if ((change->files[i].after.mode == 0) == removing && !apply_file(change, i))
                return false;
    return true;
}

/* --- commands and units --- */

bool change_run(struct machine_change *change, const char *command, const char *undo)
{
    fflush(stdout);
    if (stop_signal)
        return false;
    if (undo && !text_list_append(&change->undo_commands, span_text(undo)))
        return buffer_refuse(change->error, "out of memory");
    return !command || system_run(command, change->error);
}

#define SYSTEMCTL(verb, unit) FORMATTED("systemctl %s %s", verb, unit)

/* Setup may itself run in a unit, as under cloud-init. serf-drain.service is ordered after every
 * service, and would wait for that one forever. */
static const char *start_verb(const char *unit)
{
    return strcmp(unit, "serf-drain.service") == 0 ? "start --job-mode=ignore-dependencies"
                                                   : "restart";
}

bool change_start_unit(struct machine_change *change, const char *unit, bool restart)
{
    if (!system_succeeds(SYSTEMCTL("is-enabled", unit))) {
        if (!change_run(change, SYSTEMCTL("enable", unit), SYSTEMCTL("disable", unit)))
            return false;
        printf("Enabled %s\n", unit);
    }
    bool was_active = system_succeeds(SYSTEMCTL("is-active", unit));
    if (was_active && !restart)
        return true;
    system_succeeds(SYSTEMCTL("reset-failed", unit)); /* and with that its start limit */
    if (change_run(change, SYSTEMCTL(start_verb(unit), unit),
                   SYSTEMCTL(was_active ? "restart" : "stop", unit)))
        return true;
    buffer_reset(change->error);
    buffer_printf(change->error, "%s did not start. Its log ends with:\n", unit);
    system_capture(
        FORMATTED("journalctl --sync; journalctl --output=cat --lines=8 --unit=%s", unit),
        SPAN_EMPTY, change->error);
    return false;
}

bool change_disable_unit(struct machine_change *change, const char *unit)
{
    if (system_succeeds(SYSTEMCTL("is-enabled", unit))) {
        if (!change_run(change, SYSTEMCTL("disable", unit), SYSTEMCTL("enable", unit)))
            return false;
        printf("Disabled %s\n", unit);
    }
    bool was_active = system_succeeds(SYSTEMCTL("is-active", unit));
    return change_run(change, SYSTEMCTL("stop", unit),
                      was_active ? SYSTEMCTL(start_verb(unit), unit) : NULL);
}

/* --- beginning and end --- */

bool change_begin(struct machine_change *change, bool read_only)
{
    if (geteuid() != 0)
        return buffer_refuse(change->error, "serf setup needs root; run it with sudo");
    if (!is_directory("/run/systemd/system"))
        return buffer_refuse(change->error,
                             "serf setup needs systemd, which is not running on this machine; "
                             "see \"man serf-agent\" for running an agent without it");
    signal(SIGCHLD, SIG_DFL);
    if (read_only)
        return true;
    int lock = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
        return buffer_refuse(change->error, "cannot lock " LOCK_FILE ": %s",
                             errno == EWOULDBLOCK ? "another serf setup is running"
                                                  : strerror(errno));
    umask(022);
    signal(SIGPIPE, SIG_IGN);
    stop_signals_catch(stop_signals_record, 0);
    return true;
}

bool change_pause(uint64_t deadline)
{
    fflush(stdout);
    poll(NULL, 0, 100);
    return !stop_signal && loop_now() < deadline;
}

/* Removals follow the writes, as in change_apply. */
enum undo_stage { UNDO_WRITES, UNDO_REMOVALS, UNDO_LAST, UNDO_STAGES };

static enum undo_stage undo_stage_of(const struct planned_file *file)
{
    if (file->is_restored_last)
        return UNDO_LAST;
    return file->before.mode ? UNDO_WRITES : UNDO_REMOVALS;
}

/* Stops at the first failure, because each step is safe only after the earlier ones. If a full disk
 * keeps the old configuration from returning, removing the new one would leave the agent open. */
static bool restore_files(struct machine_change *change, struct buffer *problem)
{
    for (enum undo_stage stage = 0; stage < UNDO_STAGES; stage++)
        for (size_t i = change->file_count; i-- > 0;) {
            struct planned_file *file = &change->files[i];
            if (!file->is_applied || undo_stage_of(file) != stage)
                continue;
            if (!file_state_write(file->path, &file->before, problem))
                return false;
        }
    return true;
}

static void undo(struct machine_change *change)
{
    BUFFER(problems, SYSTEM_OUTPUT_SIZE_MAX);
    if (!change_has_effects(change))
        return;
    if (!restore_files(change, &problems))
        buffer_append_u8(&problems, '\n');
    system_succeeds("systemctl daemon-reload");
    for (size_t i = change->undo_commands.count; i-- > 0;)
        if (!system_run(change->undo_commands.values[i], &problems))
            buffer_append_u8(&problems, '\n');
    buffer_printf(change->error, "\n%s%s", buffer_text(&problems),
                  problems.size > 0 ? "Some changes could not be undone. " REPEAT
                                    : "All changes have been undone.");
}

bool change_finish(struct machine_change *change, bool succeeded)
{
    if (stop_signal) {
        buffer_reset(change->error);
        succeeded = buffer_refuse(change->error, "interrupted");
    }
    for (size_t i = 0; succeeded && i < change->file_count; i++)
        if (change->files[i].has_copy)
            succeeded = file_state_write(COPY_OF(change->files[i].path), &change->files[i].after,
                                         change->error);
    if (!succeeded)
        undo(change);
    for (size_t i = 0; i < change->file_count; i++) {
        free(change->files[i].path);
        file_state_fini(&change->files[i].before);
        file_state_fini(&change->files[i].after);
    }
    text_list_fini(&change->undo_commands);
    return succeeded;
}
