/* Identity probes. Few are active at a time, so they are kept in a linked list. */
#include "identity_probe.h"

#include "ping.h"
#include "swim_internal.h"
#include "tcp_ping.h"

#include <assert.h>
#include <stdlib.h>

/* Every instance counts its pings from 1, and a peer that resumes from a pause acknowledges those of
 * our previous instance too. Such an ack must not prove an identity, so these numbers come from a
 * range that depends on when this instance first needed one. */
static uint32_t next_sequence(struct swim *swim)
{
    const uint32_t high_bit = UINT32_C(1) << 31;
    uint32_t *offset = &swim->identity_probe.sequence_offset;
    if (*offset == 0)
        *offset = (uint32_t)swim->core->now | high_bit;
    return (local_next_sequence(swim) + *offset) | high_bit;
}

void identity_probe_begin(struct swim *swim, struct identity_probe *probe, uint64_t delay)
{
    assert(!identity_probe_is_active(probe));
    assert(probe->report && probe->identity && probe->schedule->pings > 0);
    probe->timer.kind = TIMER_IDENTITY_PROBE;
    probe->sequence = next_sequence(swim);
    probe->pings = probe->stream = 0;
    probe->next = swim->identity_probe.first;
    swim->identity_probe.first = probe;
    timer_set(&swim->core->timers, &probe->timer, swim->core->now + delay);
}

void identity_probe_end(struct swim *swim, struct identity_probe *probe)
{
    struct identity_probe **link = &swim->identity_probe.first;
    while (*link && *link != probe)
        link = &(*link)->next;
    if (!*link)
        return;
    *link = probe->next;
    timer_cancel(&swim->core->timers, &probe->timer);
    stream_table_close(swim, probe->stream);
}

static struct identity_probe *find_by_sequence(const struct swim *swim, uint32_t sequence)
{
    struct identity_probe *probe = swim->identity_probe.first;
    while (probe && probe->sequence != sequence)
        probe = probe->next;
    return probe;
}

static void on_tcp_ping_done(struct swim *swim, uint32_t stream, bool answered)
{
    assert(stream != 0);
    struct identity_probe *probe = swim->identity_probe.first;
    while (probe && probe->stream != stream)
        probe = probe->next;
    assert(probe);     /* ending a probe closes its stream */
    probe->stream = 0; /* the next ping opens a new one */
    if (answered)
        probe->report(swim, probe, IDENTITY_PROBE_ANSWERED);
}

static void ask_helpers(struct swim *swim, const struct identity_probe *probe)
{
    uint32_t helpers[INDIRECT_CHECKS_MAX];
    uint32_t count =
        core_pick_alive(swim->core, swim->config.indirect_checks, helpers, MEMBER_NONE);
    for (uint32_t i = 0; i < count; i++)
        indirect_probe_request(swim, helpers[i], identity_of(probe->identity), probe->sequence,
                               false, WITHOUT_GOSSIP);
}

static void send_next_ping(struct swim *swim, struct identity_probe *probe)
{
    const struct identity_probe_schedule *schedule = probe->schedule;
    const struct identity *target = identity_of(probe->identity);
    struct endpoint to = identity_endpoint(target);
    uint64_t end = swim->core->now + (schedule->pings - probe->pings) * schedule->interval;
    probe->pings++;
    if (!schedule->anonymous)
        ping_send(swim, &to, identity_name(target), probe->sequence, WITHOUT_GOSSIP);
    if (schedule->indirect && probe->pings == 2)
        ask_helpers(swim, probe);
    if ((probe->pings > 1 || schedule->anonymous) && probe->stream == 0 && swim->config.tcp_pings) {
        struct tcp_ping ping = {.sequence = probe->sequence,
                                .deadline = end > probe->tcp_deadline ? end : probe->tcp_deadline,
                                .anonymous = schedule->anonymous,
                                .done = on_tcp_ping_done};
        probe->stream = tcp_ping_open(swim, probe->identity, &ping);
    }
    timer_set(&swim->core->timers, &probe->timer, swim->core->now + schedule->interval);
}

void identity_probe_on_timer(struct swim *swim, struct timer *timer)
{
    struct identity_probe *probe = swim->identity_probe.first;
    while (probe && &probe->timer != timer)
        probe = probe->next;
    assert(probe);
    if (probe->pings < probe->schedule->pings) {
        send_next_ping(swim, probe);
        probe->report(swim, probe, IDENTITY_PROBE_PINGED);
    } else if (probe->stream != 0 && swim->core->now < probe->tcp_deadline) {
        timer_set(&swim->core->timers, timer, probe->tcp_deadline);
    } else {
        identity_probe_end(swim, probe);
        probe->report(swim, probe, IDENTITY_PROBE_SILENT);
    }
}

bool identity_probe_on_ack(struct swim *swim, uint32_t sequence)
{
    struct identity_probe *probe = find_by_sequence(swim, sequence);
    if (!probe)
        return false;
    probe->report(swim, probe, IDENTITY_PROBE_ANSWERED);
    return true;
}

/* --- probes that the Serf layer starts, which this module owns --- */

static void free_serf_probe(struct swim *swim, struct identity_probe *probe)
{
    identity_probe_end(swim, probe);
    intern_release(swim->core->pool, probe->identity);
    free(probe);
}

static void report_to_serf(struct swim *swim, struct identity_probe *probe,
                           enum identity_probe_event event)
{
    if (event == IDENTITY_PROBE_PINGED)
        return;
    struct effect report = {
        .kind = EFFECT_SWIM_IDENTITY_PROBED,
        .identity_probe = {.id = probe->sequence, .answered = event == IDENTITY_PROBE_ANSWERED},
    };
    outbox_add(&swim->core->outbox, report);
    free_serf_probe(swim, probe);
}

uint32_t swim_identity_probe_start(struct swim *swim, struct span name,
                                   const struct endpoint *address,
                                   const struct identity_probe_schedule *schedule,
                                   uint64_t tcp_deadline)
{
    struct core *core = swim->core;
    struct identity_probe *probe = malloc(sizeof *probe);
    struct atom *identity =
        identity_intern(core->pool, name, span_make(address->address, address->address_size),
                        address->port, SPAN_EMPTY, swim->config.versions);
    if (!probe || !identity || !timer_heap_reserve(&core->timers, 1)) {
        intern_release(core->pool, identity);
        free(probe);
        return 0;
    }
    *probe = (struct identity_probe){.schedule = schedule,
                                     .report = report_to_serf,
                                     .identity = identity,
                                     .tcp_deadline = tcp_deadline};
    identity_probe_begin(swim, probe, 0);
    return probe->sequence;
}

void swim_identity_probe_cancel(struct swim *swim, uint32_t id)
{
    struct identity_probe *probe = find_by_sequence(swim, id);
    if (probe && probe->report == report_to_serf)
        free_serf_probe(swim, probe);
}

void identity_probe_fini(struct swim *swim)
{
    for (struct identity_probe *probe = swim->identity_probe.first, *next; probe; probe = next) {
        next = probe->next;
        if (probe->report == report_to_serf)
            free_serf_probe(swim, probe);
    }
}

void identity_probe_check_invariants(const struct swim *swim)
{
    const struct identity_probe *probe = swim->identity_probe.first;
    for (; probe; probe = probe->next) {
        assert(identity_probe_is_active(probe));
        assert(probe->pings <= probe->schedule->pings);
        assert(probe->stream == 0 || stream_table_find(swim, probe->stream));
    }
}
