/* `serf setup join`, with a token alone or with -seeds.
 *
 * A token names members that are running, so the command succeeds only once the agent has joined. Its seed
 * nodes are then the members that were alive, and no machine is special. Those of -seeds may not exist
 * yet, so that form fails only on evidence that a join cannot work. They are stored as given, and the
 * agent keeps watching them, which is how it finds a seed node that has been rebuilt. */
#include "catch_up_unit.h"
#include "cluster_member.h"
#include "loop.h"
#include "member_address.h"
#include "seed_list.h"
#include "seed_probe.h"
#include "socket_address.h"
#include "stop_signals.h"
#include "stream.h"

#include <unistd.h>

#define JOIN_TIMEOUT_NS (30 * NANOSECONDS_PER_S)
#define NEXT_STEP "Next, declare what runs here with \"sudo serf setup service NAME CHECK\".\n"

struct join {
    struct setup *setup;
    json_t *settings; /* owned: those of cluster.json */
    struct join_token token;
    struct seed_list seeds;
    bool is_member; /* the agent has the key, and has already joined */

    /* What probe_seeds has found. */
    enum seed_answer answer; /* the best one */
    struct endpoint contact; /* the seed node that gave it */
    struct buffer problems;  /* a line for each seed node that did not accept */
    struct buffer members;   /* the push/pull message of a seed node with this key, or empty */
};

static void join_fini(struct join *join)
{
    json_decref(join->settings);
    buffer_fini(&join->problems);
    buffer_fini(&join->members);
}

/* --- probing the seed nodes --- */

/* Behind NAT, the machine's address is on none of its interfaces. */
static bool is_own_address(const struct join *join, const struct endpoint *address)
{
    struct endpoint advertised =
        join->setup->self ? gossip_address(join->setup->self) : (struct endpoint){};
    return endpoint_is_loopback(address) || member_address_is_local(address) ||
           endpoint_equal(address, &advertised);
}

/* Returns false if another member has this machine's name. */
static bool probe_address(struct join *join, const struct endpoint *address)
{
    SCOPED(json_decrefp)
    json_t *configured = installed_agent_setting(join->setup, "node_name", &SPAN_EMPTY);
    const json_t *edited = json_object_get(join->settings, "node_name");
    const char *name = text_or_empty(json_string_value(edited ? edited : configured));
    struct endpoint holder = {};
    enum seed_answer answer = SEED_SILENT;
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    if (is_own_address(join, address))
        buffer_append_text(&reason, "that is this machine's own address");
    else
        answer = seed_probe(address, join_token_key(&join->token), name, &holder, &join->members,
                            &reason);
    if (answer != SEED_ACCEPTS)
        buffer_printf(&join->problems, "\n  %s: %s", ENDPOINT_TEXT(address), buffer_text(&reason));
    if (answer > join->answer) {
        join->answer = answer;
        join->contact = *address;
    }
    return holder.address_size == 0 || is_own_address(join, &holder) ||
           buffer_refuse(
               join->setup->error,
               "duplicate name: the member at %s is also called %s; change this machine's "
               "host name, or set node_name in a file in " CONFIG_DIRECTORY ". If this machine "
               "replaces that one, try again once the cluster has noticed that it is gone",
               ENDPOINT_TEXT(&holder), name);
}

/* Stops at the first seed node that would accept this machine. Returns false if its name is taken. */
static bool probe_seeds(struct join *join)
{
    for (size_t i = 0; i < join->seeds.count; i++) {
        const struct seed *seed = &join->seeds.items[i];
        if (seed->address_count == 0)
            buffer_printf(&join->problems, "\n  %s: that name does not resolve", seed->text);
        for (size_t j = 0; j < seed->address_count; j++) {
            if (stop_signal || !probe_address(join, &seed->addresses[j]))
                return false;
            if (join->answer == SEED_ACCEPTS)
                return true;
        }
    }
    return true;
}

static bool refuse_seeds(struct join *join)
{
    return buffer_refuse(join->setup->error, "cannot join the cluster:%s",
                         buffer_text(&join->problems));
}

