/* A change to a machine's files and units that is completed, undone, or left for a repetition to finish.
 *
 * A subcommand first plans its files, which writes nothing, then applies them and starts its units.
 * If it fails or is interrupted, the old files are put back and the units follow them. Each file is
 * on its disk before the next one changes, so a power cut leaves what a kill would.
 *
 * Setup keeps a copy of each file (see setup_copies.h). A file that differs from its copies is the
 * user's, and is never replaced or removed. A file whose copy is missing or only staged counts as
 * changed, so repeating a command that was killed finishes the job. Purging the package removes the
 * files that have a copy.
 *
 * No function follows a symbolic link in the last component of a path. Those that return false append
 * the reason to change->error.
 *
 * If setup is killed, or its disk fills up, it may not undo its steps. A service can then stay
 * drained, or a proxy stopped, until the command is repeated. */
#ifndef CLI_MACHINE_CHANGE_H
#define CLI_MACHINE_CHANGE_H

#include "file_state.h"
#include "system_command.h"
#include "text_map.h"

enum { CHANGE_FILES_MAX = 12 };

struct planned_file {
    char *path; /* owned */
    struct file_state before, after, copy_before;
    bool has_copy, is_staged, is_applied, is_committed, is_restored_last;
    unsigned staged_before; /* the number of staged copies that an undo leaves */
};

/* Set `error` and zero the rest. */
struct machine_change {
    struct buffer *error;
    struct planned_file files[CHANGE_FILES_MAX];
    size_t file_count;
    struct text_list undo_commands;
    bool is_read_only;
};

/* Requires root and systemd. Unless `read_only`, it also takes the lock that keeps two changes apart
 * until this process exits, and turns the stop signals into failures of the next step. */
bool change_begin(struct machine_change *change, bool read_only);

/* Plans a file of root's with this text, or its removal if `text` is NULL. `mode` includes S_IFREG or
 * S_IFLNK. It fails if the file is the user's, unless setup would only repeat what it wrote before. */
bool change_plan(struct machine_change *change, const char *path, const char *text, mode_t mode,
                 gid_t group);

/* Plans a file that gets no copy, without asking whose it is. */
bool change_plan_unrecorded(struct machine_change *change, const char *path, const char *text,
                            mode_t mode, uid_t owner, gid_t group);

/* If the change is undone, this planned file is put back only after the new files are gone. */
void change_restore_last(struct machine_change *change, const char *path);

/* Plans a file of root's that is written only if the change is undone. */
bool change_plan_fallback(struct machine_change *change, const char *path, const char *text);

/* Returns whether a file has been written or removed, or a command has run that can be undone. */
bool change_has_effects(const struct machine_change *change);

/* Returns whether the file exists, and differs from its copies or has none. */
bool change_is_users_file(const char *path);
bool change_has_copy(const char *path);
bool change_is_planned(const struct machine_change *change, const char *path);

/* Returns whether a change to the file has begun, and has been neither completed nor fully undone. */
bool change_is_unfinished(const char *path);

/* Writes and removes the planned files, and names each one. */
bool change_apply(struct machine_change *change);

/* Runs a command, unless it is NULL. If the change fails later, even in this command, `undo` runs after
 * the old files are back. It may be NULL too. Such commands run in reverse order. */
bool change_run(struct machine_change *change, const char *command, const char *undo);

/* Enables and starts a unit, or with `restart` restarts it. What is already so is left alone. */
bool change_start_unit(struct machine_change *change, const char *unit, bool restart);
bool change_disable_unit(struct machine_change *change, const char *unit);

/* Sleeps for a tenth of a second, between two looks at a condition. Returns false, without a message,
 * once `deadline` has passed or a stop signal has arrived. */
bool change_pause(uint64_t deadline);

/* Keeps the change if `succeeded` and no stop signal has arrived, and otherwise undoes it. Frees it, and
 * returns whether it is complete and on disk. */
bool change_finish(struct machine_change *change, bool succeeded);

#endif
