/* The table of reasons (see job_reasons.h). */
#include "job_reasons.h"

#include "job_tags.h"

static const struct {
    const char *code, *message;
} reasons[] = {
    [JOB_REASON_OTHER_MEMBER] = {"other-member", "another member is the preferred candidate"},
    [JOB_REASON_OTHER_CLIENT] = {"other-client", "another client of this agent has the job"},
    [JOB_REASON_HANDOVER] = {"handover", "waiting until any previous runner has stopped"},
    [JOB_REASON_NOT_JOINED] = {"not-joined", "the agent has not joined its cluster yet"},
    [JOB_REASON_WRONG_KEY] = {"not-joined", WRONG_KEY_TEXT},
    [JOB_REASON_AGENT_STARTING] = {"agent-starting",
                                   "the agent has just started, and waits for stop_timeout in case "
                                   "a runner from before a restart is still stopping"},
    [JOB_REASON_AGENT_STALLED] = {"agent-stalled",
                                  "the agent has stalled, and another member may have taken over"},
    [JOB_REASON_SHUTDOWN] = {"shutdown", "the agent is shutting down"},
    [JOB_REASON_UNSELECTED] = {"unselected", "this member does not match the tag filters, or its "
                                             "service is not declared or not healthy"},
    [JOB_REASON_MAINTENANCE] = {"maintenance", "this member is in maintenance"},
    [JOB_REASON_NO_QUORUM] = {"no-quorum", "the agent reaches fewer members than alive requires"},
    [JOB_REASON_CUT_OFF] = {"cut-off", CUT_OFF_TEXT},
    [JOB_REASON_FAILED] = {"failed", "the job has failed on this member"},
    [JOB_REASON_TAGS_REFUSED] = {"tags-refused", "this member's tags have no space for the job"},
};

const char *job_reason_code(enum job_reason reason)
{
    return reasons[reason].code;
}

const char *job_reason_message(enum job_reason reason)
{
    return reasons[reason].message;
}
