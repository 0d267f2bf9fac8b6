/* The steps that `serf setup cluster` and `join` share: each gives the agent a key and cluster.json, and
 * starts it in its sandbox. Failures are appended to setup->error.
 *
 * An agent without any configuration accepts gossip from any machine. No step, undo or advice may leave
 * one behind. */
#ifndef CLI_CLUSTER_MEMBER_H
#define CLI_CLUSTER_MEMBER_H

#include "installed_agent.h"
#include "join_token.h"

#define KEYRING_FILE  STATE_DIRECTORY "/keyring.json"
#define SNAPSHOT_FILE STATE_DIRECTORY "/snapshot"

/* Sets `*settings` to those of an earlier setup, or to new ones without an address. The caller owns them,
 * even after a failure. It refuses an agent that the user has configured. */
bool cluster_member_load(struct setup *setup, json_t **settings);

/* Stores the primary key in `own`, unless there is no keyring. If `offered` is not NULL, and its key is
 * among the others, that one is stored instead. */
bool cluster_member_read_key(struct setup *setup, const struct join_token *offered,
                             struct join_token *own);

/* Writes the settings, and the token's key unless there is a keyring. Then it starts the agent, or
 * restarts it if anything has changed, and connects to it. With a new key, the machine keeps only the
 * stamps that are in `cluster`, a push/pull message that may be empty (see foreign_stamps.h). */
bool cluster_member_start(struct setup *setup, const json_t *settings,
                          const struct join_token *token, struct span cluster);

/* Connects anew, and returns whether the agent knows another live member. */
bool cluster_member_has_joined(struct setup *setup);

/* Adds this member as a seed node, and then the other live ones. */
void cluster_member_add_seeds(const struct setup *setup, struct join_token *token);

/* Adds the member's address and the size of its cluster to the report. */
void cluster_member_report(struct setup *setup);

#endif
