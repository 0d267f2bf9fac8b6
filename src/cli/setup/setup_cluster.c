/* `serf setup cluster`, `join` and `token`.
 *
 * A machine finds its cluster again in two ways: through the peers in its snapshot, and through its
 * seed nodes, which are members that were alive when it joined. So no machine is special, not even the
 * first. The address is stored with its prefix length, which lets the agent follow a new DHCP lease. */
#include "address_text.h"
#include "base64.h"
#include "installed_agent.h"
#include "interfaces.h"
#include "join_token.h"
#include "json_tree.h"
#include "loop.h"
#include "saved_text.h"
#include "seed_probe.h"
#include "stop_signals.h"

#include <sys/random.h>
#include <unistd.h>

#define CLUSTER_FILE  CONFIG_DIRECTORY "/cluster.json"
#define KEYRING_FILE  STATE_DIRECTORY "/keyring.json"
#define SNAPSHOT_FILE STATE_DIRECTORY "/snapshot"
#define SANDBOX_FILE  "/etc/systemd/system/serf.service.d/sandbox.conf"

#define JOIN_TIMEOUT_NS (30 * NANOSECONDS_PER_S)
#define TOKEN_WARNING   "The token contains the cluster's encryption key, so keep it secret.\n"

enum { GOSSIP_PORT = 7946 };

/* Sets `*value` to NULL if the file does not exist. */
static bool read_json(const char *path, json_t **value, struct buffer *error)
{
    SCOPED(file_state_fini) struct file_state file = {0};
    *value = NULL;
    if (!file_state_read(path, &file, error))
        return false;
    if (S_ISREG(file.mode) && saved_text_decode(&file.contents))
        *value = json_tree_parse(buffer_span(&file.contents), NULL);
    return !file.mode || *value ||
           buffer_refuse(error, "%s is not a regular file with valid JSON", path);
}

/* --- the key --- */

/* Stores the primary key in `own`, unless there is no keyring. If `offered` is not NULL, and its key is
 * among the others, that one is stored instead. */
static bool read_keyring(struct setup *setup, const struct join_token *offered,
                         struct join_token *own)
{
    SCOPED(json_decrefp) json_t *keys = NULL;
    if (!read_json(KEYRING_FILE, &keys, setup->error))
        return false;
    for (size_t i = json_array_size(keys); i-- > 0;) {
        SECRET_BUFFER(key, JOIN_TOKEN_SIZE_MAX);
        struct span text = secret_text(span_text(json_string_value(json_array_get(keys, i))));
        if (!base64_read(text, &key, IGNORED_ERROR) || !join_token_set_key(own, buffer_span(&key)))
            return buffer_refuse(setup->error, KEYRING_FILE " contains an invalid key");
        if (offered && span_equal(join_token_key(offered), buffer_span(&key)))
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
    return access(KEYRING_FILE, F_OK) == 0 ||
           change_plan_unrecorded(&setup->change, KEYRING_FILE, buffer_text(&text), S_IFREG | 0600,
                                  setup->uid, setup->gid);
}

/* --- the address --- */

static bool read_bind(const char *text, struct endpoint *address, struct buffer *error)
{
    struct subnet subnet;
    if (subnet_is_meant(span_text(text)))
        return subnet_read(span_text(text), &subnet, &(uint16_t){0}, error) &&
               subnet_address_find(&subnet, NULL, address, error);
    return (address_numeric(span_text(text), GOSSIP_PORT, address) && address->address_size > 0) ||
           buffer_refuse(
               error,
               "invalid -bind \"%s\": expected an IP address, or a subnet such as 10.0.0.0/24",
               text);
}

static bool is_usable(const struct interface_address *entry)
{
    return entry->up && !endpoint_is_loopback(&entry->address) &&
           !address_is_link_local(&entry->address);
}

/* Gossip is encrypted, so a machine that has only a public address can use that. */
static bool choose_default(const struct interface_table *table, struct endpoint *address)
{
    bool found = private_address_choose(table, address);
    for (size_t i = 0; !found && i < table->count; i++) {
        *address = table->addresses[i].address;
        found = table->addresses[i].default_route && is_usable(&table->addresses[i]);
    }
    return found;
}

/* Sets `bind` to -bind, or else to the address that leads to `seed`, which may be NULL. */
static bool choose_address(struct setup *setup, const struct endpoint *seed, json_t *settings)
{
    SCOPED(interface_table_fini) struct interface_table table = {0};
    struct endpoint address = {0};
    const char *given = setup->options->bind;
    if (!given && json_is_string(json_object_get(settings, "bind")))
        return true;
    if (!interface_table_read(&table, setup->error) ||
        (given && !read_bind(given, &address, setup->error)))
        return false;
    if (!given && !(seed ? route_source(seed, &address) : choose_default(&table, &address)))
        return buffer_refuse(
            setup->error,
            "found no address that other machines could reach; choose one with -bind");
    const struct interface_address *chosen = interface_table_find(&table, &address);
    if (!chosen)
        return buffer_refuse(setup->error, "invalid -bind: %s is not an address of this machine",
                             ADDRESS_TEXT(&address));
    printf("Using the address %s on %s\n", ADDRESS_TEXT(&address), chosen->interface);
    for (const struct interface_address *other = table.addresses;
         !given && !seed && other < table.addresses + table.count; other++)
        if (other != chosen && is_usable(other) && !other->is_transient &&
            !interface_is_bridge(&table, &other->address))
            printf("To use %s instead, repeat this command with -bind=%s\n", other->interface,
                   ADDRESS_TEXT(&other->address));
    json_object_set_new(
        settings, "bind",
        json_string(given ? given
                          : FORMATTED("%s/%u", ADDRESS_TEXT(&address), chosen->prefix_length)));
    return true;
}

static bool is_local(const struct endpoint *address)
{
    SCOPED(interface_table_fini) struct interface_table table = {0};
    return interface_table_read(&table, IGNORED_ERROR) && interface_table_find(&table, address);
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
        strcmp(bind, "127.0.0.1:7946") == 0 && strcmp(snapshot, SNAPSHOT_FILE) == 0;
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
                "configure it, remove that setting first",
                SPAN_PRINT(origin), keys[i]);
    }
    SCOPED(member_list_fini) struct member_list members = {0};
    SCOPED(client_close)
    struct rpc_client *client =
        rpc_client_open(RPC_ADDRESS_DEFAULT, "", IGNORED_ERROR, IGNORED_ERROR);
    return !client || !client_read_members(client, &members, IGNORED_ERROR) ||
           count_alive(&members) < 2 ||
           buffer_refuse(setup->error, "the agent on this machine is a member of a cluster; to "
                                       "leave that one, stop the agent first");
}

