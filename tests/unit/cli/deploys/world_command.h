/* Runs the real `serf deploy` in a simulated world (rollout_world.h), from its arguments to its exit
 * status. That includes the plan and the retries of a catch-up, and the completion of a deploy.
 *
 * The command blocks, so it runs as a coroutine. The linker replaces its RPC client, its clock and
 * its random numbers. A test learns only what a user would: the output and the status. */
#ifndef TESTS_WORLD_COMMAND_H
#define TESTS_WORLD_COMMAND_H

#include "rollout_world.h"

#include <stdio.h>

enum { COMMAND_LINE_SIZE = 256 };

/* The commands of one world. Set `world` and `on_line`, and zero the rest. */
struct world_shell {
    struct world *world;
    /* Takes each line that a command prints on either stream, without its newline. */
    void (*on_line)(struct pipeline *pipeline, struct span line);
    struct rpc_client *connections; /* those that are open */
    uint64_t connection_count;      /* ever */
    struct kept_text *texts;        /* owned; what packets point into */
};

/* Set `host` and what `pipeline` says about the release, and zero the rest. */
struct world_command {
    struct pipeline pipeline; /* first, so that a hook can get from it to the command */
    struct machine *host;     /* NULL for a member without services, which never fails */
    bool has_succeeded, is_killed;

    /* These are private. */
    struct world_shell *shell;
    struct coroutine *coroutine;
    char line[COMMAND_LINE_SIZE];
    FILE *output;
    struct buffer unfinished_line;
    uint64_t wakes_at;
    int signal;
    bool catches_signals;
};

/* `line` begins with "deploy". The struct must last until the world is freed. */
void world_command_start(struct world_command *command, struct world_shell *shell,
                         const char *line);

/* Lets the command run, unless it is asleep or stalled. Returns true if it has just ended. */
bool world_command_step(struct world_command *command);

/* Sends SIGINT or SIGKILL. After the latter, the next step ends the command without a trace. */
void world_command_signal(struct world_command *command, int number);

/* Every command must have ended. */
void world_shell_fini(struct world_shell *shell);

#endif
