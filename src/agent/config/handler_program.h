/* Predicts whether the shell can start an event handler's program.
 *
 * A handler for member-failed first runs during an outage, which is too late to find a typo. */
#ifndef CONFIG_HANDLER_PROGRAM_H
#define CONFIG_HANDLER_PROGRAM_H

#include "text_map.h"

/* Fills the empty `faults` with one text for each script. If the script begins with a plain path that
 * this process cannot execute, that is "'PATH' cannot run: " with the reason and the fix. Otherwise
 * it is empty. It makes no guess about anything that the shell would expand or search for.
 *
 * The programs may be on a disk that hangs, so a thread looks at them. If it takes longer than
 * `timeout` nanoseconds, or resources run out, `faults` has fewer texts than there are scripts. */
void handler_programs_check(const struct text_list *scripts, uint64_t timeout,
                            struct text_list *faults);

/* Detects a shebang line that ends in CRLF. The kernel would look for an interpreter whose name ends
 * in a carriage return, and the shell would misleadingly report the script as not found. `path` must
 * be a regular file. */
bool has_windows_interpreter(const char *path);

/* The reason and the fix for such a file. */
extern const char windows_interpreter_fault[];

#endif
