/* Makes a machine that enters another cluster count as new there.
 *
 * Stamps (deploy_stamp.h) only order the deploys of one cluster. One from staging could outdate all
 * of production, and a catch-up would then spread staging's release.
 *
 * A cluster is identified by its key, so this applies whenever setup writes the keyring. A machine
 * may also have lost its keyring, and be returning to its own cluster. A stamp is the millisecond of
 * a deploy, so a member that publishes the same one proves that it belongs there.
 *
 * The records of cron jobs would spread too, with their failures. They are simply discarded, because a
 * machine that returns to its own cluster gets them back from its peers. */
#ifndef CLI_FOREIGN_STAMPS_H
#define CLI_FOREIGN_STAMPS_H

#include "installed_agent.h"

enum foreign_file { FOREIGN_VERSIONS, FOREIGN_CRON_RECORDS };

/* Plans to empty the agent's file of cron records, or to rewrite its versions file with only the
 * services whose stamp a member of the cluster publishes.
 * `cluster` is a seed node's push/pull message; if it is empty, no service is
 * kept. `settings` are those of cluster.json. Failures are appended to setup->error. */
bool foreign_stamps_plan_removal(struct setup *setup, const json_t *settings,
                                 enum foreign_file kind, struct span cluster);

#endif
