/* Translates the agent's settings into the configuration of the protocol core. */
#ifndef AGENT_NODE_SETTINGS_H
#define AGENT_NODE_SETTINGS_H

#include "config.h"
#include "serf.h"

/* Initializes `serf` from validated settings, whose strings it borrows. The caller still has to set
 * swim.meta, swim.advertise and swim.keyring. */
void node_settings_apply(struct serf_config *serf, const struct agent_config *config);

#endif
