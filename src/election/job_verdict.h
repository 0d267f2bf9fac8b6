/* Decides why a member does not run a job, or has to stop it. `serf run` and the agent both ask here,
 * and the member's tag, its time to stop and its messages all follow from the answer.
 *
 * In a *planned* move, such as a drain, nothing is wrong with the runner's member. Its claim stays in
 * view, so the successor can wait until the work has really ended. In a *failure*, the runner may be
 * hung, or the others may take over without its consent, or have done so. It then gets the stop timeout,
 * which is what its tag promises them, even if it was already in a planned move. A service that is down
 * may only be restarting, and the claim stays in view, so that failure ends if the service returns.
 *
 * This module does no I/O. Times are nanoseconds on the caller's clock. */
#ifndef ELECTION_JOB_VERDICT_H
#define ELECTION_JOB_VERDICT_H

#include "election.h"
#include "job_lease.h"
#include "service_tags.h"

#define STOP_TIMEOUT_DEFAULT_NS (5 * NANOSECONDS_PER_S)
#define PLANNED_STOP_MAX_NS     (STOP_TIMEOUT_MAX_S * NANOSECONDS_PER_S)
/* The agent's own shutdown has to end before systemd kills it, which is after 90 seconds. */
#define SHUTDOWN_STOP_MAX_NS NANOSECONDS_PER_MINUTE
/* A planned stop that takes longer than this is reported. */
#define SLOW_STOP_NS NANOSECONDS_PER_S

/* The codes are published in docs/openapi.json, and must not change. */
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

enum job_tag_result { JOB_TAG_SET, JOB_TAG_NO_SPACE, JOB_TAG_TAKEN };

/* What a driver knows about its member as a candidate. */
struct job_facts {
    const struct election *election;
    const struct job_lease *lease;
    struct standing standing;
    size_t alive; /* members, including this one */
    enum job_tag_result tag;
    bool is_shutting_down; /* the agent is, and waits for this job */
    bool is_selected;      /* by the job's service and tag filters */
    bool is_drained;       /* its machine is in maintenance */
    bool is_service_down;  /* see job_service_is_down */
    bool is_starting;      /* a runner from before a restart of the agent may still be stopping */
    bool is_failing;       /* the job has failed here, and must wait for that reason */
    bool has_lost_runner;  /* the run has failed, or the driver cannot supervise it any longer */
};

enum job_stop_cause {
    JOB_STOP_PLANNED,
    JOB_STOP_SHUTDOWN,
    JOB_STOP_SERVICE_DOWN,
    JOB_STOP_FAILURE
};

struct job_verdict {
    enum job_reason reason;    /* the first that applies; never JOB_REASON_NONE */
    bool abstains;             /* it cannot run the job, so the others must not wait for it */
    enum job_stop_cause cause; /* if it has a runner that must stop */
};

/* The reason holds whenever the member has no runner. `abstains` and `cause` do not depend on the last
 * result of the election, so they can be used before the next. */
struct job_verdict job_verdict_of(const struct job_facts *facts, uint64_t now);

/* Returns whether a job's service, which may be empty, is unfit for another reason than a drain. */
static inline bool job_service_is_down(const struct member_health *member, struct span service)
{
    return service.size > 0 && !eligible_for_work(member_service_fitness(member, service)) &&
           !member_is_only_drained(member, service);
}

/* The time that a runner has to stop. A zeroed struct is a runner that has not been told to. */
struct job_stop {
    uint64_t told_at;
    uint64_t deadline;
    uint64_t limit; /* the deadline unless the service is down; it can only come closer */
};

/* Begins the stop, or follows its cause. With `is_fixed`, the job has a stop timeout of its own, which
 * applies to every cause. */
void job_stop_update(struct job_stop *stop, enum job_stop_cause cause, uint64_t stop_timeout,
                     bool is_fixed, uint64_t now);

#endif