static bool require_seed(struct join *join)
{
    return probe_seeds(join) && (join->answer == SEED_ACCEPTS || refuse_seeds(join));
}

/* Suggests another key only if that works. The configuration stays, so that an agent without its key
 * cannot start. */
static bool refuse_other_key(struct join *join, bool has_joined)
{
    if (!require_seed(join))
        return buffer_refuse(join->setup->error,
                             "\nThis machine keeps the different key that it already has%s.",
                             has_joined ? ", and is still a member of its cluster" : "");
    return buffer_refuse(
        join->setup->error,
        "this machine already has a different key.\n"
        "If it has missed a key rotation, run \"sudo serf keys -install=-\" and \"sudo serf keys "
        "-use=-\" here, and paste the cluster's key.\n"
        "If it belongs to another cluster, leave that one as follows, and repeat this command:\n"
        "  sudo systemctl stop serf && sudo rm -f " KEYRING_FILE " " SNAPSHOT_FILE);
}

static bool start_member(struct join *join)
{
    return cluster_member_start(join->setup, join->settings, &join->token,
                                buffer_span(&join->members));
}

static bool wait_until_joined(struct setup *setup)
{
    for (uint64_t deadline = loop_now() + JOIN_TIMEOUT_NS; !cluster_member_has_joined(setup);)
        if (!change_pause(deadline))
            return false;
    return true;
}

/* --- with a token --- */

static void set_seeds(json_t *settings, const struct join_token *token)
{
    json_t *seeds = json_array();
    for (size_t i = 0; i < token->seed_count; i++)
        json_array_append_new(seeds, json_string(ENDPOINT_TEXT(&token->seeds[i])));
    json_object_set_new(settings, "retry_join", seeds);
}

/* The token may know only the first machine. This one is a seed node too, so that it does not wait
 * forever if it is the last one left. */
static bool remember_members(struct setup *setup, json_t *settings)
{
    struct join_token current = {};
    cluster_member_add_seeds(setup, &current);
    set_seeds(settings, &current);
    if (!installed_agent_plan(setup, CLUSTER_FILE, settings))
        return false;
    if (!change_apply(&setup->change))
        return false;
    return change_run(&setup->change, "systemctl reload serf.service", NULL);
}

static bool join_now(struct join *join)
{
    struct setup *setup = join->setup;
    if (!join->is_member) {
        if (!require_seed(join))
            return false;
        set_seeds(join->settings, &join->token);
    }
    if (!member_address_choose(setup->options->bind, join->is_member ? NULL : &join->contact,
                               join->settings, setup->error))
        return false;
    if (!start_member(join))
        return false;
    if (!wait_until_joined(setup))
        return buffer_refuse(
            setup->error,
            "the agent has not joined the cluster; \"journalctl -u serf\" has its log");
    if (change_is_planned(&setup->change, CLUSTER_FILE) && !remember_members(setup, join->settings))
        return false;
    cluster_member_report(setup);
    return buffer_append_text(&setup->report, NEXT_STEP);
}

/* --- with -seeds --- */

/* Returns the address that best shows the cluster's network, or NULL. If this machine is a seed node, the
 * others look for it at that address. */
static const struct endpoint *find_network(const struct join *join)
{
    const struct endpoint *found = join->answer >= SEED_TCP_ONLY ? &join->contact : NULL;
    for (const struct seed *seed = join->seeds.items; seed < join->seeds.items + join->seeds.count;
         seed++)
        for (const struct endpoint *at = seed->addresses;
             at < seed->addresses + seed->address_count; at++) {
            if (endpoint_is_loopback(at) || !route_source(at, &(struct endpoint){}))
                continue;
            if (member_address_is_local(at))
                return at;
            found = found ? found : at;
        }
    return found;
}

/* Debian maps a machine's own name to 127.0.1.1, where the agent would not recognize itself. It would
 * then wait for that seed node forever. */
