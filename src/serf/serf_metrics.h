/* The counters of the Serf layer. They follow the conventions of swim_metrics.h, and reach statsd
 * under names that start with "serf.". */
#ifndef SERF_METRICS_H
#define SERF_METRICS_H

#include "name_counts.h"
#include "swim_metrics.h"

enum { PEER_CLOCKS = 16 };

/* The wall clock that a peer reported in a recent push/pull, for detecting clock skew. */
struct peer_clock {
    struct endpoint peer; /* the peer's address, with port 0 */
    uint64_t time;        /* its wall clock, in Unix seconds */
    uint64_t at;          /* the core's clock when that arrived; 0 if the entry is unused */
    /* It came with a short round trip, or agrees with a sample that did. Otherwise it may have been
     * delayed, which makes the peer's clock seem to be behind. */
    bool verified;
};

struct serf_metrics {
    struct measurements messages_received, messages_sent;       /* size of each message in bytes */
    struct measurements intent_queue, event_queue, query_queue; /* depth at each queue check */
    uint64_t events, queries; /* accepted as new, before any filter applies */
    uint64_t events_missed;   /* the sum of the counts in EFFECT_EVENTS_MISSED */
    /* How often user events up to the present may have been skipped as a cluster's past: on joining
     * a cluster, and for each skipped event whose age is unknown. */
    uint64_t history_skips;
    uint64_t leaves_refuted; /* leave intents about the local member, which peers had believed */
    struct name_counts events_by_name, queries_by_name;
    uint64_t query_acks, query_responses; /* the first from each sender */
    uint64_t query_duplicate_acks, query_duplicate_responses;
    uint64_t joined, left, failed, updated;
    struct measurements adjustments; /* nanoseconds by which each update moved our coordinate */
    uint64_t coordinates_rejected, coordinates_without_distance;
    struct peer_clock peer_clocks[PEER_CLOCKS];
};

#endif
