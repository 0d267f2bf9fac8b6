/* Warns about files that would break the agent's next start.
 *
 * The keyring, the tags file, the maintenance file and the snapshot are read only at startup. If a
 * playbook or an editor replaces one, the agent keeps working, and the damage would show only at a
 * restart weeks later. Such tools end with a reload, so that is when the files are checked. They
 * are never repaired, because the operator may have replaced them on purpose. */
#ifndef AGENT_RESTART_CHECK_H
#define AGENT_RESTART_CHECK_H

#include "agent_keyring.h"
#include "agent_tags.h"

/* Reads the files that `settings` names, as a start would, and logs a warning for each one that is
 * unusable or differs from the `keyring` or `tags` in use. It blocks, and changes nothing. */
void restart_check(struct agent_log *log, const struct agent_config *settings,
                   const struct agent_keyring *keyring, const struct agent_tags *tags);

#endif
