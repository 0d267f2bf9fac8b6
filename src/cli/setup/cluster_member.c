/* Configures and starts a member (see cluster_member.h). */
#include "cluster_member.h"

#include "base64.h"
#include "foreign_stamps.h"
#include "json_tree.h"
#include "json_writer.h"
#include "saved_text.h"

#include <errno.h>
#include <unistd.h>

#define SANDBOX_FILE   "/etc/systemd/system/serf.service.d/sandbox.conf"
#define SANDBOX_TARGET "/share/cserf/sandbox.conf" /* under the prefix */
#define LOOPBACK       "127.0.0.1:7946"
#define STOP_FIRST "run \"sudo systemctl disable --now serf\" so that it cannot start without a key"

/* Sets `*value` to NULL if the file does not exist. */
static bool read_json(const char *path, json_t **value, struct buffer *error)
{
    SCOPED(file_state_fini) struct file_state file = {};
    *value = NULL;
    if (!file_state_read(path, &file, error))
        return false;
    size_t start = error->size;
    if (!saved_text_accept(&file.contents, error))
        return buffer_introduce(error, start, "%s: ", path);
    if (S_ISREG(file.mode))
        *value = json_tree_parse(buffer_span(&file.contents));
    return !file.mode || *value ||
           buffer_refuse(error, "%s is not a regular file with valid JSON", path);
}

/* --- the key --- */

bool cluster_member_read_key(struct setup *setup, const struct join_token *offered,
                             struct join_token *own)
{
    SCOPED(json_decrefp) json_t *keys = NULL;
    if (!read_json(KEYRING_FILE, &keys, setup->error))
        return false;
    for (size_t i = json_array_size(keys); i-- > 0;) {
        if (!join_token_parse_key(span_text(json_string_value(json_array_get(keys, i))), own))
            return buffer_refuse(setup->error, KEYRING_FILE " contains an invalid key");
        if (offered && span_equal(join_token_key(offered), join_token_key(own)))
            break;
    }
    return !keys || own->key_size > 0 ||
           buffer_refuse(setup->error, KEYRING_FILE " is not a list of keys");
}

static bool plan_keyring(struct setup *setup, const struct join_token *token)
{
    SECRET_BUFFER(text, JOIN_TOKEN_SIZE_MAX);
    buffer_append_text(&text, "[\"");
    base64_encode(join_token_key(token), &text);
    buffer_append_text(&text, "\"]\n");
    return change_plan_unrecorded(&setup->change, KEYRING_FILE, buffer_text(&text), S_IFREG | 0600,
                                  setup->uid, setup->gid);
}

/* --- the configuration --- */

/* The package's own file keeps an unconfigured agent on loopback, and would override ours. */
static bool plan_removal_of_default(struct setup *setup, const char *path)
{
    SCOPED(json_decrefp) json_t *settings = NULL;
    const char *bind = "", *snapshot = SNAPSHOT_FILE;
    bool is_default =
        read_json(path, &settings, IGNORED_ERROR) &&
        json_unpack(settings, "{s:s s?s !}", "bind", &bind, "snapshot_path", &snapshot) == 0 &&
        strcmp(bind, LOOPBACK) == 0 && strcmp(snapshot, SNAPSHOT_FILE) == 0;
    return !is_default || change_plan_unrecorded(&setup->change, path, NULL, 0, 0, 0);
}

static size_t count_alive(const struct member_list *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++)
        count += member_is_alive(&members->members[i]);
    return count;
}

/* A new key would cut the machine off from a cluster that the user has set up. */
static bool refuse_own_cluster(struct setup *setup)
{
    static const char *const keys[] = {"retry_join",  "start_join", "discover", "keyring_file",
                                       "encrypt_key", "label",      "bind",     "interface",
                                       "rpc_addr",    "rpc_auth"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct span origin;
        SCOPED(json_decrefp) json_t *value = installed_agent_setting(setup, keys[i], &origin);
        if (value)
            return buffer_refuse(
                setup->error,
                "%.*s sets %s, so this agent is already configured; to let serf setup "
                "configure it, " STOP_FIRST ", and remove that setting",
                SPAN_PRINT(origin), keys[i]);
    }
    SCOPED(member_list_fini) struct member_list members = {};
    SCOPED(client_close)
    struct rpc_client *client =
        rpc_client_open(RPC_ADDRESS_DEFAULT, "", IGNORED_ERROR, IGNORED_ERROR);
    return !client || !client_read_members(client, &members, IGNORED_ERROR) ||
           count_alive(&members) < 2 ||
           buffer_refuse(setup->error, "the agent on this machine is a member of a cluster; to "
                                       "leave that one, stop the agent first");
}

