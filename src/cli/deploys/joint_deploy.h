/* Finds out whether a restricted deploy that has succeeded is the last part of a *joint deploy*:
 * several deploys of one version that together have reached the whole service (deploy_stamp.h).
 *
 * No command remembers the earlier parts, so this asks the instances that the filter has left out.
 * Each must have got the version since the last complete deploy, and must still be working. Those that
 * an unrestricted deploy would skip are exempt. At least one other must have it, or a canary would
 * be complete whenever its peers were away.
 *
 * If the parts run side by side, the one that ends last completes them. */
#ifndef CLI_JOINT_DEPLOY_H
#define CLI_JOINT_DEPLOY_H

#include "survey.h"

struct joint_deploy {
    uint64_t stamp;     /* the earliest of its parts, so that none of them becomes outdated */
    size_t others_done; /* working instances that the other parts have reached */
};

/* Fills the empty survey `others`, in which the instances of the other parts are then due. Returns
 * false if there is no such deploy, or that cannot be confirmed. It may take some seconds. */
bool joint_deploy_find(struct joint_deploy *joint, struct survey *others,
                       const struct rolling_query *rolling, const struct rollout *rollout,
                       struct rpc_client *client);

#endif
