/* The last step of a deploy that has succeeded: marking its instances as complete (deploy_stamp.h). */
#ifndef CLI_COMPLETION_H
#define CLI_COMPLETION_H

#include "rolling_query.h"

/* Marks the instances if the deploy is complete, and otherwise drops the mark that their turns have
 * kept. Waits until they have saved that. The release is installed in any case, so a problem is only
 * a warning. Returns whether the deploy is complete. */
bool deploy_conclude(const struct rolling_query *rolling, const struct rollout *rollout,
                     struct rpc_client *client);

#endif
