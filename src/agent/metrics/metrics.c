/* The table of all metrics, and the code that reads their values.
 *
 * Metrics that HashiCorp Serf also has keep its statsd names, so that dashboards work with both.
 * Three of its Go runtime gauges have an equivalent here: threads, bytes allocated, and bytes
 * obtained from the system. */
#include "metrics.h"

#include <malloc.h>
#include <stdlib.h>
#include <time.h>

void agent_metrics_fini(struct agent_metrics *metrics)
{
    name_counts_fini(&metrics->scripts);
    member_history_fini(&metrics->members);
    for (size_t i = 0; i < NAMED_METRIC_SLOTS; i++)
        free(metrics->script_times[i]);
    *metrics = (struct agent_metrics){};
}

void agent_metrics_script_ran(struct agent_metrics *metrics, struct span script, uint64_t duration,
                              bool success)
{
    struct measurements **times =
        &metrics->script_times[name_counts_index(&metrics->scripts, script)];
    if (!*times)
        *times = calloc(1, sizeof **times);
    if (*times)
        measure(*times, duration);
    metrics->failed_scripts += !success;
}

/* --- the table --- */

/* The struct that holds a metric's value. */
enum source { FROM_SWIM, FROM_SERF, FROM_NODE, FROM_AGENT, FROM_SOURCES };

struct description {
    enum metric_kind kind;
    enum metric_unit unit;
    const char *name, *page_name, *page_label, *help;
    enum source source;
    size_t offset, size;
};

/* clang-format off */
#define IN(structure, field) offsetof(struct structure, field), sizeof(((struct structure *)0)->field)
#define COUNT METRIC_COUNTER, METRIC_PLAIN
#define LEVEL METRIC_GAUGE, METRIC_PLAIN
#define DELAY METRIC_GAUGE, METRIC_NANOSECONDS
#define SIZES METRIC_MEASUREMENTS, METRIC_PLAIN
#define TIMES METRIC_MEASUREMENTS, METRIC_NANOSECONDS
#define SWIM(type, name, page, help, field) \
    {type, name, page, NULL, help, FROM_SWIM, IN(swim_metrics, field)}
#define SERF(type, name, page, help, field) \
    {type, name, page, NULL, help, FROM_SERF, IN(serf_metrics, field)}
#define NODE(type, name, page, help, field) \
    {type, name, page, NULL, help, FROM_NODE, IN(node_metrics, field)}
#define AGENT(name, page, help, field) \
    {COUNT, name, page, NULL, help, FROM_AGENT, IN(agent_metrics, field)}
