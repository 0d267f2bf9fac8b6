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
#include "background.h"

struct restart_trial;

/* Set the first four fields, which are borrowed, and zero the rest. */
struct restart_check {
    struct loop *loop;
    struct agent_log *log;
    const struct agent_keyring *keyring;
    const struct agent_tags *tags;

    struct background *reader; /* NULL unless a check is in progress */
    struct restart_trial *trial;
};

/* Reads the files that `settings` names, as a start would, and logs a warning for each one that is
 * unusable or differs from the keyring or tags in use. It changes nothing. If the disk is slow, it
 * returns first, and the warnings follow from the loop. */
void restart_check_run(struct restart_check *check, const struct agent_config *settings);

/* Abandons a check that is in progress. Accepts a zeroed struct. */
void restart_check_stop(struct restart_check *check);

#endif
