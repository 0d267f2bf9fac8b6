/* The agent's metrics registry.
 *
 * One table says where each metric is counted and what statsd and Prometheus call it
 * (docs/metrics.md). The exporters, metric_page.h and metric_lines.h, visit that table. Every value
 * has a fixed slot number, so an exporter can remember what it has already sent. */
#ifndef AGENT_METRICS_H
#define AGENT_METRICS_H

#include "dns_message.h"
#include "check_status.h"
#include "cron_status.h"
#include "job_census.h"
#include "member_history.h"
#include "node.h"
#include "serf_metrics.h"
#include "service_census.h"
#include "state_file_kinds.h"

enum {
    NAMED_METRICS = 3,        /* families with one value per event, query or handler name */
    NAMED_METRIC_SLOTS = 101, /* per family: NAME_COUNTS_MAX names, and "other" */
    FIXED_METRICS_MAX = 160,
    METRIC_SLOTS = FIXED_METRICS_MAX + NAMED_METRICS * NAMED_METRIC_SLOTS,
};

struct dns_metrics {
    uint64_t udp_queries, tcp_queries;
    uint64_t responses[DNS_BADVERS + 1]; /* by enum dns_rcode */
    uint64_t truncated, rate_limited;
};

/* Why the HTTP API has refused a request. Each kind stands for one or more of its error codes. */
enum refusal_kind {
    REFUSAL_TOO_LARGE,
    REFUSAL_BUSY,
    REFUSAL_TAGS,
    REFUSAL_TIMEOUT,
    REFUSAL_UNAVAILABLE,
    REFUSAL_DENIED,
    REFUSAL_INVALID,
    REFUSAL_KINDS,
};

/* The counters that the agent keeps itself, as opposed to the core. Zero-initialize before use. */
struct agent_metrics {
    uint64_t ipc_accepted, ipc_commands;
    uint64_t api_refusals[REFUSAL_KINDS];
    uint64_t failed_scripts;
    uint64_t dropped_events;    /* user events that a handler's full queue has dropped */
    struct name_counts scripts; /* event handlers, by command */
    struct measurements *script_times[NAMED_METRIC_SLOTS]; /* owned; run times in nanoseconds */
    struct member_history members;
    struct dns_metrics dns;
};

void agent_metrics_fini(struct agent_metrics *metrics);
/* Records one run of an event handler. `duration` is in nanoseconds. */
void agent_metrics_script_ran(struct agent_metrics *metrics, struct span script, uint64_t duration,
                              bool success);

/* Returns the current Unix time, after adjusting the member history for any step of the system
 * clock. Call it before reading the history. */
uint32_t agent_metrics_time(struct agent_metrics *metrics);

/* Everything that the metrics are read from. All pointers are borrowed. */
struct metric_sources {
    const struct swim_metrics *swim;
    const struct serf_metrics *serf;
    const struct node_metrics *node;
    const struct agent_metrics *agent;
    struct serf_stats stats;
    uint64_t dropped_log_lines;
    uint64_t handler_runs_waiting;
    const struct keyring *keyring;             /* NULL without encryption */
    bool sends_plaintext, accepts_plaintext;   /* although there is a keyring */
    bool sends_unlabelled, accepts_unlabelled; /* although there is a label */
    /* Filled in by metrics_visit. */
    uint64_t live_members, threads, allocated_bytes, system_bytes;
    struct local_services services;      /* Prometheus only */
    const struct serf *peers;            /* source of the per-peer series; NULL to omit them */
    struct unsaved_files unsaved;        /* Prometheus only */
    const struct service_census *census; /* NULL to omit the services of the cluster */
    const struct job_census *jobs;       /* NULL to omit its jobs */
    struct cron_view cron_jobs;          /* zeroed to omit them */
    const uint32_t *finding_counts;      /* by enum finding_kind; NULL to omit them */
};

enum metric_kind {
    METRIC_COUNTER,
    METRIC_GAUGE,
    METRIC_MEASUREMENTS,
};

enum metric_unit {
    METRIC_PLAIN,       /* a count or a size in bytes */
    METRIC_NANOSECONDS, /* exported as milliseconds (statsd) or seconds (Prometheus) */
};

/* One metric and its current value, as passed to a visitor. */
struct metric {
    enum metric_kind kind;
    enum metric_unit unit;
    uint32_t slot;          /* below METRIC_SLOTS */
    const char *name;       /* statsd name, such as "serf.events", or NULL */
    const char *page_name;  /* Prometheus name, such as "serf_events_total", or NULL */
    const char *page_label; /* a constant label such as state="alive", or NULL */
    const char *help;
    struct span member;    /* in a family, the event, query or handler name; otherwise empty */
    uint32_t index;        /* in a family, the position of that name */
    const char *label_key; /* in a family, "name" or "handler"; otherwise NULL */
    union {
        uint64_t count;
        double gauge;
        const struct measurements *measurements;
    };
};

typedef void metric_visit(void *context, const struct metric *metric);

/* Calls `visit` for every metric in table order. Metrics with the same Prometheus name are
 * adjacent, as the exposition format requires. */
void metrics_visit(const struct metric_sources *sources, metric_visit *visit, void *context);

#endif
