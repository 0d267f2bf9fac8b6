/* Derives discontinuities from the core's counters (see continuity.h). */
#include "continuity.h"

#include "serf_metrics.h"
#include "swim_metrics.h"

struct discontinuity continuity_update(struct continuity *continuity, const struct node *node)
{
    const struct serf *serf = node_serf(node);
    const struct continuity before = *continuity;
    const struct continuity now = {
        .has_met_cluster = before.has_met_cluster || node_has_others(node),
        .history_skips = serf_metrics(serf)->history_skips,
        .drops = serf_swim_metrics(serf)->own_deaths + serf_metrics(serf)->leaves_refuted,
    };
    *continuity = now;
    return (struct discontinuity){
        .joined = now.has_met_cluster != before.has_met_cluster ||
                  now.history_skips != before.history_skips,
        /* A death that is discovered by the first join was that of a previous instance. */
        .dropped = now.drops != before.drops && before.has_met_cluster,
    };
}