/* Sets `*settings` to those of an earlier setup, or to new ones without an address. */
static bool load_settings(struct setup *setup, json_t **settings)
{
    if (!plan_removal_of_default(setup, CONFIG_DIRECTORY "/serf.json") ||
        !plan_removal_of_default(setup, CONFIG_DIRECTORY "/cserf-default.json") ||
        !read_json(CLUSTER_FILE, settings, setup->error) ||
        !installed_agent_check(setup, CLUSTER_FILE))
        return false;
    if (*settings)
        return span_equal_text(
                   span_text(json_string_value(json_object_get(*settings, "keyring_file"))),
                   KEYRING_FILE) ||
               buffer_refuse(setup->error, CLUSTER_FILE
                             " does not set keyring_file to " KEYRING_FILE
                             "; to let serf setup configure this agent, delete that file first");
    *settings =
        json_pack("{s:n s:[] s:b s:s s:s s:s s:s s:s}", "bind", "retry_join", "rejoin_after_leave",
                  true, "keyring_file", KEYRING_FILE, "snapshot_path", SNAPSHOT_FILE, "rpc_addr",
                  AGENT_ADDRESS, "http_addr", "127.0.0.1:7374", "failover_time", "500ms");
    return refuse_own_cluster(setup);
}

/* Takes over the files of a setup that was killed before it could record them. Other files are refused
 * here, and simply stay the user's. */
static void plan_unfinished(struct setup *setup, const json_t *settings, const char *sandbox)
{
    if (!change_has_copy(CLUSTER_FILE) && installed_agent_plan(setup, CLUSTER_FILE, settings) &&
        access(SANDBOX_FILE, F_OK) == 0)
        change_plan(&setup->change, SANDBOX_FILE, sandbox, S_IFLNK, 0);
    buffer_reset(setup->error);
}

static bool plan_files(struct setup *setup, const json_t *settings)
{
    const char *sandbox = FORMATTED("%s/share/cserf/sandbox.conf", setup->prefix);
    SCOPED(json_decrefp) json_t *before = NULL;
    if (!read_json(CLUSTER_FILE, &before, setup->error))
        return false;
    if (before)
        plan_unfinished(setup, before, sandbox);
    /* The user may have a copy of the sandbox, or may have removed it since an earlier setup. */
    if (!before && access(SANDBOX_FILE, F_OK) != 0 &&
        !change_plan(&setup->change, SANDBOX_FILE, sandbox, S_IFLNK, 0))
        return false;
    return json_equal(before, settings) || installed_agent_plan(setup, CLUSTER_FILE, settings);
}

