/* The rules by which `serf render` keeps servers that its agent cannot vouch for (docs/render.md).
 *
 * A restart changes the usual rules in two ways:
 *  - The agent has forgotten the members that had left, so a new file could lose the servers that
 *    fallback= or retained= is meant to keep. While the agent lists no instance of such a service, the
 *    file is written only if that adds a line, or removes the line of a member that the agent knows.
 *  - A machine that boots alone should serve its own instances without waiting for its peers. Except
 *    with -once, the file is then written if it lists no member, or if it lacks this machine, which has
 *    a healthy instance of every service in the template.
 *
 * The file is the only memory that survives a restart of both the agent and the command, so the rules
 * compare its text with what the template gives now. They do no I/O. */
#ifndef CLI_KEPT_SERVERS_H
#define CLI_KEPT_SERVERS_H

#include "member_template.h"

struct file_update {
    struct member_template *template;
    const struct member_list *list;
    enum template_escape escape;
    struct span old, new; /* the file's contents, and the rendering of `list` */
};

/* Returns whether the old file is what the template gives for no members. */
bool update_replaces_no_members(const struct file_update *update);

/* Returns whether the update adds `self`, which the old file lacks, and leaves no block without a
 * server: each block is about a service, and that service is healthy on `self`. */
bool update_adds_own_instance(const struct file_update *update, const struct rpc_member *self);

/* For a list with member_template_lacks_instances: returns whether the update would only remove
 * lines, none of which is about a member that the agent knows. */
bool update_loses_only_forgotten_servers(const struct file_update *update);

/* Returns whether the old file differs only in that it has the only instance of a retained= service,
 * whose member is alive and not in maintenance. Its agent may then be starting. */
bool update_loses_only_sole_instances(const struct file_update *update);

#endif
