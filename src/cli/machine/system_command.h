/* Runs the system's programs for `serf setup`, such as systemctl, and waits for them.
 *
 * Each runs in a session of its own, so Ctrl-C never stops a step halfway, and one that runs as the
 * agent's user cannot reach root's terminal. It gets a fixed environment with the standard PATH. */
#ifndef CLI_SYSTEM_COMMAND_H
#define CLI_SYSTEM_COMMAND_H

#include "buffer.h"

#include <limits.h>

enum { SYSTEM_OUTPUT_SIZE_MAX = 1024 * 1024, FORMATTED_SIZE = 2 * PATH_MAX };

/* Runs a shell command, and returns whether it exited with 0. Anything in `command` that is not a
 * constant must have been validated. Both of its outputs are appended to `output`, which may be NULL,
 * without the final newline. /dev/stdin is a regular file with `input`. */
bool system_capture(const char *command, struct span input, struct buffer *output);

static inline bool system_succeeds(const char *command)
{
    return system_capture(command, SPAN_EMPTY, NULL);
}

/* Like system_succeeds, but on failure appends the command and its output to `error`. */
bool system_run(const char *command, struct buffer *error);

/* Appends the value of a systemd unit's property, such as "ActiveState". Returns false if systemctl
 * fails. */
bool system_unit_property(const char *unit, const char *property, struct buffer *value);

/* Formats a path or a command into a temporary that lives until the end of the enclosing block. The
 * result must fit, which leaves space for one path from the user. */
#define FORMATTED(...) format_into((char[FORMATTED_SIZE]){}, __VA_ARGS__)
const char *format_into(char *text, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
