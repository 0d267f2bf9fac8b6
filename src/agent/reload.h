/* Reloads the configuration on SIGHUP (docs/agent.md). */
#ifndef AGENT_RELOAD_H
#define AGENT_RELOAD_H

#include "agent_tags.h"
#include "config.h"
#include "event_handlers.h"
#include "restart_check.h"

/* The reloads that were refused because their tags did not fit. That depends on the running jobs and
 * on the other members, so -check-config cannot foresee it, and `serf setup` asks the agent. */
struct refused_reloads {
    uint64_t count;
    char reason[512]; /* of the last one */
};

/* Everything that a reload can change. */
struct reload_targets {
    struct agent_config *config; /* receives the new values of the RELOAD_APPLIES keys */
    /* Receives the names of the other keys whose values differ from those in use. */
    struct text_list *awaiting_restart;
    struct refused_reloads *refused;
    struct agent_log *log;
    struct event_handlers *handlers;
    struct agent_tags *tags;
    struct restart_check *restart_check;
    struct checks **checks; /* a reload replaces them */
    void *context;
    /* Creates the checks of a configuration, or returns NULL with the reason in `error`. */
    struct checks *(*new_checks)(void *context, const struct agent_config *config,
                                 struct buffer *error);
    struct node *node;
};

/* Reads the flags, files and environment again. If the result is invalid, logs why and changes
 * nothing. Otherwise applies the reloadable settings, and reports the changed ones that need a
 * restart: an operator who sees "Reloading" would assume that they are in effect. Tags are left
 * alone if they come from a tags file. Either way, it then runs restart_check. */
void reload_configuration(const struct reload_targets *targets, int argc, char **argv);

/* Appends the report "refused-reloads". */
void refused_reloads_write(const struct refused_reloads *refused, struct buffer *out);

/* Replaces the event handlers and their limits with those of `config`. Startup uses this too. On
 * failure, nothing changes. */
bool handlers_apply_config(struct event_handlers *handlers, const struct agent_config *config,
                           struct buffer *error);

#endif
