/* Tells a known limit of deploys from a new fault.
 *
 * The audit (deploy_promises.h) stays strict, and a violation is classified only afterward. It is a known
 * limit if one of the scenario's incidents fits that limit, and if the scenario passes without that
 * incident, which is for the caller to try. */
#ifndef TESTS_DEPLOY_LIMITS_H
#define TESTS_DEPLOY_LIMITS_H

#include "deploy_promises.h"

enum { INCIDENTS_MAX = 512 };

/* What an incident does to its machine, as far as the limits depend on that. */
enum incident_effect {
    INCIDENT_OTHER,
    INCIDENT_DRAIN,         /* maintenance, or a scale-in */
    INCIDENT_AGENT_RESTART, /* with a leave */
    INCIDENT_AGENT_CRASH,
    INCIDENT_OUTAGE,              /* of the application or the machine */
    INCIDENT_APPLICATION_HANDLER, /* from the start, an application handles its turns */
};

struct incident_record {
    enum incident_effect effect;
    size_t machine;
    uint64_t at;
};

/* A scenario's incidents in their order, and the first violation. */
struct case_history {
    struct incident_record incidents[INCIDENTS_MAX];
    size_t count;
    struct violation violation;
};

struct known_limit {
    const char *name;
    unsigned one_in; /* random scenarios, at most */
    bool (*is_cause)(const struct case_history *history, const struct incident_record *incident);
};

/* Returns the limit whose cause this incident may be, or NULL. */
const struct known_limit *find_known_limit(const struct case_history *history, size_t incident);

#endif
