/* Why a client does not run a job, or has to stop it. The codes are published in docs/openapi.json,
 * and must not change. */
#ifndef JOBS_JOB_REASONS_H
#define JOBS_JOB_REASONS_H

enum job_reason {
    JOB_REASON_NONE,
    JOB_REASON_OTHER_MEMBER,
    JOB_REASON_OTHER_CLIENT,
    JOB_REASON_HANDOVER,
    JOB_REASON_NOT_JOINED,
    JOB_REASON_WRONG_KEY,
    JOB_REASON_AGENT_STARTING,
    JOB_REASON_AGENT_STALLED,
    JOB_REASON_SHUTDOWN,
    JOB_REASON_UNSELECTED,
    JOB_REASON_MAINTENANCE,
    JOB_REASON_NO_QUORUM,
    JOB_REASON_CUT_OFF,
    JOB_REASON_FAILED,
    JOB_REASON_TAGS_REFUSED,
};

/* Both return a static string. The reason must not be JOB_REASON_NONE. */
const char *job_reason_code(enum job_reason reason);
const char *job_reason_message(enum job_reason reason);

#endif
