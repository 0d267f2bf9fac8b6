/* Applies the parameters `service` and `tag` of /v1/members on http_addr.
 *
 * This port has no authentication, so the work of a request is limited. The members are selected
 * before the response begins, because a request that exceeds the limit must get an error rather
 * than a short list. */
#ifndef HTTP_SELECTED_MEMBERS_H
#define HTTP_SELECTED_MEMBERS_H

#include "serf.h"

/* For all tag expressions of one request, which otherwise gets status 400. */
enum { HTTP_FILTER_STEPS_MAX = 4000000 };

enum members_selected { SELECTED_ALL, SELECTED_BY_NAME, SELECTION_REFUSED };

/* Appends the names of the members that the query string selects to `names`, as msgpack strings.
 * Returns SELECTED_ALL instead if it has no filter. Other parameters are ignored, even malformed
 * ones. A refusal has its reason in `error`. */
enum members_selected select_members_by_url(const struct serf *serf, struct span query,
                                            struct buffer *names, struct buffer *error);

#endif
