/* Decides whether `serf run -if-owner` runs its command on this member.
 *
 * The owner follows from the member list alone, so callers agree on it however far apart their calls
 * are. But the owner may not have the cron line. Each caller therefore records its call in a tag
 * (CRON_TAG_PREFIX), and the others fail if the owner's tag is missing or outdated. They never run the
 * command in its place, because they cannot tell an owner that will never call from one that is late.
 *
 * Maintenance counts only through -service. A caller of 0.15.0 ignores it otherwise, and the tag cannot
 * show that there is no such caller, because it survives a rollback in the tags file.
 *
 * A member adds such a tag only while that leaves half of the user's tags free. An owner that has no
 * space for it is trusted. */
#ifndef CLI_JOB_OWNER_H
#define CLI_JOB_OWNER_H

#include "watch_options.h"

/* Chooses as `serf members -first -key` does. `filters` is as for watch_leader. Returns false, with
 * the reason in `error`, if the job would otherwise be skipped everywhere without a word. */
bool job_owner_check(const struct watch_options *job, struct span filters,
                     struct rpc_client *client, bool *is_owner, struct buffer *error);

#endif
