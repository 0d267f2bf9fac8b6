/* `serf setup finish-drain`, the wait of the drain at shutdown (packaging/scripts/drain-at-shutdown).
 * As in a deploy, it gives the proxies time to notice, and then waits for the requests in flight. */
#include "default_agent.h"
#include "duration.h"
#include "loop.h"
#include "member_selection.h"
#include "port_connections.h"
#include "setup_options.h"

#include <poll.h>

/* Shorter than a deploy's, because whatever shuts a machine down may cut the power soon, and the
 * services have yet to stop. TimeoutStopSec of serf-drain.service must allow for it. */
#define SHUTDOWN_DRAIN_MAX_NS (15 * NANOSECONDS_PER_S)

enum { STEP_MS = 100 };

/* Returns the agent's own member, which points into `list`, or NULL with the reason in `error`. */
static const struct rpc_member *read_own_member(struct member_list *list, struct buffer *error)
{
    const struct client_options options = {.address = AGENT_ADDRESS, .auth_key = ""};
    struct rpc_open_failure failure;
    SCOPED(pair_list_fini) struct pair_list agent = {};
    SCOPED(client_close)
    struct rpc_client *client =
        client_open(&options, loop_now() + DEPLOY_DRAIN_MIN_NS, &failure, error, IGNORED_ERROR);
    if (!client || !client_read_members(client, list, error) ||
        !client_read_section(client, "agent", &agent, error))
        return NULL;
    size_t self = member_list_find(list, section_find(&agent, "name"));
    return self < list->count ? &list->members[self] : NULL;
}

/* Returns the port of one of the member's services that has a connection, or 0. */
static uint16_t find_busy_port(const struct rpc_member *self)
{
    struct member_health health = member_health_of(self);
    for (struct service service; member_health_next_service(&health, &service);)
        if (service.port != 0 && port_has_connections(service.port))
            return service.port;
    return 0;
}

/* The drain may be in effect although the agent does not answer, so the minimum always applies. */
bool shutdown_drain_finish(const struct setup_options *options, struct buffer *error)
{
    (void)options;
    uint64_t began = loop_now();
    SCOPED(member_list_fini) struct member_list list = {};
    const struct rpc_member *self = read_own_member(&list, error);
    while (loop_now() - began < DEPLOY_DRAIN_MIN_NS)
        poll(NULL, 0, STEP_MS);
    if (!self)
        return buffer_introduce(error, 0, "cannot wait for the connections of the services: ");
    uint16_t port;
    while ((port = find_busy_port(self)) != 0 && loop_now() - began < SHUTDOWN_DRAIN_MAX_NS)
        poll(NULL, 0, STEP_MS);
    if (port != 0)
        printf("Notice: port %u still had connections after %s\n", port,
               DURATION_TEXT(SHUTDOWN_DRAIN_MAX_NS));
    return true;
}
