/* The file that `serf render` keeps: replaced in one step, and only by contents that are new and
 * that a command has found good. */
#ifndef CLI_RENDERED_FILE_H
#define CLI_RENDERED_FILE_H

#include "buffer.h"

struct rendered_file {
    const char *path;
    const char *check; /* shell command that gets the path of the new contents as $1; NULL: none */
    const char *run;   /* shell command for after a change, with the file's path; NULL: none */
    bool run_due;      /* it has not succeeded since the last change */
    struct buffer printed; /* the last contents of a pipe or a device, which can't be read back */
};

enum rendered_result { RENDERED_SAME, RENDERED_REPLACED, RENDERED_FAILED };

/* The new contents are in a hidden file beside the old ones while they are checked. On failure the
 * old file stays, and `error` has the reason. A `run` that fails is an error, too, but the file is
 * replaced by then; it is repeated with the next update, even by another process: until it succeeds,
 * a hidden file .NAME.serf-run stands beside the file. Waits for the commands. */
enum rendered_result rendered_file_update(struct rendered_file *file, struct span contents,
                                          struct buffer *error);

/* From now on SIGINT and SIGTERM end the process, and remove the hidden file. `is_done`: that is how
 * it is meant to end, with status 0. Else the status is what a shell gives for the signal. */
void rendered_file_end_by_signal(bool is_done);

#endif
