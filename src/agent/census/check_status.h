/* The state of this agent's health checks and maintenance, as the metrics, the findings and the
 * reports see it. The strings are borrowed and valid until the event loop continues. */
#ifndef AGENT_CHECK_STATUS_H
#define AGENT_CHECK_STATUS_H

#include <stddef.h>
#include <stdint.h>

struct check_status {
    const char *service; /* NULL for a check of the machine */
    const char *name;
    const char *title; /* for messages: `Check "disk"`, `Check of service web` */
    bool passing;
    bool discovery_only; /* its failure is normal, such as that of a "primary" check on a replica */
    bool has_result;     /* false until the first run has ended */
    uint64_t since;      /* loop_now time of the last change of `passing` */
    uint64_t failures;   /* failed runs, including those below the threshold */
    uint64_t outages; /* changes from passing to failing, unless in maintenance or discovery_only */
    uint16_t redirect; /* the HTTP status of the last run if it was a redirect, and otherwise 0 */
    /* Why the last failed run failed, and an excerpt of its output. Both may be empty, have no
     * secrets of the check's definition, and are safe to print. */
    const char *reason, *output;
    const struct proxy_report *proxy; /* NULL unless it is the check of a proxy, and has run */
};

/* Returns whether the check has run and failed, and that is a problem. */
static inline bool check_is_a_problem(const struct check_status *check)
{
    return !check->passing && *check->reason && !check->discovery_only;
}

struct maintenance_entry {
    char *service; /* NULL for the whole machine */
    char *reason;  /* may be empty */
    int64_t since; /* Unix time */
    bool in_turn;  /* it is temporary, and part of a rollout's turn */
};

struct local_services {
    const struct check_status *checks;
    size_t check_count;
    const struct maintenance_entry *maintenance;
    size_t maintenance_count;
};

#endif
