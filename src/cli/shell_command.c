/* Adds warnings and a timeout to a process group. */
#include "shell_command.h"

#include "advice.h"
#include "loop.h"
#include "time_units.h"

#include <inttypes.h>

#define FIRST_WARNING_NS (10 * NANOSECONDS_PER_S)
#define STOP_GRACE_NS    (2 * NANOSECONDS_PER_S)

static struct process_group *volatile running; /* global for signal handlers */

bool shell_command_start(struct shell_command *command, const struct process_group_options *options)
{
    command->started = loop_now();
    command->warn_at = command->started + FIRST_WARNING_NS;
    command->timed_out = false;
    running = &command->group;
    if (process_group_start(&command->group, options))
        return true;
    running = NULL;
    return false;
}

void shell_command_stop(void)
{
    if (running)
        process_group_stop(running, STOP_GRACE_NS);
    running = NULL;
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void warn(struct shell_command *command, uint64_t now)
{
    advise("the %s command has been running for %" PRIu64 "s, and further changes wait for it%s",
           command->option, (uint64_t)((now - command->started) / NANOSECONDS_PER_S),
           command->timeout > 0 ? "" : "; set a limit with -command-timeout");
    command->warn_at = now + NANOSECONDS_PER_MINUTE;
}

bool shell_command_wait(struct shell_command *command, uint64_t deadline)
{
    uint64_t limit =
        command->timeout > 0 ? command->started + (uint64_t)command->timeout : UINT64_MAX;
    while (
        !process_group_wait(&command->group, earlier(deadline, earlier(limit, command->warn_at)))) {
        uint64_t now = loop_now();
        if (now >= limit) {
            command->timed_out = true;
            shell_command_stop();
            return true;
        }
        if (now >= command->warn_at)
            warn(command, now);
        if (now >= deadline)
            return false;
    }
    running = NULL;
    process_group_release(&command->group);
    return true;
}
