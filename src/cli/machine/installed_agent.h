/* The agent that systemd runs as serf.service, as `serf setup` sees it: its installation, its
 * configuration and its RPC socket. Functions that fail append the reason to setup->change.error. */
#ifndef CLI_INSTALLED_AGENT_H
#define CLI_INSTALLED_AGENT_H

#include "default_agent.h"
#include "member_selection.h"
#include "machine_change.h"
#include "setup_options.h"

#include <jansson.h>

/* Keeps an agent that has no other configuration on loopback. */
#define DEFAULT_FILE CONFIG_DIRECTORY "/cserf-default.json"

struct setup {
    const struct setup_options *options;
    struct machine_change change;
    struct buffer *error; /* the same as change.error */
    const char *prefix;   /* "/usr" or "/usr/local" */
    const char *user;     /* the agent's, which may not exist yet after `make install` */
    bool has_user;
    uid_t uid;
    gid_t gid;
    json_t *check;             /* owned: the last report of -check-config */
    bool is_open;              /* its configuration has neither a key nor an address to bind */
    struct rpc_client *client; /* the next three are set by installed_agent_refresh */
    struct member_list members;
    const struct rpc_member *self;
    struct buffer report; /* printed once the change has succeeded */
};

/* Checks the installation, and runs `steps` as one change of the machine. */
bool setup_perform(bool (*steps)(struct setup *setup), const struct setup_options *options,
                   struct buffer *error);

/* Creates the agent's user and state directory, which `make install` leaves out. They are never removed. */
bool installed_agent_create_user(struct setup *setup);

/* Connects anew, and fetches the members. Unlike the others, this reports to `error`. */
bool installed_agent_refresh(struct setup *setup, struct buffer *error);
/* The same, with an error that says how to get an agent. */
bool installed_agent_require(struct setup *setup);

/* Returns whether the agent published the service at the last refresh. */
bool installed_agent_has_service(const struct setup *setup, const char *name);

/* Reloads the agent, also when the change is undone. It then waits until `service` is declared, or is
 * gone, unless that is NULL. */
bool installed_agent_reload(struct setup *setup, const char *service, bool declared);

/* Has the agent validate its configuration without the planned files and `omitted`. If that is NULL,
 * it validates the configuration with the one planned file instead. */
bool installed_agent_check(struct setup *setup, const char *omitted);

/* The same with the text `settings` instead of the file `path`. */
bool installed_agent_try(struct setup *setup, const char *path, struct span settings);
/* Only reads the settings, without the planned files and `omitted`. They need not be valid. */
bool installed_agent_read(struct setup *setup, const char *omitted);

/* Returns a setting as of the last check, which the caller owns, or NULL if it has its default. Sets
 * `*origin` to where it comes from. */
json_t *installed_agent_setting(const struct setup *setup, const char *key, struct span *origin);

/* Plans a configuration file that only root and the agent can read. NULL `settings` are an error. */
bool installed_agent_plan(struct setup *setup, const char *path, const json_t *settings);

struct endpoint gossip_address(const struct rpc_member *member);

#endif
