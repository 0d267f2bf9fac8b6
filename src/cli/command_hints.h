/* The hint for an unknown command. */
#ifndef CLI_COMMAND_HINTS_H
#define CLI_COMMAND_HINTS_H

#include "command.h"

/* Prints how to do what `name` suggests, or which of the commands it resembles. A command that
 * changes something is suggested only for an obvious typo: "leader" must not lead to "leave". */
void advise_about_command(const struct command *const *commands, size_t count, const char *name);

#endif
