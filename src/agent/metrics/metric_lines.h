/* The line format of statsd and statsite: "serf-agent.serf.events:1.000000|c".
 *
 * Each sink has its own struct metric_lines, which remembers the values last written. A sink that
 * was unreachable for a while therefore receives the whole difference, without any queue. */
#ifndef AGENT_METRIC_LINES_H
#define AGENT_METRIC_LINES_H

#include "metrics.h"
#include "time_units.h"

enum { METRIC_LINES_SIZE_MAX = 1024 * 1024 }; /* per call; far more than all slots need */

#define GAUGE_INTERVAL_NS NANOSECONDS_PER_S        /* between two reports of a changing gauge */
#define GAUGE_REPEAT_NS   (10 * NANOSECONDS_PER_S) /* and of a constant one */

struct metric_lines {
    uint64_t seen[METRIC_SLOTS]; /* counter values last written */
    double gauges[FIXED_METRICS_MAX];
    uint64_t gauges_sent_at, gauges_repeated_at; /* monotonic time; 0 means never */
    char host[256]; /* host name, which is part of the names of gauges */
};

/* `host` is copied. */
void metric_lines_init(struct metric_lines *lines, const char *host);

/* Appends a line for everything that changed since the last call. `out` should have a maximum of
 * METRIC_LINES_SIZE_MAX. */
void metric_lines_write(struct metric_lines *lines, const struct metric_sources *sources,
                        uint64_t now, struct buffer *out);

/* Returns the next datagram: as many whole lines from the start of `text` as fit into `limit`
 * bytes, or a single line if that alone is longer. */
struct span metric_lines_packet(struct span text, size_t limit);

#endif
