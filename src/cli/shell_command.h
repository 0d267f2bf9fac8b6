/* The user's short commands: -exec of `serf watch`, and -check and -run of `serf render`.
 *
 * Later changes wait for such a command, so one that hangs must not go unnoticed. It gets a warning
 * after ten seconds and then every minute, and is stopped at -command-timeout or when we exit. */
#ifndef CLI_SHELL_COMMAND_H
#define CLI_SHELL_COMMAND_H

#include "process_group.h"
#include "time_units.h"

constexpr int64_t COMMAND_TIMEOUT_DEFAULT_NS = NANOSECONDS_PER_MINUTE;

#define COMMAND_TIMEOUT_NEGATIVE "-command-timeout must not be negative."

/* Set the first two fields and zero the rest. */
struct shell_command {
    const char *option; /* names the command in warnings, such as "-exec" */
    int64_t timeout;    /* nanoseconds, or 0 for no limit */
    struct process_group group;
    uint64_t started, warn_at;
    bool timed_out;
};

/* Returns false and sets errno on failure. Only one command may run at a time. */
bool shell_command_start(struct shell_command *command,
                         const struct process_group_options *options);

/* Waits until `deadline`, which may be 0 or UINT64_MAX. Returns true if the command has ended; then
 * either `timed_out` is set or `group.status` is its exit status. */
bool shell_command_wait(struct shell_command *command, uint64_t deadline);

/* Stops the command that is running, if any. It is async-signal-safe. */
void shell_command_stop(void);

#endif
