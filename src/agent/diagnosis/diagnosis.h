/* The agent's view of the cluster's health: what is wrong now (findings) and what happened recently
 * (history). This is the interface for the rest of the agent. HTTP, RPC and the metrics all use it,
 * so the web UI, `serf status` and alerts always agree. */
#ifndef DIAGNOSIS_DIAGNOSIS_H
#define DIAGNOSIS_DIAGNOSIS_H

#include "diagnose.h"
#include "findings.h"
#include "keyring.h"
#include "metrics.h"
#include "node.h"

/* All pointers are borrowed. */
struct diagnosis_config {
    struct loop *loop;
    struct node *node;
    const char *node_name;
    const struct keyring *keyring; /* NULL without encryption */
    struct agent_metrics *metrics;
    void *context;
    void (*local_health)(void *context, struct local_health *health);
};

struct diagnosis {
    struct diagnosis_config config;
    struct history *history;           /* allocated for the first event */
    uint32_t history_start;            /* the time of that event, in monotonic seconds */
    uint64_t recorded;                 /* the number of history entries ever added */
    struct event_loss missed, dropped; /* see struct diagnose_input */
    struct loop_timer clock_check;     /* runs while there are other live members */
    bool checks_clocks;                /* that timer is armed */
};

/* Returns false if memory runs out. */
bool diagnosis_init(struct diagnosis *diagnosis, const struct diagnosis_config *config);
/* Accepts a zeroed struct. */
void diagnosis_fini(struct diagnosis *diagnosis);

/* Adds a member event, user event or query to the history. */
void diagnosis_record_event(struct diagnosis *diagnosis, const struct effect *event);

/* Computes the current findings. The caller calls findings_fini. */
void diagnosis_find(struct diagnosis *diagnosis, struct findings *findings);

/* Appends a report as one line of JSON. `name` is "findings", or "history" for the last `seconds`.
 * Returns false for any other name. If memory runs out, sets out->failed. */
bool diagnosis_write_report(struct diagnosis *diagnosis, struct span name, uint64_t seconds,
                            struct buffer *out);

/* Answers a SERF_STATUS_QUERY, which `serf status -all` sends, with what only this agent can see:
 * its version, clock, member counts, primary key fingerprint and findings. */
void diagnosis_answer_status(struct diagnosis *diagnosis, uint32_t query);

#endif
