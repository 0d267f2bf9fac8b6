/* The last step of a deploy that has succeeded: marking its instances as complete (deploy_stamp.h). */
#ifndef CLI_COMPLETION_H
#define CLI_COMPLETION_H

#include "rolling_query.h"

/* Marks the instances if the deploy is complete, alone or jointly (joint_deploy.h), and otherwise drops
 * the mark that their turns have kept. Waits until they have saved that. The release is installed in any
 * case, so a problem is only a warning. Returns whether the deploy is complete. */
bool deploy_conclude(const struct rolling_query *rolling, const struct rollout *rollout,
                     struct rpc_client *client);

/* After a restricted deploy, whether or not it has succeeded: if no working instance has the mark of the
 * last complete deploy any more, warns about that, and tells the updated instances that this mark is
 * obsolete (installed_release.h). Returns whether that was so. */
bool deploy_retire_lost_mark(const struct rolling_query *rolling, const struct rollout *rollout,
                             struct rpc_client *client);

#endif
