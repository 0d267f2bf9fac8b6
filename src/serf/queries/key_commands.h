/* Cluster-wide key commands (Serf specification, 6.3). A command asks every member to install, use,
 * remove or list keys, and sums up the responses in a struct key_report.
 *
 * Commands that change keys run one at a time, because two concurrent ones could leave members with
 * different primary keys. The responding side is in key_queries.h. */
#ifndef SERF_KEY_COMMANDS_H
#define SERF_KEY_COMMANDS_H

#include "serf.h"

struct key_commands {
    struct key_command *first; /* owned; a list of running and waiting commands, oldest first */
};

/* Implements serf_keys, and returns the command's id. */
uint32_t key_command_start(struct serf *serf, enum key_operation operation, struct span key,
                           uint8_t relay_factor);

/* Frees all commands without reporting them, and wipes their keys. */
void key_commands_fini(struct serf *serf);

#endif
