/* Queries that go straight to the members that they name (see direct_query.h). */
#include "direct_query.h"

#include "query_filters.h"
#include "serf_internal.h"
#include "turn_message.h"

#include <assert.h>

/* The clock may run ahead of the last broadcast by this fraction of query_buffer. */
enum { CLOCK_LEAD_DIVISOR = 4 };

/* Collects the named members other than the local one, each once. Returns false if one of them is
 * unknown, a Serf agent, suspect or unreachable over UDP. */
static bool find_targets(const struct serf *serf, const struct serf_query_parameters *parameters,
                         uint32_t members[DIRECT_TARGETS_MAX], uint32_t *count)
{
    assert(parameters->node_count <= DIRECT_TARGETS_MAX);
    for (size_t i = 0; i < parameters->node_count; i++) {
        uint32_t member = member_table_find(&serf->core.table, parameters->nodes[i]);
        bool is_repeated = false;
        for (uint32_t k = 0; k < *count; k++)
            is_repeated = is_repeated || members[k] == member;
        if (member == serf->core.self || is_repeated)
            continue;
        if (member == MEMBER_NONE || !overlay_is_reliable_peer(serf, member))
            return false;
        members[(*count)++] = member;
    }
    return true;
}

/* Encodes a copy of the query that selects no member other than `name`. */
static void write_copy(struct buffer *out, struct serf_query_parameters parameters,
                       struct query_message query, struct span name)
{
    BUFFER(filters, USER_MESSAGE_MAX);
    parameters.nodes = &name;
    parameters.node_count = 1;
    query_filters_write(&parameters, &filters);
    query.filters = buffer_span(&filters);
    buffer_reset(out);
    serf_message_write(out, SERF_QUERY, &query_structure, &query);
    out->failed = out->failed || filters.failed;
}

static void release_target(struct serf *serf, struct direct_query *direct, uint32_t index)
{
    struct direct_target *target = &direct->targets[index];
    if (!target->name)
        return;
    intern_release(serf->core.pool, target->name);
    intern_release(serf->core.pool, target->fallback);
    *target = (struct direct_target){};
    direct->pending--;
}

/* Adds a pending target. Its fallback is a retry, so that a lost reply is sent again. Returns false
 * when out of memory. */
static bool add_target(struct serf *serf, struct direct_query *direct,
                       const struct serf_query_parameters *parameters, struct query_message query,
                       struct span name)
{
    BUFFER(message, USER_MESSAGE_MAX);
    query.id += direct->count;
    query.flags |= QUERY_FLAG_ACK | QUERY_FLAG_RETRY;
    write_copy(&message, *parameters, query, name);
    struct direct_target *target = &direct->targets[direct->count++];
    if (message.failed || !(target->name = intern(serf->core.pool, name)))
        return false;
    direct->pending++;
    target->fallback = intern(serf->core.pool, buffer_span(&message));
    return target->fallback != NULL;
}

bool direct_query_send(struct serf *serf, struct direct_query *direct,
                       const struct serf_query_parameters *parameters,
                       const struct query_message *query)
{
    assert(direct->count == 0);
    const struct member_table *table = &serf->core.table;
    uint32_t members[DIRECT_TARGETS_MAX], count = 0;
    uint64_t lead_max = serf->config.query_buffer / CLOCK_LEAD_DIVISOR;
    if (!serf->config.overlay || parameters->node_count == 0 ||
        parameters->node_count > DIRECT_TARGETS_MAX ||
        query->ltime >= serf->responder.broadcast_ltime + lead_max ||
        !find_targets(serf, parameters, members, &count))
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (!add_target(serf, direct, parameters, *query, member_name(table, members[i]))) {
            direct_query_fini(serf, direct);
            return false;
        }
    BUFFER(message, USER_MESSAGE_MAX);
    struct query_message copy = *query;
    copy.flags |= QUERY_FLAG_ACK | QUERY_FLAG_NO_BROADCAST;
    for (uint32_t i = 0; i < count; i++, copy.id++) {
        struct endpoint to = member_endpoint(table, members[i]);
        write_copy(&message, *parameters, copy, member_name(table, members[i]));
        if (message.failed)
            continue;
        swim_send_user_message(serf->swim, &to, buffer_span(&message));
        measure(&serf->metrics.messages_sent, message.size);
    }
    if (count > 0)
        serf->responder.direct_ltime = query->ltime;
    return true;
}

void direct_query_confirm(struct serf *serf, struct direct_query *direct, struct span name)
{
    for (uint32_t i = 0; i < direct->count; i++)
        if (direct->targets[i].name && span_equal(atom_span(direct->targets[i].name), name))
            release_target(serf, direct, i);
}

void direct_query_fall_back(struct serf *serf, struct direct_query *direct, uint64_t ltime,
                            uint32_t id)
{
    for (uint32_t i = 0; i < direct->count; i++) {
        if (!direct->targets[i].name)
            continue;
        /* The broadcast comes back around the rings, and must not look new then. */
        query_remember(serf, &(struct query_message){.ltime = ltime, .id = id + i});
        overlay_broadcast(serf, &serf->queues.queries, atom_span(direct->targets[i].fallback),
                          false);
        release_target(serf, direct, i);
    }
    assert(direct->pending == 0);
}

void direct_query_announce_clock(struct serf *serf)
{
    if (serf->responder.direct_ltime <= serf->responder.broadcast_ltime)
        return;
    BUFFER(message, USER_MESSAGE_MAX);
    struct endpoint own = member_endpoint(&serf->core.table, serf->core.self);
    const struct query_message query = {.ltime = serf->clocks.query,
                                        .id = random_u32(&serf->core.random) >> 1,
                                        .address = span_make(own.address, own.address_size),
                                        .port = own.port,
                                        .source_node =
                                            member_name(&serf->core.table, serf->core.self),
                                        .name = span_text(SERF_PING_QUERY)};
    write_copy(&message, (struct serf_query_parameters){}, query, span_text(""));
    if (message.failed)
        return;
    lamport_witness(&serf->clocks.query, query.ltime);
    query_remember(serf, &query);
    serf->responder.broadcast_ltime = query.ltime;
    overlay_broadcast(serf, &serf->queues.queries, buffer_span(&message), false);
}

void direct_query_fini(struct serf *serf, struct direct_query *direct)
{
    for (uint32_t i = 0; i < direct->count; i++)
        release_target(serf, direct, i);
    direct->count = 0;
}
