/* One program, two names: `serf` takes commands, `boot` is the entry point of the container image.
 */
#include "advice.h"
#include "agent.h"
#include "boot.h"
#include "command.h"
#include "config.h"
#include "container_init.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* A socket would get the number of a closed standard stream, and with it the output. */
static void open_closed_streams(void)
{
    int file = 0;
    while (file >= 0 && file <= STDERR_FILENO)
        file = open("/dev/null", O_RDWR);
    close(file);
}

/* The first word that is no option ends them: with it in front, none would count. */
static int run_agent(int argc, char **argv)
{
    if (argc > 1 && argv[1][0] != '-')
        advise("\"%s\" and all after it are ignored: the agent takes only options",
               agent_config_quotable_argument(argv[1]));
    return agent_main(argc, argv);
}

static const struct command command_agent = {"agent", "Runs a Serf agent", agent_help, run_agent,
                                             0};

/* In the order of their names. */
static const struct command *const commands[] = {
    &command_agent,   &command_event,        &command_force_leave, &command_health,
    &command_history, &command_info,         &command_join,        &command_keygen,
    &command_keys,    &command_leave,        &command_members,     &command_monitor,
    &command_query,   &command_reachability, &command_render,      &command_rotate_key,
    &command_rtt,     &command_status,       &command_tags,        &command_version,
    &command_wait,    &command_watch,
};

int main(int argc, char **argv)
{
    open_closed_streams();
    const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
    const char *name = slash ? slash + 1 : argc > 0 ? argv[0] : "";
    if (strcmp(name, "boot") == 0 && boot_is_agent(&argc, &argv))
        return boot_main(argc, argv);
    /* The agent looks after signals and orphans itself. */
    if (argc < 2 || strcmp(argv[1], command_agent.name) != 0)
        container_init_fork();
    return dispatch(commands, sizeof commands / sizeof commands[0], argc, argv);
}
