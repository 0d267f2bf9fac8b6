/* The readiness rule. It is evaluated on each request, and latches once it holds. */
#include "readiness.h"

#include "swim_metrics.h"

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

static bool has_joined(struct readiness *readiness, const struct lifecycle *lifecycle,
                       const struct mdns *mdns)
{
    /* The member list is ahead of the events, which are coalesced. */
    if (node_has_others(lifecycle->config.node))
        readiness->joined = true;
    else if (!readiness->joined && lifecycle->phase == AGENT_RUNNING)
        readiness->joined = is_first_member(&lifecycle->config, mdns);
    return readiness->joined;
}

const char *readiness_check(struct readiness *readiness, const struct lifecycle *lifecycle,
                            const struct mdns *mdns)
{
    const struct node *node = lifecycle->config.node;
    if (lifecycle->phase >= AGENT_LEAVING || serf_state(node_serf(node)) != SERF_ALIVE)
        return "leaving";
    return has_joined(readiness, lifecycle, mdns) ? NULL : "not joined yet";
}

/* An isolated agent declares the others failed one by one, which takes minutes in a large cluster.
 * Its list is wrong from the first of them, so isolation has to be recognized before that. */
static bool is_losing_contact(const struct serf *serf, const struct serf_stats *stats)
{
    return serf_swim_metrics(serf)->probes_unanswered >= PROBES_UNANSWERED_ISOLATED ||
           (stats->node_states[NODE_SUSPECT] > 0 && stats->node_states[NODE_ALIVE] <= 1);
}

enum member_list_state readiness_member_list(struct readiness *readiness,
                                             const struct lifecycle *lifecycle,
                                             const struct mdns *mdns)
{
    const struct serf *serf = node_serf(lifecycle->config.node);
    struct serf_stats stats;
    struct member_view self;
    serf_stats(serf, &stats);
    serf_local_member(serf, &self);
    if (stats.members - stats.failed - stats.left > (self.status == STATUS_LEFT ? 0 : 1))
        return is_losing_contact(serf, &stats) ? MEMBER_LIST_ISOLATED : MEMBER_LIST_USABLE;
    if (stats.failed > 0)
        return MEMBER_LIST_ISOLATED;
    return has_joined(readiness, lifecycle, mdns) && !serf_is_rejoining(serf)
               ? MEMBER_LIST_USABLE
               : MEMBER_LIST_NOT_JOINED;
}
