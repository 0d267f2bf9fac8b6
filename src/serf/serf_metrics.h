/* What the Serf layer counts. statsd receives it under names that begin with "serf."; otherwise as
 * swim_metrics.h. */
#ifndef SERF_METRICS_H
#define SERF_METRICS_H

#include "swim_metrics.h"

/* --- counts by name ---
 *
 * For names that peers choose: the first NAME_COUNTS_MAX get a count of their own,
 * all others, those that are very long, and the name "other" itself share the count of "other". */

enum {
    NAME_COUNTS_MAX = 100,
    COUNTED_NAME_SIZE_MAX = 128, /* bytes */
    NAME_COUNTS_OTHER = NAME_COUNTS_MAX,
};

struct name_count {
    uint64_t count;
    uint32_t hash;
    uint8_t size;
    uint8_t name[COUNTED_NAME_SIZE_MAX];
};

/* Zero it before the first use. */
struct name_counts {
    struct name_count *names; /* owned */
    uint32_t count, capacity;
    uint64_t other;
};

void name_counts_fini(struct name_counts *counts);

/* The place of a name: below `count`, or NAME_COUNTS_OTHER. Adds it if there is room. */
uint32_t name_counts_index(struct name_counts *counts, struct span name);

/* Counts one more. */
void name_counts_add(struct name_counts *counts, struct span name);

/* The name at a place; "other" at NAME_COUNTS_OTHER. */
struct span name_counts_name(const struct name_counts *counts, uint32_t place);
uint64_t name_counts_value(const struct name_counts *counts, uint32_t place);

/* The clocks of the members that exchanged states with this one lately. */
enum { PEER_CLOCKS = 16 };

struct peer_clock {
    struct endpoint peer; /* its address, without a port */
    uint64_t time;        /* of day there, in seconds since 1970, */
    uint64_t at;          /* at this time on the core's clock; 0: unused */
};

struct serf_metrics {
    struct measurements messages_received, messages_sent;       /* bytes of one user message */
    struct measurements intent_queue, event_queue, query_queue; /* depth at each check */
    uint64_t events, queries; /* new ones that were accepted, before filters */
    struct name_counts events_by_name, queries_by_name;
    uint64_t query_acks, query_responses; /* the first from each sender */
    uint64_t query_duplicate_acks, query_duplicate_responses;
    uint64_t joined, left, failed, updated;
    struct measurements adjustments; /* nanoseconds by which the own coordinate moved */
    uint64_t coordinates_rejected, coordinates_without_distance;
    struct peer_clock peer_clocks[PEER_CLOCKS];
};

#endif