static bool start_agent(struct setup *setup, const json_t *settings, const struct join_token *token)
{
    struct machine_change *change = &setup->change;
    SCOPED(pair_list_fini) struct pair_list info = {0};
    if (!installed_agent_create_user(setup) || !plan_keyring(setup, token) ||
        !plan_files(setup, settings) || !change_apply(change))
        return false;
    bool restart = change->file_count > 0 || !installed_agent_refresh(setup, IGNORED_ERROR);
    if (!change_start_unit(change, "serf.service", restart) ||
        !installed_agent_refresh(setup, setup->error) ||
        !client_read_section(setup->client, "serf", &info, setup->error))
        return false;
    if (setup->uid == 0)
        advise("the agent runs as root, which the sandbox does not confine; see \"systemctl cat "
               "serf\"");
    return span_equal_text(section_find(&info, "encrypted"), "true") ||
           buffer_refuse(setup->error, "the agent does not encrypt its gossip; restart it");
}

/* Adds this member as a seed node, and then the other live ones. */
static void add_members(const struct setup *setup, struct join_token *token)
{
    struct endpoint address = gossip_address(setup->self);
    join_token_add_seed(token, &address);
    for (size_t i = 0; i < setup->members.count; i++) {
        address = gossip_address(&setup->members.members[i]);
        if (member_is_alive(&setup->members.members[i]))
            join_token_add_seed(token, &address);
    }
}

static void report_membership(struct setup *setup)
{
    struct endpoint address = gossip_address(setup->self);
    size_t alive = count_alive(&setup->members);
    buffer_printf(&setup->report, "%.*s is at %s, in an encrypted cluster of %zu member%s.\n\n",
                  SPAN_PRINT(setup->self->name), ENDPOINT_TEXT(&address), alive,
                  alive == 1 ? "" : "s");
}

/* --- serf setup cluster, and serf setup token --- */

static bool create_cluster(struct setup *setup)
{
    SCOPED(json_decrefp) json_t *settings = NULL;
    struct join_token token = {0};
    if (!load_settings(setup, &settings) || !read_keyring(setup, NULL, &token) ||
        !choose_address(setup, NULL, settings))
        return false;
    if (token.key_size == 0 && json_array_size(json_object_get(settings, "retry_join")) > 0)
        return buffer_refuse(
            setup->error,
            "this machine has joined a cluster, but its key is missing; run \"serf setup join\"");
    if (token.key_size == 0 &&
        (token.key_size = (size_t)getrandom(token.key, KEY_SIZE_MAX, 0)) != KEY_SIZE_MAX)
        return buffer_refuse(setup->error, "cannot generate a key, because getrandom failed");
    if (!start_agent(setup, settings, &token))
        return false;
    add_members(setup, &token);
    report_membership(setup);
    buffer_append_text(&setup->report, TOKEN_WARNING "\n");
    join_token_write(&token, &setup->report);
    return buffer_printf(
        &setup->report,
        "\n\nNext, run \"sudo serf setup join\" on each other machine, and paste the token.\n"
        "The machines must reach each other on port %u, over TCP and UDP.\n",
        setup->self->port);
}

bool setup_cluster(const struct setup_options *options, struct buffer *error)
{
    return setup_perform(create_cluster, options, error);
}

static bool print_token(struct setup *setup)
{
    struct join_token token = {0};
    if (!installed_agent_require(setup) || !read_keyring(setup, NULL, &token))
        return false;
    if (token.key_size == 0)
        return buffer_refuse(setup->error, "there is no key in " KEYRING_FILE);
    add_members(setup, &token);
    if (is_local(&token.seeds[0]) && !seed_probe(&token.seeds[0], join_token_key(&token), "",
                                                 &(struct endpoint){0}, IGNORED_ERROR))
        return buffer_refuse(setup->error,
                             "a token would not work, because the agent has a label, does not use "
                             "the key in " KEYRING_FILE ", or cannot be reached at %s",
                             ENDPOINT_TEXT(&token.seeds[0]));
    fputs(TOKEN_WARNING, stderr);
    join_token_write(&token, &setup->report);
    return buffer_append_u8(&setup->report, '\n');
}

bool setup_token(const struct setup_options *options, struct buffer *error)
{
    struct setup_options printing = *options;
    printing.print = true;
    return setup_perform(print_token, &printing, error);
}

/* --- serf setup join --- */

