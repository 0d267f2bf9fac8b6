/* The environment in which a handler or health check runs (docs/events.md). */
#ifndef AGENT_HANDLER_ENVIRONMENT_H
#define AGENT_HANDLER_ENVIRONMENT_H

#include "handler_event.h"
#include "text_map.h"

/* Returns this process's environment without the agent's own secrets, plus the SERF_* variables
 * that describe the event and the local member. If `event` is NULL, nothing is added. The result is
 * sorted by name, NULL-terminated and allocated as one block, which the caller frees. On failure,
 * returns NULL and appends the reason to `error`. */
char **handler_environment(const struct handler_event *event, const char *self_name,
                           const struct text_map *tags, struct buffer *error);

#endif
