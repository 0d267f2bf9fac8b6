/* Reads instances from the member list, which works with every kind of agent. */
#include "service_instance.h"

#include "readable_text.h"

enum { NAMED_INSTANCES_MAX = 10 }; /* in an error message */

bool instance_find(const struct rpc_member *member, const char *name, struct service *instance)
{
    struct member_health health = member_health_of(member);
    return member_health_find_service(&health, span_text(name), instance);
}

const char *instance_state(const struct rpc_member *member, const struct service *instance)
{
    if (eligible_for_work(instance->fitness) && !fit_for_traffic(instance->fitness))
        return "unreachable";
    if (member_is_alive(member))
        return health_state_name(instance->state);
    return span_equal_text(member->status, "failed") ? "down" : "left";
}

const char *instance_phrase(const struct rpc_member *member, const struct service *instance)
{
    static const char *const phrases[] = {[HEALTH_PASSING] = "is healthy",
                                          [HEALTH_STANDBY] = "is on standby",
                                          [HEALTH_FAILING] = "is failing",
                                          [HEALTH_MAINTENANCE] = "is in maintenance"};
    if (eligible_for_work(instance->fitness) && !fit_for_traffic(instance->fitness))
        return "is unreachable";
    if (member_is_alive(member))
        return phrases[instance->state];
    return span_equal_text(member->status, "failed") ? "is down" : "has left the cluster";
}

bool instances_explain_outage(const struct member_list *list, const char *name,
                              struct buffer *error)
{
    struct service instance;
    size_t count = 0;
    buffer_printf(error, "service %s has no healthy instance: ", name);
    for (size_t i = 0; i < list->count; i++) {
        const struct rpc_member *member = &list->members[i];
        if (!instance_find(member, name, &instance) || ++count > NAMED_INSTANCES_MAX)
            continue;
        buffer_append_text(error, count > 1 ? ", " : "");
        buffer_append_readable(error, member->name);
        buffer_printf(error, " %s", instance_phrase(member, &instance));
    }
    if (count > NAMED_INSTANCES_MAX)
        buffer_printf(error, ", and %zu more", count - NAMED_INSTANCES_MAX);
    if (count == 0)
        buffer_append_text(error, "no member declares it; \"serf services\" lists the services");
    return false;
}
