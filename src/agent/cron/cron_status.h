/* The state of each cron job, from which the status, the findings and the metrics follow. */
#ifndef CRON_CRON_STATUS_H
#define CRON_CRON_STATUS_H

#include "cron_table.h"
#include "text_map.h"

/* All pointers are borrowed, and times are milliseconds. */
struct cron_view {
    const struct cron_table *table; /* or NULL, for no jobs */
    const struct serf *serf;
    const struct text_map *expected; /* the setting expect_cron_jobs, or NULL */
    uint64_t now;                    /* Unix time */
    uint64_t uptime;                 /* of the agent */
};

/* The failures come first. A failed or interrupted run decides until a later one has ended. */
enum cron_state {
    CRON_INTERRUPTED,
    CRON_FAILED,
    CRON_OVERDUE, /* it has not succeeded within the expected time */
    CRON_RUNNING,
    CRON_SUCCEEDED,
    CRON_EXPECTED, /* it has not run yet, and is not overdue */
};

struct cron_status {
    struct cron_key key; /* the selection is empty if it is unknown */
    enum cron_state state;
    /* Its number is 0 if the job has not run. Its time is that of the oldest run that is going on. */
    struct cron_run latest;
    bool is_running;
    struct cron_result result; /* its number is 0 if no run has ended */
    uint64_t succeeded;
    const char *expected_within; /* as configured, or NULL */
};

/* Iterates over the jobs that have run and are not forgotten, and then over those that are only
 * expected. Start with `*position` at 0. Returns false after the last one. */
bool cron_status_next(const struct cron_view *view, size_t *position, struct cron_status *status);

static inline bool cron_state_is_failure(enum cron_state state)
{
    return state < CRON_RUNNING;
}

#endif