static bool has_setting(const struct setup *setup, const char *key)
{
    SCOPED(json_decrefp) json_t *value = installed_agent_setting(setup, key, &SPAN_EMPTY);
    return value != NULL;
}

bool cluster_member_load(struct setup *setup, json_t **settings)
{
    if (!plan_removal_of_default(setup, CONFIG_DIRECTORY "/serf.json"))
        return false;
    if (!plan_removal_of_default(setup, DEFAULT_FILE))
        return false;
    bool has_default = setup->change.file_count > 0;
    if (!read_json(CLUSTER_FILE, settings, setup->error) ||
        !installed_agent_read(setup, CLUSTER_FILE))
        return false;
    if (*settings)
        return span_equal_text(
                   span_text(json_string_value(json_object_get(*settings, "keyring_file"))),
                   KEYRING_FILE) ||
               buffer_refuse(setup->error,
                             CLUSTER_FILE " does not set keyring_file to " KEYRING_FILE
                                          "; to let serf setup configure this agent, " STOP_FIRST
                                          ", and delete that file");
    setup->is_open = !has_default && !has_setting(setup, "bind") &&
                     !has_setting(setup, "interface") && !has_setting(setup, "keyring_file") &&
                     !has_setting(setup, "encrypt_key");
    *settings =
        json_pack("{s:n s:[] s:b s:s s:s s:s s:s s:s}", "bind", "retry_join", "rejoin_after_leave",
                  true, "keyring_file", KEYRING_FILE, "snapshot_path", SNAPSHOT_FILE, "rpc_addr",
                  AGENT_ADDRESS, "http_addr", "127.0.0.1:7374", "failover_time", "500ms");
    return refuse_own_cluster(setup);
}

/* Setup's other settings are the same everywhere, and name files that do not exist yet. */
static bool check_address(struct setup *setup, const json_t *settings)
{
    BUFFER(text, CHANGE_FILE_SIZE_MAX);
    struct json_writer json = json_writer_make(&text, JSON_STYLE_COMPACT);
    json_begin_object(&json);
    json_field_text(&json, "bind", json_string_value(json_object_get(settings, "bind")));
    json_field_text(&json, "advertise", json_string_value(json_object_get(settings, "advertise")));
    json_end_object(&json);
    return installed_agent_try(setup, CLUSTER_FILE, buffer_span(&text));
}

/* The user may have a copy of the sandbox, or may have removed it since an earlier setup. A link follows
 * cserf when that moves between /usr/local and /usr. */
static bool plan_sandbox(struct setup *setup, bool is_first_setup)
{
    const char *target = FORMATTED("%s" SANDBOX_TARGET, setup->prefix);
    SCOPED(file_state_fini) struct file_state link = {};
    if (!file_state_read(SANDBOX_FILE, &link, setup->error))
        return false;
    bool is_shipped =
        S_ISLNK(link.mode) && span_ends_with(buffer_span(&link.contents), SANDBOX_TARGET);
    if (link.mode ? !is_shipped : !is_first_setup)
        return true;
    if (!change_is_users_file(SANDBOX_FILE))
        return change_plan(&setup->change, SANDBOX_FILE, target, S_IFLNK, 0);
    return access(SANDBOX_FILE, F_OK) == 0 ||
           change_plan_unrecorded(&setup->change, SANDBOX_FILE, target, S_IFLNK, 0, 0);
}

/* Takes over the files of a setup that was killed, whose agent may still have its old settings.
 * Releases up to 0.12.0 left no copies at all then. Other files are refused here, and simply stay the
 * user's. */
static void plan_unfinished(struct setup *setup, const json_t *settings)
{
    bool has_copy = change_has_copy(CLUSTER_FILE);
    if (has_copy && !change_is_unfinished(CLUSTER_FILE))
        return;
    bool is_taken_over = installed_agent_plan(setup, CLUSTER_FILE, settings);
    if (is_taken_over && !has_copy && access(SANDBOX_FILE, F_OK) == 0)
        change_plan(&setup->change, SANDBOX_FILE, FORMATTED("%s" SANDBOX_TARGET, setup->prefix),
                    S_IFLNK, 0);
    buffer_reset(setup->error);
}

