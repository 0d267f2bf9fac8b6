/* One run of a command check. It passes if the shell exits with status 0 before the timeout. */
#ifndef CHECKS_COMMAND_CHECK_H
#define CHECKS_COMMAND_CHECK_H

#include "check_result.h"
#include "reaper.h"

struct command_check;

/* Tracks every command that has not exited yet, including those that were canceled and are waiting
 * to be reaped. Zero it and set the first two fields. */
struct command_runner {
    struct loop *loop;
    struct reaper *reaper;
    struct command_check *runs;
};

/* Kills all commands, with their process groups, and frees their runs without calling back. */
void command_runner_fini(struct command_runner *runner);

/* Returns whether the command has to wait for another. Two runs of pgrep at the same time would find
 * the pattern in each other's arguments, and pass. */
bool command_check_must_wait(const struct command_runner *runner, const struct check_spec *spec);

/* Starts a run, which copies what it needs from `spec`. `done` is called once, from the loop, and
 * the run must not be used afterward. Returns NULL with the reason in `error`. */
struct command_check *command_check_start(struct command_runner *runner,
                                          const struct check_spec *spec, check_done *done,
                                          void *context, struct buffer *error);

/* Kills the command. `done` is not called, and the run must not be used again. Accepts NULL. */
void command_check_cancel(struct command_check *run);

#endif
