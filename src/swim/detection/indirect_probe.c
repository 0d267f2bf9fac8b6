/* Indirect probes: sends requests to helpers, and carries out the requests of other members. */
#include "indirect_probe.h"

#include "datagram.h"
#include "swim_internal.h"
#include "swim_log.h"

#include <assert.h>
#include <stdlib.h>

/* A probe that we carry out for another member. */
struct indirect_probe {
    struct timer timer;        /* must be first: the timer handler casts it to the probe */
    uint32_t sequence;         /* of our ping to the target */
    uint32_t request_sequence; /* of the request; the ack or nack repeats it */
    struct requester requester;
    bool nack_pending; /* the requester wants a nack and has not been sent one yet */
    uint64_t started;
};

void indirect_probe_request(struct swim *swim, uint32_t helper, const struct identity *target,
                            uint32_t sequence, bool nack, enum piggyback piggyback)
{
    assert(helper != swim->core->self);
    const struct identity *local = local_identity(swim);
    struct indirect_ping_message request = {
        .sequence = sequence,
        .target = identity_address(target),
        .port = target->port,
        .node = identity_name(target),
        .nack = nack,
        .source_address = identity_address(local),
        .source_port = local->port,
        .source_node = identity_name(local),
    };
    if (!datagram_begin(swim, MESSAGE_INDIRECT_PING, &indirect_ping_structure, &request))
        return;
    if (piggyback == WITH_GOSSIP)
        gossip_piggyback(swim);
    struct endpoint to = member_endpoint(&swim->core->table, helper);
    datagram_send(swim, &to);
}

/* --- the helper's side --- */

static void remove_probe(struct swim *swim, struct indirect_probe *probe)
{
    struct indirect_probes *probes = &swim->indirect_probe;
    assert(probes->usage.held[probe->requester.bucket] > 0);
    timer_cancel(&swim->core->timers, &probe->timer);
    number_map_remove(&probes->by_sequence, probe->sequence);
    probes->usage.held[probe->requester.bucket]--;
    free(probe);
}

/* At the limit, evicts the oldest probe of the heaviest source, unless `bucket` is about as heavy
 * itself. Returns whether there is space for another probe. */
static bool make_space(struct swim *swim, uint32_t bucket)
{
    struct indirect_probes *probes = &swim->indirect_probe;
    if (probes->by_sequence.count < INDIRECT_PROBES_MAX)
        return true;
    if (!source_usage_should_evict_for(&probes->usage, bucket))
        return false;
    uint32_t heaviest = source_usage_heaviest(&probes->usage);
    struct indirect_probe *oldest = NULL;
    EACH_NUMBERED (struct indirect_probe, probe, &probes->by_sequence)
        if (probe->requester.bucket == heaviest && (!oldest || probe->started < oldest->started))
            oldest = probe;
    assert(oldest);
    remove_probe(swim, oldest);
    return true;
}

static bool add_probe(struct swim *swim, struct indirect_probe *probe)
{
    struct indirect_probes *probes = &swim->indirect_probe;
    if (!make_space(swim, probe->requester.bucket)) {
        core_log_limited(swim->core, LIMITED_LIMIT, LOG_LEVEL_WARN,
                         "memberlist: Refusing an indirect ping: %u are in progress, the limit",
                         (unsigned)INDIRECT_PROBES_MAX);
        return false;
    }
    if (!timer_heap_reserve(&swim->core->timers, 1) ||
        !number_map_insert(&probes->by_sequence, probe->sequence, probe))
        return false;
    probes->usage.held[probe->requester.bucket]++;
    return true;
}

static bool is_member_at(const struct swim *swim, struct span name, const struct endpoint *address)
{
    uint32_t member = swim_find_member(swim, name);
    return member != MEMBER_NONE && member_is_at(&swim->core->table, member, address);
}

/* Returns how long to wait before sending a nack: 80% of the time that the requester has left. It
 * has already spent one probe timeout, and gives up when its probe interval ends. It would count a
 * later nack as missing and lower its own health. */
static uint64_t nack_timeout(const struct swim_config *config)
{
    uint64_t timeout = config->probe_timeout;
    if (config->probe_interval > timeout && config->probe_interval - timeout < timeout)
        timeout = config->probe_interval - timeout;
    return timeout / 5 * 4;
}

void indirect_probe_on_request(struct swim *swim, const struct endpoint *from, struct span body)
{
    struct indirect_ping_message request;
    struct endpoint target;
    if (!message_read(body, &indirect_ping_structure, &request) ||
        !endpoint_from_bytes(&target, request.target, swim_port_or_default(swim, request.port))) {
        swim_log_malformed(swim, from, "indirect ping request");
        return;
    }
    struct indirect_probe *probe = malloc(sizeof *probe);
    if (!probe)
        return;
    *probe = (struct indirect_probe){
        .timer.kind = TIMER_INDIRECT_PROBE,
        .sequence = local_next_sequence(swim),
        .request_sequence = request.sequence,
        .requester = ping_requester(swim, from, request.source_address, request.source_port),
        .nack_pending = request.nack,
        .started = swim->core->now,
    };
    if (!add_probe(swim, probe)) {
        free(probe);
        return;
    }
    uint64_t timeout = request.nack ? nack_timeout(&swim->config) : swim->config.probe_timeout;
    timer_set(&swim->core->timers, &probe->timer, swim->core->now + timeout);
    ping_send(swim, &target, request.node, probe->sequence,
              is_member_at(swim, request.node, &target) ? WITH_GOSSIP : WITHOUT_GOSSIP);
}

bool indirect_probe_on_ack(struct swim *swim, uint32_t sequence)
{
    struct indirect_probe *probe = number_map_find(&swim->indirect_probe.by_sequence, sequence);
    if (!probe)
        return false;
    ping_send_ack(swim, &probe->requester, probe->request_sequence);
    remove_probe(swim, probe);
    return true;
}

/* The probe outlives its nack until the probe timeout, so that a late ack is still forwarded. */
void indirect_probe_on_timer(struct swim *swim, struct timer *timer)
{
    assert(timer->kind == TIMER_INDIRECT_PROBE);
    struct indirect_probe *probe = (struct indirect_probe *)(void *)timer;
    if (probe->nack_pending)
        ping_send_nack(swim, &probe->requester, probe->request_sequence);
    probe->nack_pending = false;
    uint64_t deadline = probe->started + swim->config.probe_timeout;
    if (swim->core->now < deadline)
        timer_set(&swim->core->timers, &probe->timer, deadline);
    else
        remove_probe(swim, probe);
}

uint32_t indirect_probe_count(const struct swim *swim)
{
    return swim->indirect_probe.by_sequence.count;
}

void indirect_probe_fini(struct swim *swim)
{
    number_map_free_values(&swim->indirect_probe.by_sequence);
}

void indirect_probe_check_invariants(const struct swim *swim)
{
    const struct indirect_probes *probes = &swim->indirect_probe;
    struct source_usage usage = {};
    EACH_NUMBERED (const struct indirect_probe, probe, &probes->by_sequence) {
        assert(timer_armed(&probe->timer));
        usage.held[probe->requester.bucket]++;
    }
    assert(memcmp(&usage, &probes->usage, sizeof usage) == 0);
    assert(probes->by_sequence.count <= INDIRECT_PROBES_MAX);
}
