/* The one rule for how well the cluster is doing. The headline of the web UI, its cards, and the
 * first line and exit status of `serf status` all come from here.
 *
 * The cluster has the worst level of any finding, service or job, so the headline cannot be better
 * than a card. A service or job that has only just lost its last instance or its runner has no
 * finding yet, because a restart or a handover must not raise an alert. Until then it is a warning.
 * Nothing is healthy without evidence: an agent that may not know its cluster yet says so. */
#ifndef DIAGNOSIS_VERDICT_H
#define DIAGNOSIS_VERDICT_H

#include "diagnose_input.h"
#include "status_level.h"

enum { VERDICT_SUMMARY_SIZE = 256 };

struct verdict {
    enum status_level level;
    /* The level of a service or job that has no problem of its own: healthy, or else unknown. */
    enum status_level best;
    /* It is healthy, but has met no member. Only the operator knows whether that is intended. */
    bool is_alone;
    char summary[VERDICT_SUMMARY_SIZE]; /* the headline if there is no finding */
};

struct verdict verdict_of(const struct diagnose_input *input, const struct findings *findings);

#endif
