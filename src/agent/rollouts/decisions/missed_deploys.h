/* Finds out which of this member's instances have missed a deploy, by the rule of
 * instance_is_outdated (deploy_stamp.h).
 *
 * This runs whenever a member changes, and a machine can have hundreds of services. So the member
 * list is read once for all of them, and a second time only if a live member has a later mark. */
#ifndef AGENT_MISSED_DEPLOYS_H
#define AGENT_MISSED_DEPLOYS_H

#include "deploy_stamp.h"
#include "participant.h"

/* Set the first two fields, and zero the others. */
struct own_instance {
    struct span service; /* borrowed */
    uint64_t stamp;
    bool has_missed_deploy; /* the result: it is outdated, unless it is in its turn */

    /* These are private. */
    bool is_challenged; /* a live member has a later mark */
    struct outdating_evidence evidence;
    /* The instance of the same service on the member that is being read. */
    struct stamped_instance peer;
    struct span peer_service; /* as that member spells it; empty if it has no such instance */
};

/* Sorts the instances, and sets their results. Of several with the same name, only the one that
 * own_instance_find returns gets a result. */
void missed_deploys_find(const struct participant_config *config, struct own_instance *instances,
                         size_t count);

/* Looks up a service, in any case, among sorted instances. Returns NULL if it has none. */
struct own_instance *own_instance_find(struct own_instance *instances, size_t count,
                                       struct span service);

#endif
