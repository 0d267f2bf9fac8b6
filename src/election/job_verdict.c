/* Why a member does not run a job, and how long it may take to stop (see job_verdict.h). */
#include "job_verdict.h"

static const struct {
    const char *code, *message;
} reasons[] = {
    [JOB_REASON_OTHER_MEMBER] = {"other-member", "another member is the preferred candidate"},
    [JOB_REASON_OTHER_CLIENT] = {"other-client", "another client of this agent has the job"},
    [JOB_REASON_HANDOVER] = {"handover", "waiting until any previous runner has stopped"},
    [JOB_REASON_NOT_JOINED] = {"not-joined", "the agent has not joined its cluster yet"},
    [JOB_REASON_WRONG_KEY] = {"not-joined", OTHER_KEY_TEXT},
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

/* --- the verdict --- */

static bool lacks_quorum(const struct job_facts *facts, uint64_t now)
{
    size_t alive = member_list_reachable(standing_list_state(facts->standing), facts->alive);
    return job_lease_has_no_quorum(facts->lease, now) ||
           (alive < facts->election->quorum && !job_lease_is_valid(facts->lease, now));
}

/* Clients see this order. */
static enum job_reason find_reason(const struct job_facts *facts, uint64_t now)
{
    const struct election *election = facts->election;
    if (facts->is_shutting_down)
        return JOB_REASON_SHUTDOWN;
    if (standing_trouble(facts->standing))
        return standing_has_other_key(facts->standing) ? JOB_REASON_WRONG_KEY : JOB_REASON_CUT_OFF;
    if (facts->standing.kind == STANDING_JOINING)
        return JOB_REASON_NOT_JOINED;
    if (facts->tag != JOB_TAG_SET)
        return facts->tag == JOB_TAG_TAKEN ? JOB_REASON_OTHER_CLIENT : JOB_REASON_TAGS_REFUSED;
    if (!facts->is_selected)
        return facts->is_drained ? JOB_REASON_MAINTENANCE : JOB_REASON_UNSELECTED;
    if (lacks_quorum(facts, now))
        return JOB_REASON_NO_QUORUM;
    if (facts->is_starting)
        return JOB_REASON_AGENT_STARTING;
    if (election->quarantine_until != 0)
        return election->has_stalled ? JOB_REASON_AGENT_STALLED : JOB_REASON_HANDOVER;
    if (facts->is_failing)
        return JOB_REASON_FAILED;
    if (election->chosen || election->rivals == 0)
        return JOB_REASON_HANDOVER;
    return facts->is_drained ? JOB_REASON_MAINTENANCE : JOB_REASON_OTHER_MEMBER;
}

static enum job_stop_cause find_cause(const struct job_facts *facts, uint64_t now)
{
    bool is_claim_in_view = facts->standing.kind != STANDING_JOINING &&
                            facts->standing.kind != STANDING_APART && facts->tag == JOB_TAG_SET;
    if (!is_claim_in_view || !job_lease_permits(facts->lease, now) || facts->has_lost_runner ||
        election_is_superseded(facts->election))
        return JOB_STOP_FAILURE;
    if (facts->is_service_down)
        return JOB_STOP_SERVICE_DOWN;
    return facts->is_shutting_down ? JOB_STOP_SHUTDOWN : JOB_STOP_PLANNED;
}

struct job_verdict job_verdict_of(const struct job_facts *facts, uint64_t now)
{
    return (struct job_verdict){
        .reason = find_reason(facts, now),
        .abstains = facts->is_shutting_down || standing_trouble(facts->standing) ||
                    job_lease_has_no_quorum(facts->lease, now),
        .cause = find_cause(facts, now),
    };
}

/* --- the time to stop --- */

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void job_stop_update(struct job_stop *stop, enum job_stop_cause cause, uint64_t stop_timeout,
                     bool is_fixed, uint64_t now)
{
    if (stop->told_at == 0)
        *stop = (struct job_stop){now, now + PLANNED_STOP_MAX_NS, now + PLANNED_STOP_MAX_NS};
    if (is_fixed || cause == JOB_STOP_FAILURE)
        stop->limit = earlier(is_fixed ? stop->limit : stop->deadline, now + stop_timeout);
    else if (cause == JOB_STOP_SHUTDOWN)
        stop->limit = earlier(stop->limit, now + SHUTDOWN_STOP_MAX_NS);
    bool is_down = cause == JOB_STOP_SERVICE_DOWN;
    stop->deadline =
        is_down ? earlier(earlier(stop->deadline, stop->limit), now + stop_timeout) : stop->limit;
}
