/* Translates the parameters of POST /v1/query into a query of Serf's protocol.
 *
 * Each member decides for itself whether a query selects it, and knows only filters on its name and
 * its tags. `service` therefore becomes filters on the tags that carry health (service_tags.h), which
 * also work on HashiCorp Serf agents and take the same space in a cluster of any size. */
#ifndef API_QUERY_PLAN_H
#define API_QUERY_PLAN_H

#include "peer_selection.h"
#include "service_tags.h"

/* It borrows from the request and from the member table, so use it before either changes. */
struct query_plan {
    struct serf_query_parameters parameters;
    bool selects_no_member; /* the query must not be sent */

    /* What the client has asked for. */
    struct peer_selection selection;
    struct span nodes[API_PARAMETERS_MAX];
    size_t node_count;

    /* Storage for `parameters`. */
    struct tag tags[PEER_SELECTION_TAGS_MAX + 3];
    struct buffer expressions;
    char service_key[sizeof SERVICE_TAG_PREFIX + SERVICE_NAME_SIZE_MAX];
    struct span *instances; /* owned */
    size_t instance_count;
};

/* Fills in a zeroed plan. Returns false with the reason in `error`. Call query_plan_fini in either
 * case. */
bool query_plan_init(struct query_plan *plan, const struct serf *serf,
                     const struct api_arguments *arguments, struct span payload,
                     struct buffer *error);
void query_plan_fini(struct query_plan *plan);

#endif