/* Returns the first seed node that would accept this machine, or NULL with each one's reason. */
static const struct endpoint *find_seed(struct setup *setup, const struct join_token *token,
                                        const json_t *settings)
{
    SCOPED(json_decrefp)
    json_t *configured = installed_agent_setting(setup, "node_name", &SPAN_EMPTY);
    const json_t *edited = json_object_get(settings, "node_name");
    const char *name = text_or_empty(json_string_value(edited ? edited : configured));
    buffer_append_text(setup->error, "cannot join the cluster:");
    for (const struct endpoint *seed = token->seeds;
         seed < token->seeds + token->seed_count && !stop_signal; seed++) {
        struct endpoint holder;
        buffer_printf(setup->error, "\n  %s: ", ENDPOINT_TEXT(seed));
        if (is_local(seed)) {
            buffer_append_text(setup->error, "that is this machine's own address");
        } else if (seed_probe(seed, join_token_key(token), name, &holder, setup->error)) {
            buffer_reset(setup->error);
            if (holder.address_size == 0 || is_local(&holder))
                return seed;
            buffer_printf(setup->error,
                          "duplicate name: the member at %s is also called %s; change this "
                          "machine's host name, "
                          "or set node_name in a file in " CONFIG_DIRECTORY,
                          ENDPOINT_TEXT(&holder), name);
            break;
        }
    }
    return NULL;
}

static void set_seeds(json_t *settings, const struct join_token *token)
{
    json_t *seeds = json_array();
    for (size_t i = 0; i < token->seed_count; i++)
        json_array_append_new(seeds, json_string(ENDPOINT_TEXT(&token->seeds[i])));
    json_object_set_new(settings, "retry_join", seeds);
}

static bool has_joined(struct setup *setup)
{
    return installed_agent_refresh(setup, IGNORED_ERROR) && count_alive(&setup->members) > 1;
}

static bool wait_until_joined(struct setup *setup)
{
    for (uint64_t deadline = loop_now() + JOIN_TIMEOUT_NS; !has_joined(setup);)
        if (!change_pause(deadline))
            return buffer_refuse(
                setup->error,
                "the agent has not joined the cluster; \"journalctl -u serf\" has its log");
    return true;
}

/* The token may know only the first machine. This one is a seed node too, so that it does not wait
 * forever if it is the last one left. */
static bool remember_members(struct setup *setup, json_t *settings)
{
    struct join_token current = {0};
    add_members(setup, &current);
    set_seeds(settings, &current);
    return installed_agent_plan(setup, CLUSTER_FILE, settings) && change_apply(&setup->change) &&
           change_run(&setup->change, "systemctl reload serf.service", NULL);
}

/* Suggests discarding the key only for a token that works. The configuration stays, so that an agent
 * without its key cannot start. */
static bool refuse_other_key(struct setup *setup, const struct join_token *token,
                             const json_t *settings)
{
    if (!find_seed(setup, token, settings))
        return buffer_refuse(setup->error,
                             "\nThis machine keeps the different key that it already has%s.",
                             has_joined(setup) ? ", and is still a member of its cluster" : "");
    return buffer_refuse(
        setup->error,
        "this machine already has a different key, so it belongs to another cluster, or has missed "
        "a key rotation.\n"
        "To discard its key and use the token's, run this, and then repeat the command:\n"
        "  sudo systemctl stop serf && sudo rm -f " KEYRING_FILE " " SNAPSHOT_FILE);
}

static bool join_cluster(struct setup *setup)
{
    SCOPED(json_decrefp) json_t *settings = NULL;
    struct join_token token, own = {0};
    const struct endpoint *seed = NULL;
    if (!load_settings(setup, &settings) || !join_token_read(&token, setup->error) ||
        !read_keyring(setup, &token, &own))
        return false;
    if (own.key_size > 0 && !span_equal(join_token_key(&own), join_token_key(&token)))
        return refuse_other_key(setup, &token, settings);
    bool is_member = own.key_size > 0 && access(CLUSTER_FILE, F_OK) == 0 && has_joined(setup);
    if (!is_member && !(seed = find_seed(setup, &token, settings)))
        return false;
    if (!is_member)
        set_seeds(settings, &token);
    if (!choose_address(setup, seed, settings) || !start_agent(setup, settings, &token) ||
        !wait_until_joined(setup) ||
        (change_is_planned(&setup->change, CLUSTER_FILE) && !remember_members(setup, settings)))
        return false;
    report_membership(setup);
    return buffer_append_text(
        &setup->report,
        "Next, declare what runs here with \"sudo serf setup service NAME CHECK\".\n");
}

bool setup_join(const struct setup_options *options, struct buffer *error)
{
    return setup_perform(join_cluster, options, error);
}
