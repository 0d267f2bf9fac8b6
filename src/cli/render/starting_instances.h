/* Tells an instance whose agent is starting from one that fails its check. Their tags are the same,
 * so this asks the instance's agent, with the query of `serf status -all`. */
#ifndef CLI_STARTING_INSTANCES_H
#define CLI_STARTING_INSTANCES_H

#include "member_template.h"
#include "rpc_client.h"

/* Returns whether every unhealthy instance on a live member, of the template's retained= services that
 * have only one, is starting. An agent that does not say so within two seconds is not. It replaces the
 * record callback of `client`. */
bool sole_instances_are_starting(struct rpc_client *client, const struct member_template *template,
                                 const struct member_list *list);

#endif
