/* The output file of `serf render`.
 *
 * It usually configures a service, so it is replaced atomically, only when the contents change, and
 * only after an optional check command has accepted them. */
#ifndef CLI_RENDERED_FILE_H
#define CLI_RENDERED_FILE_H

#include "buffer.h"
#include "disk_fallback.h"

#include <sys/types.h>

struct rendered_file {
    const char *path;
    const char *check; /* -check: shell command that gets a temporary copy as $1, or NULL */
    const char *run;   /* -run: shell command to run after a change, with `path` as $1, or NULL */
    const char *checksum;    /* -checksum: begins a last line with a hash of the rest, or NULL */
    int64_t command_timeout; /* for `check` and `run`, in nanoseconds; 0 for no limit */
    bool in_place;           /* keep the inode instead of renaming a new file over it */
    bool has_mode;           /* -mode: the file gets exactly `mode`, even if it exists */
    mode_t mode;
    bool run_due;                  /* `run` has not succeeded since the last change */
    bool marker_is_stuck;          /* `run` has succeeded, but its marker could not be removed */
    struct disk_fallback fallback; /* only a proxy has it turned on */
    /* The last contents written to a pipe or device, which cannot be read back. The caller
     * initializes and frees this buffer. */
    struct buffer printed;
};

enum rendered_result { RENDERED_SAME, RENDERED_REPLACED, RENDERED_FAILED };

/* Brings the file up to date, and waits for the commands. If the check or the write fails, the
 * result is RENDERED_FAILED with the reason in `error`. The old file then stays, unless it is
 * written in place, in which case `run` remains due.
 *
 * A failing `run` has the same result, but the file has been replaced by then. The command is
 * retried at each update until it succeeds, even by a later process: a marker file .NAME.serf-run
 * next to the file records that it is due. */
enum rendered_result rendered_file_update(struct rendered_file *file, struct span contents,
                                          struct buffer *error);

/* Creates that marker, so that the next update with a `run` command executes it. */
void rendered_file_mark_run_due(const struct rendered_file *file);

/* Returns true while the contents are only in memory. Each update then tries the disk again. */
bool rendered_file_is_unsaved(const struct rendered_file *file);

/* Returns true if the path is a pipe, a terminal or standard output, and not a regular file. */
bool rendered_file_is_device(const struct rendered_file *file);

/* Returns true if there are contents that an update would replace. */
bool rendered_file_exists(const struct rendered_file *file);

/* Fills the empty buffer `contents` from the regular file, without the line of its checksum. Returns
 * false if there is no such file, or it does not fit. */
bool rendered_file_read(const struct rendered_file *file, struct buffer *contents);

/* Installs handlers for SIGINT and SIGTERM that stop a running command, remove the temporary copy
 * and exit. If `is_done`, a signal is the normal way to stop and the status is 0. Otherwise it is 128 plus the signal number,
 * as a shell reports it. */
void rendered_file_exit_on_signal(bool is_done);

#endif
