/* Explains why a member has lost the election. Without that, a misspelled option would look just
 * like a healthy standby. */
#ifndef CLI_STANDBY_REASON_H
#define CLI_STANDBY_REASON_H

#include "agent_view.h"
#include "job_verdict.h"
#include "member_selection.h"

/* Fills the empty buffer `out` with the conditions that the agent's own member does not meet, or
 * else with the member that has the job. It stays empty if this member is chosen. `view` must be that
 * of the last election_observe. */
void standby_reason(struct buffer *out, struct job_verdict verdict, const struct election *election,
                    const struct member_selection *selection, const struct agent_view *view);

#endif
