/* The Prometheus exporter: renders all metrics in the text exposition format, version 0.0.4. */
#ifndef AGENT_METRIC_PAGE_H
#define AGENT_METRIC_PAGE_H

#include "metrics.h"

enum {
    METRIC_PAGE_SIZE_MAX = 1024 * 1024,
    PEERS_MAX = 1000,                 /* members with per-peer series */
    PEER_NAME_SIZE_MAX = 255,         /* bytes; a member with a longer name gets no series */
    PEER_LINES_SIZE_MAX = 256 * 1024, /* total size of each of the three per-peer metrics */
};

#define METRIC_PAGE_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* Appends the body of /metrics, including the standard process_* metrics. */
void metric_page_write(const struct metric_sources *sources, struct buffer *out);

/* Appends the per-peer metrics: serf_peer_status, serf_peer_round_trip_seconds and
 * serf_peer_failures_total. Members beyond the limits above are counted in serf_peers_left_out. */
void metric_page_write_peers(struct buffer *out, const struct serf *serf,
                             const struct member_history *history);

#endif
