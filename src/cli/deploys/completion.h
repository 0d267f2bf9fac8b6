/* The last step of a deploy that has succeeded: marking its instances as complete (deploy_stamp.h). */
#ifndef CLI_COMPLETION_H
#define CLI_COMPLETION_H

#include "rolling_query.h"

/* Marks the instances if the deploy is complete, and waits until they have saved that. The release is
 * installed in any case, so a problem is only a warning. `restricted` stands for -node or -tag. */
void deploy_mark_complete(const struct rolling_query *rolling, const struct rollout *rollout,
                          bool restricted, struct rpc_client *client);

#endif
