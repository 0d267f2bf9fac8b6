/* `serf setup handle-deploy`, the shipped handler of a deploy's query. It runs as the agent's user:
 * it drains the instance, waits for its requests, has root run the release script (deploy_socket.c),
 * and waits until the instance is healthy. What it prints leaves the machine, except
 * for the lines that it quotes from the script (see enum failed_output). */
#include "drained_run.h"
#include "duration.h"
#include "installed_agent.h"
#include "loop.h"
#include "port_connections.h"
#include "release_script.h"
#include "release_version.h"
#include "service_instance.h"

#include <stdlib.h>

enum { PAYLOAD_SIZE_MAX = 512 };

struct requests {
    uint16_t port;                   /* 0 if the service has none */
    bool in_flight;                  /* as of the last look */
    uint64_t began_at, last_seen_at; /* the latter is 0 if none has held up the script */
    bool is_only_instance;           /* no other one was healthy when the drain began */
};

static bool has_requests(void *context)
{
    struct requests *requests = context;
    requests->in_flight = requests->port != 0 && port_has_connections(requests->port);
    if (requests->in_flight)
        requests->last_seen_at = loop_now();
    return requests->in_flight;
}

static bool inspect_service(struct rpc_client *client, const char *name, struct requests *requests,
                            struct buffer *error)
{
    SCOPED(member_list_fini) struct member_list list = {};
    SCOPED(pair_list_fini) struct pair_list agent = {};
    struct service instance;
    if (!client_read_members(client, &list, error) ||
        !client_read_section(client, "agent", &agent, error))
        return false;
    size_t self = member_list_find(&list, section_find(&agent, "name"));
    if (self >= list.count || !instance_find(&list.members[self], name, &instance))
        return true;
    requests->port = instance.port;
    requests->is_only_instance =
        fit_for_traffic(instance.fitness) && instances_count(&list, name, fit_for_traffic) == 1;
    return true;
}

static void explain_downtime(const struct requests *requests, const char *name)
{
    if (!requests->is_only_instance || requests->last_seen_at == 0)
        return;
    uint64_t seconds = (requests->last_seen_at - requests->began_at) / NANOSECONDS_PER_S;
    printf("Notice: %s was down for %s before the release script started, because its only healthy "
           "instance waited for open connections on port %u; to cut them off instead, repeat serf "
           "setup service with -drain=%s\n",
           name, DURATION_TEXT((int64_t)(seconds * NANOSECONDS_PER_S)), requests->port,
           DURATION_TEXT(DEPLOY_DRAIN_MIN_NS));
}

static bool deploy(const struct setup_options *options, struct span version, struct buffer *error)
{
    const char *name = options->name;
    struct requests requests = {.began_at = loop_now()};
    const struct client_options client_options = {.address = AGENT_ADDRESS, .auth_key = ""};
    const struct drained_run run = {
        .options = &client_options,
        .service = name,
        .command = FORMATTED("exec serf setup request-deploy %s %.*s", name, SPAN_PRINT(version)),
        .command_prints_errors = true,
        .delay = DEPLOY_DRAIN_MIN_NS,
        .is_busy = has_requests,
        .context = &requests,
        .busy_limit = options->drain,
        .wait = options->wait,
        .hides_check_output = true,
        .unhealthy_prefix = "The release script succeeded, but the application did not start"};
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&client_options);
    if (!client || !inspect_service(client, name, &requests, error))
        return false;
    if (drained_run(&run, &client) != 0) {
        printf("To read the release script's output, run this on %s: sudo journalctl -eu "
               "serf-deploy@%s\n",
               text_or_empty(getenv("SERF_SELF_NAME")), name);
        return false;
    }
    if (requests.in_flight)
        printf("Notice: port %u still had connections after %s (-drain of serf setup service)\n",
               requests.port, DURATION_TEXT(options->drain));
    explain_downtime(&requests, name);
    return true;
}

bool deploy_handle(const struct setup_options *options, struct buffer *error)
{
    char payload[PAYLOAD_SIZE_MAX];
    if (!getenv(ROLLOUT_VARIABLE))
        return buffer_refuse(error, DEPLOY_WITHOUT_ROLLOUT_FORMAT, options->name);
    struct span version =
        span_trim_end(span_make(payload, fread(payload, 1, sizeof payload, stdin)), "\r\n");
    /* Root checks this too, but only after systemd has given it the variables in the options file. */
    if (!release_request_check(options->name, version, error))
        return false;
    return deploy(options, version, error);
}
