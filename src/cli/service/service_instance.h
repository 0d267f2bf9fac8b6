/* One member's instance of a service, as `serf services` and `serf query -service` describe it. */
#ifndef CLI_SERVICE_INSTANCE_H
#define CLI_SERVICE_INSTANCE_H

#include "member_selection.h"

/* Looks up the member's instance of the service `name`, healthy or not. The result points into the
 * member's tags. Returns false if it has none. */
bool instance_find(const struct rpc_member *member, const char *name, struct service *instance);

/* Returns the name of the health state on a live member, "down" on a failed one, and otherwise
 * "left". The tags of a member that is gone still say "passing", and so do those of an
 * "unreachable" one. */
const char *instance_state(const struct rpc_member *member, const struct service *instance);

/* Returns the same as the end of a sentence, such as "is in maintenance". */
const char *instance_phrase(const struct rpc_member *member, const struct service *instance);

/* Appends why the service has no healthy instance in `list`, and returns false. */
bool instances_explain_outage(const struct member_list *list, const char *name,
                              struct buffer *error);

#endif
