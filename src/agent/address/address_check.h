/* Checks the agent's address against the routes to its seed nodes, and warns if other members are
 * unlikely to reach it. Joins still succeed then, because they are outgoing connections, so the
 * cluster forms and starts to flap without an obvious cause. */
#ifndef AGENT_ADDRESS_CHECK_H
#define AGENT_ADDRESS_CHECK_H

#include "address_doubt.h"
#include "agent_address.h"
#include "log.h"
#include "loop.h"
#include "node.h"
#include "seed_addresses.h"

/* All pointers are borrowed. */
struct address_check_config {
    struct loop *loop;
    struct agent_log *log;
    const struct node *node;
    const struct agent_config *settings;
    const struct agent_addresses *addresses;
};

struct address_check {
    struct address_check_config config;
    struct address_doubt doubt;      /* the latest result */
    struct endpoint warned_about;    /* so that the warning is not repeated */
    struct seed_addresses looked_up; /* at startup */
    struct loop_timer repeat;
    bool is_idle; /* the check applies to this agent, and `repeat` is not armed */
};

/* Runs the check for the first time. It may block on DNS for up to two seconds. Returns
 * false if memory runs out. */
bool address_check_start(struct address_check *check, const struct address_check_config *config);

/* The next two functions accept a zeroed check. */

/* Repeats the check soon. Call it after a member event: by then, names of seed nodes have been
 * resolved, and the routes or the address may have changed. */
void address_check_on_members_changed(struct address_check *check);
void address_check_stop(struct address_check *check);

#endif