static void store_seeds(struct join *join)
{
    struct endpoint own;
    const char *bind = text_or_empty(json_string_value(json_object_get(join->settings, "bind")));
    bool has_address = member_address_read(bind, &own, IGNORED_ERROR) && !endpoint_is_any(&own);
    json_t *stored = json_array();
    for (size_t i = 0; i < join->seeds.count; i++) {
        const struct seed *seed = &join->seeds.items[i];
        bool is_self =
            has_address && seed->address_count > 0 && endpoint_is_loopback(&seed->addresses[0]);
        json_array_append_new(stored, json_string(is_self ? ENDPOINT_TEXT(&own) : seed->text));
    }
    json_object_set_new(join->settings, "retry_join", stored);
}

static void report_progress(struct join *join)
{
    struct setup *setup = join->setup;
    if (cluster_member_has_joined(setup)) {
        buffer_append_text(&setup->report, "This machine has joined. ");
        cluster_member_report(setup);
        if (join->answer == SEED_TCP_ONLY)
            buffer_printf(&setup->report, "Warning: no seed node answers over UDP:%s\n\n",
                          buffer_text(&join->problems));
    } else {
        buffer_printf(
            &setup->report,
            "This machine is configured, but has not joined another member yet. The agent "
            "keeps trying, and \"sudo serf status\" shows its progress.%s\n\n",
            buffer_text(&join->problems));
    }
    buffer_append_text(&setup->report, NEXT_STEP);
}

static bool join_eventually(struct join *join)
{
    struct setup *setup = join->setup;
    if (!probe_seeds(join))
        return false;
    if (join->answer == SEED_REFUSES)
        return refuse_seeds(join);
    if (!member_address_choose(setup->options->bind, find_network(join), join->settings,
                               setup->error))
        return false;
    store_seeds(join);
    if (!start_member(join))
        return false;
    if (join->answer != SEED_SILENT)
        wait_until_joined(setup);
    report_progress(join);
    return true;
}

/* --- both --- */

static bool read_token(struct join *join)
{
    if (!join_token_read(&join->token, join->setup->error))
        return false;
    for (size_t i = 0; i < join->token.seed_count; i++)
        join->seeds.items[i] =
            (struct seed){.addresses = {join->token.seeds[i]}, .address_count = 1};
    join->seeds.count = join->token.seed_count;
    return true;
}

static bool read_key_and_seeds(struct join *join)
{
    const struct setup_options *options = join->setup->options;
    struct buffer *error = join->setup->error;
    struct endpoint own = {.port = GOSSIP_PORT};
    if (!seed_list_parse(&join->seeds, options->seeds, error) ||
        !join_token_read_key(&join->token, error))
        return false;
    if (options->bind && !member_address_read(options->bind, &own, error))
        return false;
    seed_list_resolve(&join->seeds, own.port);
    return true;
}

static bool join_cluster(struct setup *setup)
{
    SCOPED(join_fini)
    struct join join = {.setup = setup,
                        .problems = {.maximum = CLI_ERROR_SIZE_MAX},
                        .members = {.maximum = DECOMPRESSED_MAX}};
    struct join_token own = {};
    bool has_seeds = setup->options->seeds != NULL;
    if (!cluster_member_load(setup, &join.settings))
        return false;
    if (!(has_seeds ? read_key_and_seeds(&join) : read_token(&join)))
        return false;
    if (!cluster_member_read_key(setup, &join.token, &own))
        return false;
    bool has_joined = own.key_size > 0 && cluster_member_has_joined(setup);
    if (own.key_size > 0 && !span_equal(join_token_key(&own), join_token_key(&join.token)))
        return refuse_other_key(&join, has_joined);
    join.is_member = has_joined && access(CLUSTER_FILE, F_OK) == 0;
    bool may_have_moved = own.key_size == 0 || change_is_unfinished(CLUSTER_FILE);
    if (!(has_seeds ? join_eventually(&join) : join_now(&join)))
        return false;
    if (!may_have_moved)
        return true;
    return catch_up_units_restart(setup); /* They may have finished in another cluster. */
}

bool setup_join(const struct setup_options *options, struct buffer *error)
{
    return setup_perform(join_cluster, options, error);
}
