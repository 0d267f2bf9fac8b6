/* Plans, applies and undoes changes to files and systemd units (see machine_change.h). */
#include "machine_change.h"

#include "file_sync.h"
#include "files.h"
#include "loop.h"
#include "setup_copies.h"
#include "stop_signals.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_FILE "/run/serf-setup.lock"
#define REPEAT    "Fix the cause, and repeat this command."

/* --- the plan --- */

static size_t index_of(const struct machine_change *change, const char *path)
{
    size_t i = 0;
    while (i < change->file_count && strcmp(change->files[i].path, path) != 0)
        i++;
    return i;
}

bool change_is_unfinished(const char *path)
{
    return copies_count_staged(path) > 0;
}

bool change_has_copy(const char *path)
{
    return copy_exists(path) || change_is_unfinished(path);
}

bool change_is_users_file(const char *path)
{
    SCOPED(file_state_fini) struct file_state current = {};
    bool is_ours;
    return file_state_read(path, &current, IGNORED_ERROR) && current.mode &&
           copies_contain(path, &current, &is_ours, IGNORED_ERROR) && !is_ours;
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
    SCOPED(file_state_fini) struct file_state current = {}, copy = {};
    bool equals_a_copy;
    if (!file_state_read(path, &current, change->error) || !copy_read(path, &copy, change->error) ||
        !copies_contain(path, &current, &equals_a_copy, change->error))
        return false;
    bool is_current = file_state_has(&current, text ? mode : 0, span_text(text));
    bool is_repeated = file_state_has(&copy, text ? mode : 0, span_text(text));
    bool is_ours = !current.mode || change_is_planned(change, path) || equals_a_copy;
    if (is_current && is_repeated && !change_is_unfinished(path))
        return true;
    if (!is_ours && is_repeated && text) {
        printf("Kept %s, which has been edited\n", path);
        return true;
    }
    if (!is_ours && !is_current)
        return buffer_refuse(
            change->error, "%s %s, so it stays as it is; %sdelete it and repeat this command", path,
            change_has_copy(path) ? "has been edited" : "was not written by serf setup",
            text ? "make the change there, or " : "");
    bool good = change_plan_unrecorded(change, path, text, mode, 0, group);
    change->files[change->file_count - 1].has_copy = true;
    return good;
}

/* This precedes every other step, so a disk that is already full fails the change before anything
 * has been stopped or replaced. */
static bool stage_copies(struct machine_change *change)
{
    for (size_t i = 0; i < change->file_count; i++) {
        struct planned_file *file = &change->files[i];
        if (!file->has_copy || !file->after.mode || file->is_staged)
            continue;
        file->is_staged = true;
        file->staged_before = copies_count_staged(file->path);
        if (!copy_stage(file->path, &file->after, change->error))
            return false;
    }
    return true;
}

static bool apply_file(struct machine_change *change, size_t index)
{
    struct planned_file *file = &change->files[index];
    const char *verb = !file->after.mode           ? "Removed"
                       : S_ISLNK(file->after.mode) ? "Linked"
                                                   : "Wrote";
    if (file->is_applied)
        return true;
    if (!file_state_equal(&file->before, &file->after)) {
        if (stop_signal || !file_state_write(file->path, &file->after, change->error))
            return false;
        bool is_named = change->files[index_of(change, file->path)].is_applied;
        file->is_applied = true;
        if (!is_named)
            printf("%s %s\n", verb, file->path);
    }
    if (!file_sync(file->path, change->error))
        return false;
    return !span_starts_with(span_text(file->path), "/etc/systemd/") ||
           change_run(change, "systemctl daemon-reload", NULL);
}

