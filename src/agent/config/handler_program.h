/* Predicts whether the shell can start an event handler's program.
 *
 * A handler for member-failed first runs during an outage, which is too late to find a typo. */
#ifndef CONFIG_HANDLER_PROGRAM_H
#define CONFIG_HANDLER_PROGRAM_H

#include "buffer.h"

/* Returns false if the script begins with a plain path that this process cannot execute, and appends
 * "'PATH' cannot run: " with the reason and the fix. It makes no guess about anything that the shell
 * would expand or search for. */
bool handler_program_check(const char *script, struct buffer *error);

/* Detects a shebang line that ends in CRLF. The kernel would look for an interpreter whose name ends
 * in a carriage return, and the shell would misleadingly report the script as not found. `path` must
 * be a regular file. */
bool has_windows_interpreter(const char *path);

/* The reason and the fix for such a file. */
extern const char windows_interpreter_fault[];

#endif
