/* `serf setup access`: admits a user as an application, or takes that back.
 *
 * It only writes an entry of rpc_users. The agent opens its socket to that user, and limits the user's
 * rights (rpc_access.h). */
#include "installed_agent.h"
#include "setup_paths.h"
#include "words.h"

#include <stdlib.h>

#define ACCESS_FILE(user) FORMATTED(CONFIG_DIRECTORY "/access-%s.json", user)

constexpr size_t USER_NAME_SIZE_MAX = 64;
constexpr unsigned NO_GROUP = 65534;

/* The name ends up in a path and in shell commands. */
static bool is_valid_name(const char *name)
{
    for (const char *c = name; *c; c++)
        if (!ascii_is_alphanumeric((uint8_t)*c) && !strchr("._-", *c))
            return false;
    return *name && *name != '-' && strlen(name) <= USER_NAME_SIZE_MAX;
}

/* Finds the user as the agent will, which reads only /etc/passwd. */
static bool find_user(const char *name, uid_t *user)
{
    BUFFER(entry, SYSTEM_OUTPUT_SIZE_MAX);
    char *end;
    unsigned long long number = strtoull(name, &end, 10);
    if (*end != '\0') {
        if (!system_capture(FORMATTED("getent -s files passwd %s | cut -d: -f3", name), SPAN_EMPTY,
                            &entry) ||
            entry.size == 0)
            return false;
        number = strtoull(buffer_text(&entry), NULL, 10);
    }
    *user = (uid_t)number;
    return number < (uid_t)-1;
}

static bool reaches_agent(const struct setup *setup, uid_t user)
{
    return system_succeeds(FORMATTED("setpriv --reuid=%u --regid=%u --clear-groups %s/bin/serf "
                                     "members -rpc-addr=" AGENT_ADDRESS,
                                     user, NO_GROUP, setup->prefix));
}

/* The command must not suggest a limit that does not hold. */
static bool check_is_unprivileged(struct setup *setup, const char *name, uid_t user)
{
    if (user == 0 || user == setup->uid)
        return buffer_refuse(setup->error,
                             "%s already controls the agent; run the application as a user of its "
                             "own, and admit that one",
                             name);
    if (system_succeeds(FORMATTED("id -Gn %s | tr ' ' '\\n' | grep -x _cserf", name)))
        return buffer_refuse(setup->error,
                             "%s is in the group _cserf, which can run release scripts as root; "
                             "first run \"sudo gpasswd -d %s _cserf\", and restart the application "
                             "after this command",
                             name, name);
    return true;
}

static bool grant_access(struct setup *setup)
{
    const char *name = setup->options->user;
    SCOPED(json_decrefp)
    json_t *settings = json_pack("{s:[s+]}", "rpc_users", APPLICATION_USER_PREFIX, name);
    uid_t user;
    if (!find_user(name, &user))
        return buffer_refuse(
            setup->error, "/etc/passwd has no user %s; create it, or give a numeric user ID", name);
    if (!check_is_unprivileged(setup, name, user))
        return false;
    if (!installed_agent_require(setup))
        return false;
    if (!installed_agent_plan(setup, ACCESS_FILE(name), settings))
        return false;
    if (!installed_agent_check(setup, NULL))
        return false;
    if (!change_apply(&setup->change))
        return false;
    bool needs_reload = setup->change.file_count > 0 || !reaches_agent(setup, user);
    if (needs_reload && !installed_agent_reload(setup, NULL, false))
        return false;
    if (!reaches_agent(setup, user))
        return buffer_refuse(
            setup->error, "%s cannot reach the agent; \"journalctl -u serf\" has the reason", name);
    return buffer_printf(&setup->report,
                         "Programs of %s can use members, events, queries, jobs and tags, but "
                         "cannot control the agent, services or deploys.\n",
                         name);
}

static bool remove_access(struct setup *setup)
{
    const char *name = setup->options->user;
    uid_t user;
    if (!change_plan(&setup->change, ACCESS_FILE(name), NULL, 0, 0))
        return false;
    if (setup->change.file_count > 0) {
        if (!installed_agent_require(setup) || !installed_agent_check(setup, ACCESS_FILE(name)))
            return false;
        if (!change_apply(&setup->change))
            return false;
        if (!installed_agent_reload(setup, NULL, false))
            return false;
    }
    if (find_user(name, &user) && reaches_agent(setup, user))
        return buffer_printf(&setup->report,
                             "Warning: %s can still use the agent; look for its name or its ID, "
                             "%u, in the rpc_users of the files in " CONFIG_DIRECTORY ".\n",
                             name, user);
    return buffer_printf(&setup->report, "%s is not admitted as an application.\n", name);
}

bool setup_access(const struct setup_options *options, struct buffer *error)
{
    if (!is_valid_name(options->user))
        return buffer_refuse(error,
                             "invalid user \"%s\": expected a numeric ID, or a name of letters, "
                             "digits and the characters . _ -",
                             options->user);
    return setup_perform(options->remove ? remove_access : grant_access, options, error);
}