/* Removals come last. A power cut must not leave the agent unconfigured, and so open to any machine. */
bool change_apply(struct machine_change *change)
{
    if (!stage_copies(change))
        return false;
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
    if (!stage_copies(change))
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
    change->is_read_only = read_only;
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

/* Neither systemctl nor rm syncs the directories that it changes. */
static bool sync_effects_of_commands(struct buffer *error)
{
    if (!file_sync("/etc/systemd/system/multi-user.target.wants", error))
        return false;
    if (!file_sync("/etc/systemd/system/sockets.target.wants", error))
        return false;
    return file_sync("/var/lib/serf-proxy", error);
}

/* Removals follow the writes, as in change_apply. */
enum undo_stage { UNDO_WRITES, UNDO_REMOVALS, UNDO_LAST, UNDO_STAGES };

static enum undo_stage undo_stage_of(const struct planned_file *file)
{
    if (file->is_restored_last)
        return UNDO_LAST;
    return file->before.mode ? UNDO_WRITES : UNDO_REMOVALS;
}

static bool restore_copies(struct machine_change *change, struct buffer *problem)
{
    for (size_t i = 0; i < change->file_count; i++) {
        struct planned_file *file = &change->files[i];
        if (file->is_committed && !copy_write(file->path, &file->copy_before, problem))
            return false;
    }
    return true;
}

/* Stops at the first failure, because each step is safe only after the earlier ones. If a full disk
 * keeps the old configuration from returning, removing the new one would leave the agent open. */
static bool restore_files(struct machine_change *change, struct buffer *problem)
{
    if (!restore_copies(change, problem)) /* or the old files would count as edited */
        return false;
    for (enum undo_stage stage = 0; stage < UNDO_STAGES; stage++)
        for (size_t i = change->file_count; i-- > 0;) {
            struct planned_file *file = &change->files[i];
            if (!file->is_applied || undo_stage_of(file) != stage)
                continue;
            if (!file_state_write(file->path, &file->before, problem))
                return false;
            if (!file_sync(file->path, problem))
                return false;
        }
    return true;
}

/* Returns whether everything is as it was before. */
static bool undo(struct machine_change *change)
{
    BUFFER(problems, SYSTEM_OUTPUT_SIZE_MAX);
    if (!change_has_effects(change))
        return true;
    if (!restore_files(change, &problems))
        buffer_append_u8(&problems, '\n');
    system_succeeds("systemctl daemon-reload");
    for (size_t i = change->undo_commands.count; i-- > 0;)
        if (!system_run(change->undo_commands.values[i], &problems))
            buffer_append_u8(&problems, '\n');
    if (!sync_effects_of_commands(&problems))
        buffer_append_u8(&problems, '\n');
    buffer_printf(change->error, "\n%s%s", buffer_text(&problems),
                  problems.size > 0 ? "Some changes could not be undone. " REPEAT
                                    : "All changes have been undone.");
    return problems.size == 0;
}

/* A staged copy that stays behind only makes the next change reload or restart a unit. */
static void unstage_copies(const struct machine_change *change, bool succeeded)
{
    for (size_t i = change->file_count; i-- > 0;) {
        const struct planned_file *file = &change->files[i];
        if (succeeded ? file->has_copy : file->is_staged)
            copies_unstage(file->path, succeeded ? 0 : file->staged_before, IGNORED_ERROR);
    }
}

/* The files that were planned first come last, because a repeated removal looks at those to see
 * whether it has work to do. */
static bool commit_copies(struct machine_change *change)
{
    for (size_t i = change->file_count; i-- > 0;) {
        struct planned_file *file = &change->files[i];
        if (!file->has_copy)
            continue;
        if (!copy_read(file->path, &file->copy_before, change->error))
            return false;
        file->is_committed = true;
        if (file->after.mode && !copy_commit(file->path, change->error))
            return false;
        if (!file->after.mode && !copy_write(file->path, &file->after, change->error))
            return false;
    }
    return true;
}

bool change_finish(struct machine_change *change, bool succeeded)
{
    if (stop_signal) {
        buffer_reset(change->error);
        succeeded = buffer_refuse(change->error, "interrupted");
    }
    if (succeeded && !change->is_read_only)
        succeeded = sync_effects_of_commands(change->error);
    if (succeeded)
        succeeded = commit_copies(change);
    if (succeeded)
        unstage_copies(change, true);
    else if (undo(change))
        unstage_copies(change, false);
    for (size_t i = 0; i < change->file_count; i++) {
        free(change->files[i].path);
        file_state_fini(&change->files[i].before);
        file_state_fini(&change->files[i].after);
        file_state_fini(&change->files[i].copy_before);
    }
    text_list_fini(&change->undo_commands);
    return succeeded;
}
