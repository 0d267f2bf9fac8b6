/* Executes a user's command without a shell, which a minimal container image does not have. */
#ifndef OS_PROGRAM_H
#define OS_PROGRAM_H

enum { STATUS_NOT_EXECUTABLE = 126, STATUS_NOT_FOUND = 127 }; /* as in a shell */

/* Replaces this process with the program arguments[0]. The array ends with NULL. Like a shell, this
 * corrects PWD, searches the standard directories if PATH is not set, and runs a text file without
 * an interpreter line in /bin/sh. It returns only on failure, with the result of
 * program_report_failure. */
int program_execute(char *const *arguments);

/* Prints why `name` could not be executed, given the errno, and returns one of the exit statuses
 * above. It bypasses stdio, so that a forked child can call it. */
int program_report_failure(const char *name, int error);

#endif
