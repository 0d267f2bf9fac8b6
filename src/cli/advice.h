/* Hints that tell the user how to fix a problem.
 *
 * Standard output has to stay as Serf prints it, because scripts parse it. Everything that cserf
 * adds therefore goes to standard error, prefixed with "serf: ". */
#ifndef CLI_ADVICE_H
#define CLI_ADVICE_H

#include "error_code.h"
#include "span.h"

/* Prints "serf: " and the formatted text as a line on standard error, with control characters
 * escaped. Standard output is flushed first, so that the hint comes last on a terminal. */
void advise(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Makes `advise` pass each line, with its newline, to `print` instead of standard error. */
void advice_redirect(void (*print)(struct span line));

/* Returns true if standard error is a terminal. A command that succeeds gives hints only then,
 * because a script might treat anything on standard error as a failure. The exception is a
 * warning that the result is probably not what was asked for. */
bool stderr_is_terminal(void);

/* Prints the fix for an error code, followed by `suffix`. Prints nothing if no fix is known. */
void advise_about_error(enum error_code code, const char *suffix);

/* Says that a member's output is incomplete, unless `truncation` (query_output.h) is NULL. */
void advise_about_truncation(struct span member, const char *truncation);

/* Prints the valid values of -format, unless `name` is one of them. */
void advise_about_format(const char *name);

#endif
