/* The block that starts with "==> Serf agent running!" (agent specification, 3.2). */
#ifndef AGENT_BANNER_H
#define AGENT_BANNER_H

#include "agent_address.h"
#include "log.h"

/* Prints the banner, as a single record if the log format is JSON. `addresses` must have the port
 * that was actually bound. An empty bind address is shown as ":port", and an empty advertise
 * address is omitted. */
void banner_print(struct agent_log *log, const struct agent_config *config,
                  const struct agent_addresses *addresses, bool encrypted);

#endif
