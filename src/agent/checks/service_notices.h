/* Warnings about `services` and `checks` that are valid, but cannot mean what they say. */
#ifndef CHECKS_SERVICE_NOTICES_H
#define CHECKS_SERVICE_NOTICES_H

#include "config.h"

/* Emits one warning per mistake, with the origin of the setting. The definitions need not be valid.
 * Resolves no names, and quotes no command, header or query. */
void service_notices(const struct agent_config *config, config_notice *notice, void *context);

#endif
