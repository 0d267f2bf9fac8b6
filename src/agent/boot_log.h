/* The lines that `boot` logs before it becomes the agent: its environment and its arguments.
 *
 * A pod's log is usually readable by more people than its Secrets are, and a variable's name does
 * not reveal whether its value is secret. So a value is printed only if it is known to be harmless.
 * Every other value is replaced by LOG_MASK. */
#ifndef AGENT_BOOT_LOG_H
#define AGENT_BOOT_LOG_H

#include "buffer.h"

/* Appends one line per variable, "NAME=value" or "NAME=********", with control characters escaped.
 * The harmless variables are a few that every container has, the addresses that Kubernetes sets for
 * the Services `serf` and `kubernetes`, and the settings that cannot contain a secret. */
void boot_print_environment(struct buffer *out, char *const *environment);

/* Appends the line "serf: starting args(...)". words[0] is the command. The values of unknown
 * flags, and of flags that can contain a secret, are masked. */
void boot_print_arguments(struct buffer *out, int count, char *const *words);

/* Writes the environment and the arguments to standard output. As text, the layout is that of the
 * original serf-in-kubernetes image. With `json`, each line is a JSON log record. */
void boot_log_start(char *const *environment, int count, char *const *words, bool json);

#endif