#define REFUSED(reason, kind, help) \
    {COUNT, NULL, "serf_agent_api_refused_total", "reason=\"" reason "\"", help, \
     FROM_AGENT, IN(agent_metrics, api_refusals[REFUSAL_##kind])}
#define DNS(name, page, label, help, field) \
    {COUNT, "agent.dns." name, page, label, help, FROM_AGENT, IN(agent_metrics, dns.field)}
#define RCODE(name, code, help) \
    DNS("responses." name, "serf_dns_responses_total", "rcode=\"" #code "\"", help, \
        responses[DNS_##code])
#define COUNTER(page, help, field) \
    {COUNT, NULL, page, NULL, help, FROM_SOURCES, IN(metric_sources, field)}
#define GAUGE(name, page, label, help, field) \
    {LEVEL, name, page, label, help, FROM_SOURCES, IN(metric_sources, field)}

static const struct description descriptions[] = {
    AGENT("agent.ipc.accept", "serf_agent_ipc_accepted_total", "RPC connections accepted.", ipc_accepted),
    AGENT("agent.ipc.command", "serf_agent_ipc_commands_total", "RPC commands received.", ipc_commands),
    REFUSED("too-large", TOO_LARGE, "Requests that the HTTP API refused, by reason."),
    REFUSED("busy", BUSY, NULL),
    REFUSED("tags-refused", TAGS, NULL),
    REFUSED("timeout", TIMEOUT, NULL),
    REFUSED("unavailable", UNAVAILABLE, NULL),
    REFUSED("denied", DENIED, NULL),
    REFUSED("invalid", INVALID, NULL),
    AGENT(NULL, "serf_agent_handler_failures_total",
          "Event handlers that exited with a nonzero status.", failed_scripts),
    AGENT(NULL, "serf_agent_handler_events_dropped_total",
          "User events that a handler missed because its queue was full.", dropped_events),
    COUNTER("serf_agent_log_lines_dropped_total", "Log lines dropped because the output was blocked.",
            dropped_log_lines),
    NODE(TIMES, NULL, "serf_agent_standstill_seconds",
         "Stalls of the agent process that lasted longer than a probe.", stalls),
    SWIM(COUNT, "memberlist.msg.alive", "serf_memberlist_alive_messages_total",
         "Messages that added or changed a member.", alive),
    SWIM(COUNT, "memberlist.msg.suspect", "serf_memberlist_suspect_messages_total",
         "Messages that marked a member as suspect.", suspect),
    SWIM(COUNT, "memberlist.msg.dead", "serf_memberlist_dead_messages_total",
         "Messages that marked a member as dead or left.", dead),
    SWIM(COUNT, NULL, "serf_memberlist_refutations_total",
         "Messages about this member that it refuted.", refutations),
    SWIM(LEVEL, NULL, "serf_unreachable_members",
         "Live members whose machines do not answer this agent; needs failover_time.", unreachable),
    SWIM(COUNT, NULL, "serf_unreachable_total", "Times that a member has become unreachable.",
         unreachable_verdicts),
    SWIM(COUNT, "memberlist.udp.sent", "serf_memberlist_udp_sent_bytes_total",
         "Bytes of datagrams sent.", packet_bytes_sent),
    SWIM(COUNT, "memberlist.udp.received", "serf_memberlist_udp_received_bytes_total",
         "Bytes of datagrams received.", packet_bytes_received),
    SWIM(COUNT, NULL, "serf_memberlist_udp_sent_packets_total", "Datagrams sent.", packets_sent),
    NODE(COUNT, NULL, "serf_memberlist_udp_dropped_packets_total",
         "Outgoing datagrams dropped because the send buffer was full.", dropped_packets),
    SWIM(COUNT, NULL, "serf_memberlist_udp_received_packets_total", "Datagrams received.",
         packets_received),
    SWIM(COUNT, "memberlist.tcp.accept", "serf_memberlist_tcp_accepted_total",
         "TCP connections from other members.", streams_accepted),
    SWIM(COUNT, "memberlist.tcp.connect", "serf_memberlist_tcp_connects_total",
         "Push/pull exchanges started by this member.", push_pulls_begun),
    SWIM(COUNT, "memberlist.tcp.sent", "serf_memberlist_tcp_sent_bytes_total",
         "Bytes sent over TCP.", stream_bytes_sent),
    SWIM(COUNT, NULL, "serf_memberlist_tcp_received_bytes_total", "Bytes received over TCP.",
         stream_bytes_received),
    SWIM(COUNT, "memberlist.degraded.probe", "serf_memberlist_degraded_probes_total",
         "Probes with an extended timeout, because the health score is above 0.", degraded_probes),
    SWIM(COUNT, "memberlist.degraded.timeout", "serf_memberlist_degraded_timeouts_total",
         "Members declared failed without all confirmations.", degraded_timeouts),
    SWIM(DELAY, NULL, "serf_memberlist_starvation_allowance_seconds",
         "Extra time that each probe gets because this agent is starved of CPU.",
         starvation_allowance),
    SWIM(TIMES, "memberlist.probeNode", "serf_memberlist_probe_seconds", "Duration of probes.",
         probes),
    SWIM(TIMES, "memberlist.pushPullNode", "serf_memberlist_push_pull_seconds",
         "Duration of push/pull exchanges.", push_pulls),
    NODE(TIMES, "memberlist.gossip", "serf_memberlist_gossip_seconds",
         "Duration of sending gossip.", gossip),
    SWIM(SIZES, "memberlist.queue.broadcasts", NULL, NULL, broadcasts),
    SWIM(LEVEL, "memberlist.size.local", "serf_memberlist_local_state_bytes",
         "Size of the most recently sent member list.", local_state_bytes),
    SWIM(SIZES, "memberlist.size.remote", "serf_memberlist_remote_state_bytes",
         "Size of push/pull states received.", remote_states),
    GAUGE("memberlist.health.score", "serf_memberlist_health_score", NULL,
          "Lifeguard local health score of this member; 0 is healthy.", stats.health_score),
    GAUGE("memberlist.node.instances.alive", "serf_memberlist_nodes", "state=\"alive\"",
          "Members by SWIM state.", stats.node_states[NODE_ALIVE]),
    GAUGE("memberlist.node.instances.suspect", "serf_memberlist_nodes", "state=\"suspect\"", NULL,
          stats.node_states[NODE_SUSPECT]),
    GAUGE("memberlist.node.instances.dead", "serf_memberlist_nodes", "state=\"dead\"", NULL,
          stats.node_states[NODE_DEAD]),
    GAUGE("memberlist.node.instances.left", "serf_memberlist_nodes", "state=\"left\"", NULL,
          stats.node_states[NODE_LEFT]),
    GAUGE(NULL, "serf_members", "status=\"alive\"",
          "Members by status, as `serf members` shows it; those leaving count as alive.",
          live_members),
    GAUGE(NULL, "serf_members", "status=\"failed\"", NULL, stats.failed),
    GAUGE(NULL, "serf_members", "status=\"left\"", NULL, stats.left),
    GAUGE(NULL, "serf_queue_depth", "queue=\"intent\"", "Messages queued for gossip.",
          stats.intent_queue),
    GAUGE(NULL, "serf_queue_depth", "queue=\"event\"", NULL, stats.event_queue),
    GAUGE(NULL, "serf_queue_depth", "queue=\"query\"", NULL, stats.query_queue),
    GAUGE(NULL, "serf_queue_depth", "queue=\"membership\"", NULL, stats.membership_queue),
    GAUGE(NULL, "serf_encrypted", NULL, "1 if gossip is encrypted, else 0.", stats.encrypted),
    GAUGE(NULL, "serf_sends_plaintext", NULL,
          "1 if gossip is sent unencrypted although there is a key, else 0.", sends_plaintext),
    GAUGE(NULL, "serf_accepts_plaintext", NULL,
          "1 if unencrypted gossip is accepted although there is a key, else 0.",
          accepts_plaintext),
    GAUGE(NULL, "serf_sends_unlabelled", NULL, "1 if gossip is sent without the label, else 0.",
          sends_unlabelled),
    GAUGE(NULL, "serf_accepts_unlabelled", NULL,
          "1 if gossip without the label is accepted, else 0.", accepts_unlabelled),
    GAUGE(NULL, "serf_agent_handler_runs_waiting", NULL, "Queued event handler runs.",
          handler_runs_waiting),
    COUNTER("serf_plaintext_accepted_total", "Datagrams and streams accepted without encryption.",
            stats.plaintext_accepted),
    COUNTER("serf_unlabelled_accepted_total", "Datagrams and streams accepted without a label.",
            stats.unlabelled_accepted),
    COUNTER("serf_labels_refused_total", "Datagrams and streams rejected because of their label.",
            stats.labels_refused),
    SERF(COUNT, "serf.member.join", "serf_member_joins_total", "Members that joined or rejoined.",
         joined),
    SERF(COUNT, "serf.member.left", "serf_member_leaves_total", "Members that left.", left),
    SERF(COUNT, "serf.member.failed", "serf_member_failures_total", "Members that failed.", failed),
    SERF(COUNT, "serf.member.update", "serf_member_updates_total", "Members whose tags changed.",
         updated),
    SWIM(COUNT, "serf.member.flap", "serf_member_flaps_total",
         "Members that returned within a minute of failing.", flapped),
    SERF(COUNT, "serf.events", NULL, NULL, events),
    SERF(COUNT, NULL, "serf_events_missed_total",
         "User events that this agent missed and cannot recover (a lower bound).", events_missed),
    SERF(COUNT, "serf.queries", NULL, NULL, queries),
    SERF(COUNT, "serf.query_acks", "serf_query_acks_total",
         "Acknowledgements of this agent's queries.", query_acks),
    SERF(COUNT, "serf.query_responses", "serf_query_responses_total",
         "Responses to this agent's queries.", query_responses),
    SERF(COUNT, "serf.query_duplicate_acks", "serf_query_duplicate_acks_total",
         "Duplicate acknowledgements received.", query_duplicate_acks),
    SERF(COUNT, "serf.query_duplicate_responses", "serf_query_duplicate_responses_total",
         "Duplicate responses received.", query_duplicate_responses),
    SERF(SIZES, "serf.msgs.received", "serf_messages_received_bytes",
         "Size of intents, events and queries received.", messages_received),
    SERF(SIZES, "serf.msgs.sent", "serf_messages_sent_bytes",
         "Size of intents, events and queries sent.", messages_sent),
    SERF(SIZES, "serf.queue.Intent", NULL, NULL, intent_queue),
    SERF(SIZES, "serf.queue.Event", NULL, NULL, event_queue),
    SERF(SIZES, "serf.queue.Query", NULL, NULL, query_queue),
    SERF(TIMES, "serf.coordinate.adjustment-ms", "serf_coordinate_adjustment_seconds",
         "Changes of this member's network coordinate.", adjustments),
    SERF(COUNT, "serf.coordinate.rejected", "serf_coordinates_rejected_total",
         "Coordinates rejected as invalid.", coordinates_rejected),
    SERF(COUNT, "serf.coordinate.zero-rtt", "serf_coordinates_without_distance_total",
         "Round-trip times measured as zero.", coordinates_without_distance),
    NODE(TIMES, "serf.snapshot.appendLine", "serf_snapshot_append_seconds",
         "Duration of writing to the snapshot.", snapshot_append),
    NODE(TIMES, "serf.snapshot.compact", "serf_snapshot_compact_seconds",
         "Duration of snapshot compaction.", snapshot_compact),
    DNS("queries.udp", "serf_dns_queries_total", "transport=\"udp\"", "DNS queries received.",
        udp_queries),
    DNS("queries.tcp", "serf_dns_queries_total", "transport=\"tcp\"", NULL, tcp_queries),
    RCODE("noerror", NOERROR, "DNS responses, by response code."),
    RCODE("nxdomain", NXDOMAIN, NULL),
    RCODE("servfail", SERVFAIL, NULL),
    RCODE("refused", REFUSED, NULL),
    RCODE("formerr", FORMERR, NULL),
    RCODE("notimp", NOTIMP, NULL),
    RCODE("badvers", BADVERS, NULL),
    DNS("truncated", "serf_dns_truncated_total", NULL,
        "DNS responses that did not fit into a datagram.", truncated),
    DNS("rate_limited", "serf_dns_rate_limited_total", NULL,
        "DNS queries above `dns_rate_limit`, whose clients were told to use TCP.", rate_limited),
    GAUGE("runtime.num_goroutines", NULL, NULL, NULL, threads),
    GAUGE("runtime.alloc_bytes", NULL, NULL, NULL, allocated_bytes),
    GAUGE("runtime.sys_bytes", NULL, NULL, NULL, system_bytes),
};
/* clang-format on */

enum { DESCRIPTIONS = sizeof descriptions / sizeof descriptions[0] };

static_assert(sizeof descriptions / sizeof descriptions[0] <= FIXED_METRICS_MAX,
              "each description has a slot");

uint32_t agent_metrics_time(struct agent_metrics *metrics)
{
    struct timespec running = {};
    time_t now = time(NULL);
    clock_gettime(CLOCK_BOOTTIME, &running);
    member_history_adjust_clock(&metrics->members, now, running.tv_sec);
    return (uint32_t)now;
}

/* --- visiting --- */

/* Fills in the values that are computed on demand. */
static void complete(struct metric_sources *sources)
{
    const struct serf_stats *stats = &sources->stats;
    sources->live_members = stats->members - stats->failed - stats->left;
    sources->threads = 1;
#ifdef HAVE_MALLINFO2 /* musl has none */
    struct mallinfo2 memory = mallinfo2();
    sources->allocated_bytes = memory.uordblks + memory.hblkhd;
    sources->system_bytes = memory.arena + memory.hblkhd;
#endif
}

/* Reads a uint64_t, uint32_t or bool, according to `size`. */
static uint64_t number_at(const void *value, size_t size)
{
    return size == sizeof(uint64_t)   ? *(const uint64_t *)value
           : size == sizeof(uint32_t) ? *(const uint32_t *)value
                                      : *(const bool *)value;
}

static void visit_described(const struct metric_sources *given, metric_visit *visit, void *context)
{
    struct metric_sources sources = *given;
    complete(&sources);
    const void *const structures[] = {[FROM_SWIM] = sources.swim,
                                      [FROM_SERF] = sources.serf,
                                      [FROM_NODE] = sources.node,
                                      [FROM_AGENT] = sources.agent,
                                      [FROM_SOURCES] = &sources};
    for (uint32_t i = 0; i < DESCRIPTIONS; i++) {
        const struct description *description = &descriptions[i];
        const void *value = (const char *)structures[description->source] + description->offset;
        struct metric metric = {
            .kind = description->kind,
            .unit = description->unit,
            .slot = i,
            .name = description->name,
            .page_name = description->page_name,
            .page_label = description->page_label,
            .help = description->help,
        };
        if (metric.kind == METRIC_COUNTER)
            metric.count = number_at(value, description->size);
        else if (metric.kind == METRIC_GAUGE)
            metric.gauge = (double)number_at(value, description->size);
        else
            metric.measurements = value;
        visit(context, &metric);
    }
}

/* Visits each name of a family whose count is not zero, with "other" last. */
static void visit_counts(const struct name_counts *counts, uint32_t slots, struct metric metric,
                         metric_visit *visit, void *context)
{
    metric.kind = METRIC_COUNTER;
    metric.label_key = "name";
    for (uint32_t index = 0; index < NAMED_METRIC_SLOTS; index++) {
        bool other = index + 1 == NAMED_METRIC_SLOTS;
        if (index >= counts->count && !other)
            continue;
        metric.slot = slots + index;
        metric.index = index;
        metric.member = name_counts_name(counts, index);
        metric.count = name_counts_value(counts, index);
        if (metric.count > 0)
            visit(context, &metric);
    }
}

static void visit_scripts(const struct agent_metrics *agent, uint32_t slots, metric_visit *visit,
                          void *context)
{
    struct metric metric = {
        .kind = METRIC_MEASUREMENTS,
        .unit = METRIC_NANOSECONDS,
        .name = "agent.invoke",
        .page_name = "serf_agent_invoke_seconds",
        .help = "Duration of event handlers, numbered in the order in which they first ran.",
        .label_key = "handler",
    };
    for (uint32_t index = 0; index < NAMED_METRIC_SLOTS; index++) {
        if (!agent->script_times[index])
            continue;
        metric.slot = slots + index;
        metric.index = index;
        metric.member = name_counts_name(&agent->scripts, index);
        metric.measurements = agent->script_times[index];
        visit(context, &metric);
    }
}

void metrics_visit(const struct metric_sources *sources, metric_visit *visit, void *context)
{
    static const struct metric events = {.name = "serf.events",
                                         .page_name = "serf_events_total",
                                         .help = "User events accepted, by name."};
    static const struct metric queries = {.name = "serf.queries",
                                          .page_name = "serf_queries_total",
                                          .help = "Queries accepted, by name."};
    uint32_t slots = FIXED_METRICS_MAX;
    visit_described(sources, visit, context);
    visit_counts(&sources->serf->events_by_name, slots, events, visit, context);
    slots += NAMED_METRIC_SLOTS;
    visit_counts(&sources->serf->queries_by_name, slots, queries, visit, context);
    visit_scripts(sources->agent, slots + NAMED_METRIC_SLOTS, visit, context);
}
