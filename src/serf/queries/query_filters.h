/* Encodes the filters of a query (Serf specification, 5.3). */
#ifndef SERF_QUERY_FILTERS_H
#define SERF_QUERY_FILTERS_H

#include "serf.h"

/* Appends one filter for all node names, then one for each tag, or nil if there are none. */
void query_filters_write(const struct serf_query_parameters *parameters, struct buffer *filters);

#endif
