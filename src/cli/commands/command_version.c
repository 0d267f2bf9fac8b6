#include "command.h"

#include <stdio.h>

static const char help[] = "Usage: serf version\n\n"
                           "  Prints the version of the program.";

static int run(int argc, char **argv)
{
    (void)argc;
    (void)argv;
    printf("%s\nAgent Protocol: 5 (Understands back to: 2)\n", CSERF_VERSION);
    return 0;
}

const struct command command_version = {"version", "Prints the Serf version", help, run, 0};
