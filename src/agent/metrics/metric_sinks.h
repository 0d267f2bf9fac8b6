/* Pushes metrics to statsd over UDP and to statsite over TCP (docs/metrics.md).
 *
 * An unreachable sink is logged once and retried every few seconds. When it returns, it receives
 * the counts that accumulated in the meantime. */
#ifndef AGENT_METRIC_SINKS_H
#define AGENT_METRIC_SINKS_H

#include "log.h"
#include "metrics.h"
#include "time_units.h"

enum {
    STATSD_PACKET_SIZE_MAX = 1400,        /* as in Serf; fits an Ethernet frame */
    STATSITE_UNSENT_SIZE_MAX = 64 * 1024, /* above this, counts accumulate instead */
    METRICS_DEFAULT_PORT = 8125,
};

#define METRIC_FLUSH_NS   (100 * NANOSECONDS_PER_MS) /* flush interval, as in Serf */
#define METRIC_RETRY_NS   (5 * NANOSECONDS_PER_S)    /* retry delay after a failure */
#define METRIC_CONFIRM_NS (4 * NANOSECONDS_PER_S)    /* wait for an ICMP error from statsd */
#define METRIC_LOOKUP_NS  (60 * NANOSECONDS_PER_S)   /* between DNS lookups of statsd */

struct metric_sinks_config {
    struct loop *loop;
    struct agent_log *log;
    const char *statsd_address, *statsite_address; /* host[:port], or NULL to disable */
    void *context;
    /* Called before each flush to fill in where the current values are. */
    void (*sources)(void *context, struct metric_sources *sources);
};

struct metric_sinks;

/* Starts pushing. Returns NULL if memory runs out. An invalid address is logged and disables that
 * sink. */
struct metric_sinks *metric_sinks_new(const struct metric_sinks_config *config);

/* Flushes once more and frees the sinks. Accepts NULL. */
void metric_sinks_free(struct metric_sinks *sinks);

#endif
