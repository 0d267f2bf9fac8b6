/* The readiness rule. It is evaluated on each request, and latches once it holds. */
#include "readiness.h"

/* Returns whether discovery has completed and found no other member. Failed discovery does not
 * count: during a DNS outage, a rolling update would replace the cluster with isolated members. */
static bool is_first_member(const struct lifecycle_config *agent, const struct mdns *mdns)
{
    if (agent->settings->retry_join.count > 0)
        return serf_found_only_self(node_serf(agent->node));
    return !mdns || mdns_found_only_self(mdns);
}

void readiness_on_members(struct readiness *readiness, const char *node_name,
                          const struct member_view *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!span_equal_text(members[i].name, node_name))
            readiness->joined = true;
}

const char *readiness_check(struct readiness *readiness, const struct lifecycle *lifecycle,
                            const struct mdns *mdns)
{
    const struct node *node = lifecycle->config.node;
    if (lifecycle->phase >= AGENT_LEAVING || serf_state(node_serf(node)) != SERF_ALIVE)
        return "leaving";
    if (node_has_others(node)) /* the member list is ahead of the events, which are coalesced */
        readiness->joined = true;
    else if (!readiness->joined && lifecycle->phase == AGENT_RUNNING)
        readiness->joined = is_first_member(&lifecycle->config, mdns);
    return readiness->joined ? NULL : "not joined yet";
}
