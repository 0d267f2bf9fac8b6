/* The subcommands of `serf`, and the dispatcher that selects one (agent specification, 1.1).
 *
 * Each command is a file in commands/ that exports one struct command. Its help text is also the
 * source of docs/commands.md, the man page and shell completion, so options keep their layout. */
#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include <stddef.h>

struct command {
    const char *name;
    const char *synopsis; /* one line, for the list of commands */
    const char *help;     /* has no trailing newline; may be "" */
    /* Runs the command and returns its exit status. argv[0] is the command's name. */
    int (*run)(int argc, char **argv);
    /* The number of positional arguments that the command uses. Extra ones trigger a hint. */
    int arguments_max;
};

enum { ANY_ARGUMENTS = 1 << 30 };

extern const struct command command_deploy;
extern const struct command command_event;
extern const struct command command_force_leave;
extern const struct command command_health;
extern const struct command command_history;
extern const struct command command_info;
extern const struct command command_join;
extern const struct command command_keygen;
extern const struct command command_keys;
extern const struct command command_leave;
extern const struct command command_maint;
extern const struct command command_members;
extern const struct command command_monitor;
extern const struct command command_query;
extern const struct command command_reachability;
extern const struct command command_render;
extern const struct command command_rotate_key;
extern const struct command command_rtt;
extern const struct command command_run;
extern const struct command command_services;
extern const struct command command_setup;
extern const struct command command_status;
extern const struct command command_tags;
extern const struct command command_version;
extern const struct command command_wait;
extern const struct command command_watch;

enum { EXIT_NO_COMMAND = 127 }; /* the command is missing or unknown */

/* Prints the error of flags_parse. A script gets the command's help first, as it does from Serf. */
void command_print_flag_error(const struct command *command, const char *error);

/* Runs the command that argv names, or prints help, and returns the exit status. `commands` must be
 * sorted by name. A command that succeeds but whose output could not be written exits with 1. */
int dispatch(const struct command *const *commands, size_t count, int argc, char **argv);

#endif
