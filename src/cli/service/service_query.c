/* Builds the filters of `serf query -service` (see service_query.h). */
#include "service_query.h"

#include "responders.h"
#include "service_instance.h"

#define WHOLE(pattern) "^(?:" pattern ")$"

/* Writes the names of the selected live members as a list. With a `service`, they must serve it.
 * Returns the last of them, or NULL if there is none. */
static const struct rpc_member *write_names(struct buffer *out, const struct responders *responders,
                                            const char *service)
{
    const struct member_selection selection = {.service = service};
    const struct rpc_member *last = NULL;
    uint32_t count = 0;
    BUFFER(names, RPC_ANSWER_SIZE_MAX);
    for (size_t i = 0; i < responders->list.count; i++) {
        const struct rpc_member *member = &responders->list.members[i];
        if (responders->states[i] != RESPONDER_PENDING || !member_is_alive(member) ||
            !member_selection_matches(&selection, member))
            continue;
        msgpack_write_string(&names, member->name);
        last = member;
        count++;
    }
    msgpack_write_array(out, count);
    buffer_append_span(out, buffer_span(&names));
    out->failed |= names.failed;
    return last;
}

/* Writes the health filters together with the user's, which win if they have the same key. */
static bool write_tags(struct buffer *out, struct span given, struct span service)
{
    SCOPED(text_map_fini) struct text_map map = {};
    char service_key[sizeof SERVICE_TAG_PREFIX + SERVICE_NAME_SIZE_MAX];
    struct rpc_walker walker;
    struct span key, pattern;
    snprintf(service_key, sizeof service_key, SERVICE_TAG_PREFIX "%.*s", SPAN_PRINT(service));
    bool good =
        text_map_set(&map, span_text(service_key), span_text(WHOLE(SERVICE_TAG_PASSING))) &&
        text_map_set(&map, span_text(HEALTH_TAG), span_text(WHOLE(HEALTH_TAG_NOT_FAILING))) &&
        text_map_set(&map, span_text(MAINTENANCE_TAG), span_text(WHOLE(""))) &&
        rpc_map_open(&walker, given);
    while (good && rpc_map_next(&walker, &key, &pattern))
        good = text_map_set(&map, key, pattern);
    client_write_text_map(out, &map);
    return good && !out->failed;
}

bool service_query_restrict(struct rpc_query *query, const char *service, struct rpc_client *client,
                            struct buffer *storage, struct buffer *error)
{
    SCOPED(responders_fini) struct responders responders = {};
    struct rpc_query by_tags = *query;
    struct service instance;
    BUFFER(wanted, RPC_ANSWER_SIZE_MAX);
    BUFFER(reached, RPC_ANSWER_SIZE_MAX);
    if (!client_read_members(client, &responders.list, error) ||
        !responders_select(&responders, query, error))
        return false;
    if (instances_count(&responders.list, service, eligible_for_work) == 0)
        return instances_explain_outage(&responders.list, service, error);
    const struct rpc_member *sample = write_names(&wanted, &responders, service);
    if (!sample || !instance_find(sample, service, &instance))
        return buffer_refuse(error, "no healthy instance of %s matches -node and -tag", service);
    /* The keys of filters are case sensitive, so the name is spelled as that member does. */
    if (wanted.failed || !write_tags(storage, query->filter_tags, instance.name))
        return buffer_refuse(error, "out of memory");
    by_tags.filter_tags = buffer_span(storage);
    if (!responders_select(&responders, &by_tags, error))
        return false;
    write_names(&reached, &responders, NULL);
    if (span_equal(buffer_span(&wanted), buffer_span(&reached))) {
        *query = by_tags;
        return true;
    }
    buffer_reset(storage);
    if (!buffer_append_span(storage, buffer_span(&wanted)))
        return buffer_refuse(error, "too many instances to name in a query");
    query->filter_nodes = buffer_span(storage);
    return true;
}
