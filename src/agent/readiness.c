/* The readiness rule. It is evaluated on each request, and latches once it holds. */
#include "readiness.h"

/* Returns whether discovery has ended without finding another member, either because there is none
 * or because this seed node has given up on the others. Failed discovery does not count: during a
 * DNS outage, a rolling update would replace the cluster with isolated members. */
static bool is_first_member(const struct lifecycle_config *agent, const struct mdns *mdns)
{
    const struct serf *serf = node_serf(agent->node);
    if (agent->settings->retry_join.count > 0)
        return serf_found_only_self(serf) || serf_member_list_state(serf) != MEMBER_LIST_NOT_JOINED;
    return !mdns || mdns_found_only_self(mdns);
}

void readiness_on_members(struct readiness *readiness, const char *node_name,
                          const struct member_view *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!span_equal_text(members[i].name, node_name))
            readiness->joined = true;
}

bool readiness_is_discovering(struct readiness *readiness, const struct lifecycle *lifecycle,
                              const struct mdns *mdns)
{
    /* The member list is ahead of the events, which are coalesced. */
    if (node_has_others(lifecycle->config.node))
        readiness->joined = true;
    else if (!readiness->joined && lifecycle->phase == AGENT_RUNNING)
        readiness->joined = is_first_member(&lifecycle->config, mdns);
    return !readiness->joined;
}

const char *readiness_check(struct readiness *readiness, const struct lifecycle *lifecycle,
                            const struct mdns *mdns)
{
    const struct node *node = lifecycle->config.node;
    if (lifecycle->phase >= AGENT_LEAVING || serf_state(node_serf(node)) != SERF_ALIVE)
        return "leaving";
    return readiness_is_discovering(readiness, lifecycle, mdns) ? "not joined yet" : NULL;
}