static bool plan_files(struct setup *setup, const json_t *settings)
{
    SCOPED(json_decrefp) json_t *before = NULL;
    if (!read_json(CLUSTER_FILE, &before, setup->error))
        return false;
    if (before)
        plan_unfinished(setup, before);
    if (!plan_sandbox(setup, !before))
        return false;
    if (json_equal(before, settings) || installed_agent_plan(setup, CLUSTER_FILE, settings))
        return true;
    if (!change_is_users_file(CLUSTER_FILE))
        return false;
    buffer_reset(setup->error); /* the usual advice is simply to delete the file */
    return buffer_refuse(setup->error, CLUSTER_FILE
                         " has been edited, so it stays as it is; make the "
                         "change there, and restart the agent. To start over instead, " STOP_FIRST
                         ", remove that file, and repeat this command");
}

/* --- the agent --- */

/* On a full disk, an undo can leave neither file, and the agent must not be started then. */
#define IF_CONFIGURED(command)                                                                     \
    "if [ -e " DEFAULT_FILE " ] || [ -e " CLUSTER_FILE " ]; then " command "; fi"

static bool fall_back_on_loopback(struct machine_change *change)
{
    if (!change_plan_fallback(change, DEFAULT_FILE, "{\"bind\": \"" LOOPBACK "\"}\n"))
        return false;
    return change_run(change, NULL, IF_CONFIGURED("systemctl try-restart serf.service"));
}

static bool plan_removals(struct setup *setup, const json_t *settings, struct span cluster)
{
    size_t planned = setup->change.file_count;
    if (!foreign_stamps_plan_removal(setup, settings, FOREIGN_VERSIONS, cluster))
        return false;
    if (setup->change.file_count > planned)
        buffer_append_text(
            &setup->report,
            "This machine had deploys that the cluster does not know, so those services "
            "count as new here.\n");
    return foreign_stamps_plan_removal(setup, settings, FOREIGN_CRON_RECORDS, cluster);
}

/* A running agent could write its stamps and records back. */
static bool prepare_to_drop_stamps(struct setup *setup)
{
    if (!system_succeeds("systemctl is-active serf.service"))
        return true;
    return change_run(&setup->change, "systemctl stop serf.service",
                      setup->is_open ? IF_CONFIGURED("systemctl start serf.service")
                                     : "systemctl start serf.service");
}

static bool write_files(struct setup *setup, const json_t *settings, const struct join_token *token,
                        struct span cluster)
{
    bool needs_key = access(KEYRING_FILE, F_OK) != 0 && errno == ENOENT;
    size_t planned = setup->change.file_count;
    if (!installed_agent_create_user(setup))
        return false;
    if (needs_key && !plan_removals(setup, settings, cluster))
        return false;
    bool drops_stamps = setup->change.file_count > planned;
    if (needs_key && !plan_keyring(setup, token))
        return false;
    if (!plan_files(setup, settings))
        return false;
    if (setup->is_open && !fall_back_on_loopback(&setup->change))
        return false;
    if (drops_stamps && !prepare_to_drop_stamps(setup))
        return false;
    return change_apply(&setup->change);
}

bool cluster_member_start(struct setup *setup, const json_t *settings,
                          const struct join_token *token, struct span cluster)
{
    SCOPED(pair_list_fini) struct pair_list info = {};
    if (!check_address(setup, settings))
        return false;
    if (!write_files(setup, settings, token, cluster))
        return false;
    bool restart = setup->change.file_count > 0 || !installed_agent_refresh(setup, IGNORED_ERROR);
    if (!change_start_unit(&setup->change, "serf.service", restart))
        return false;
    if (!installed_agent_refresh(setup, setup->error) ||
        !client_read_section(setup->client, "serf", &info, setup->error))
        return false;
    if (setup->uid == 0)
        advise("the agent runs as root, which the sandbox does not confine; see \"systemctl cat "
               "serf\"");
    return span_equal_text(section_find(&info, "encrypted"), "true") ||
           buffer_refuse(setup->error, "the agent does not encrypt its gossip; restart it");
}

bool cluster_member_has_joined(struct setup *setup)
{
    return installed_agent_refresh(setup, IGNORED_ERROR) && count_alive(&setup->members) > 1;
}

void cluster_member_add_seeds(const struct setup *setup, struct join_token *token)
{
    struct endpoint address = gossip_address(setup->self);
    join_token_add_seed(token, &address);
    for (size_t i = 0; i < setup->members.count; i++) {
        address = gossip_address(&setup->members.members[i]);
        if (member_is_alive(&setup->members.members[i]))
            join_token_add_seed(token, &address);
    }
}

void cluster_member_report(struct setup *setup)
{
    struct endpoint address = gossip_address(setup->self);
    size_t alive = count_alive(&setup->members);
    buffer_printf(&setup->report, "%.*s is at %s, in an encrypted cluster of %zu member%s.\n\n",
                  SPAN_PRINT(setup->self->name), ENDPOINT_TEXT(&address), alive,
                  alive == 1 ? "" : "s");
}
