/* The decisions of `serf query -rolling`, as a pure state machine.
 *
 * A rollout gives each instance of a service a *turn*: its handlers run, and it is then healthy for
 * two seconds. The instance is *verified* once its checks have passed a trial (check_trial.h).
 * Nothing is concluded from silence. The rollout polls the agent of every selected instance, and
 * takes a step only when all of them have just answered.
 *
 * With the default options, it promises the following, which test_rollout_promises.c checks under
 * random faults:
 *
 * 1. A turn succeeds only when the query's handlers have finished and succeeded. If a handler names
 *    the query, one for all events can neither pass nor fail the turn (agent_turns.c).
 * 2. The second turn begins only after the first instance has passed as many further runs of its
 *    checks as would reveal a failure. The last one begins after 2 to 28 seconds, and after 20 with
 *    default checks. Later turns do not wait for this, but success needs the same evidence from
 *    every instance.
 * 3. Once an instance has finished its turn, any failure of it or of its machine stops the rollout.
 *    Within its turn, it may restart or reboot. One finished instance may leave, as in a scale-in. A
 *    second cannot be told from a bad release, and stops the rollout.
 * 4. No turn starts while one of an earlier rollout is running on a selected instance. Of two
 *    overlapping rollouts, the later one takes over, and neither succeeds once the other has
 *    overwritten its work. Rollouts over disjoint selections run side by side.
 * 5. Lost packets cost seconds, no handler runs twice, and an agent that restarts while its
 *    handlers run is reported as soon as it answers again.
 *
 * A *legacy* agent (HashiCorp Serf, or cserf before 0.7.0) answers a poll with a mere ack. Its
 * instance is judged by its tags and the clock, and is queried only once. */
#ifndef CLI_ROLLOUT_H
#define CLI_ROLLOUT_H

#include "service_tags.h"
#include "time_units.h"
#include "turn_message.h"

/* How long an instance must be healthy to finish its turn. */
#define ROLLOUT_STEADY_NS (2 * NANOSECONDS_PER_S)
/* How long a legacy instance must be healthy to be verified: two default check intervals, and a
 * second for gossip. */
#define ROLLOUT_LEGACY_TRIAL_NS (21 * NANOSECONDS_PER_S)
/* How much longer than the timeout a rollout waits for evidence. A short timeout is meant for the
 * handlers, and does not cover a trial or the detection of a failed machine. */
#define ROLLOUT_EVIDENCE_NS NANOSECONDS_PER_MINUTE

enum { ROLLOUT_POLL_TARGETS_MAX = 16, ROLLOUT_POLL_NAMES_SIZE = 400 }; /* for one query */

/* Times are in nanoseconds, on a monotonic clock that is past 0. */
struct rollout_options {
    uint64_t id;      /* random, and not 0 */
    uint64_t timeout; /* for the handlers and the recovery of one instance together */
    uint64_t settle;  /* with `has_settle`, replaces the trial, and applies to every turn */
    uint64_t min_healthy;
    bool has_settle, no_skip;
};

/* An instance is gone if its member is not listed, or no longer has the service. */
enum presence { PRESENCE_GONE, PRESENCE_LEFT, PRESENCE_DOWN, PRESENCE_ALIVE };

/* An instance as the local member list shows it. */
struct instance_view {
    enum presence presence;
    enum health_state state;
    bool selected, unreachable;
};

enum turn_phase {
    TURN_PENDING,
    TURN_RUNNING,    /* the query has been sent */
    TURN_RECOVERING, /* the handlers have succeeded */
    TURN_VERIFYING,  /* the turn has finished */
    TURN_VERIFIED,
};

struct rollout_instance {
    struct span name; /* owned */
    struct instance_view view;
    struct turn_report report; /* the latest; zeroed for a legacy agent */
    enum turn_phase phase;
    uint64_t polled_at;
    uint64_t heard_at;      /* when the poll was sent that `report` answers, or 0 */
    uint64_t cleared_at;    /* likewise, for the last report without a failed run of a check */
    uint64_t healthy_since; /* after the handlers, or 0; also numbers the trial */
    uint64_t left_at;       /* after its turn, or 0 */
    bool holds_next_turn;   /* until it is verified */
    bool was_standby;       /* before its turn */
};

/* What the rollout is waiting for, or from ROLLOUT_SUCCEEDED on, how it has ended. */
enum rollout_status {
    ROLLOUT_AWAITS_REPORT,
    ROLLOUT_AWAITS_OTHER_TURN,
    ROLLOUT_AWAITS_HANDLERS,
    ROLLOUT_AWAITS_HEALTH,
    ROLLOUT_AWAITS_STEADINESS,
    ROLLOUT_AWAITS_CHECKS,
    ROLLOUT_SUCCEEDED,
    ROLLOUT_NO_INSTANCE,
    ROLLOUT_WOULD_SKIP,
    ROLLOUT_TOO_FEW_HEALTHY,
    ROLLOUT_SUPERSEDED,
    ROLLOUT_OTHER_TURN_HANGS,
    ROLLOUT_SILENT,
    /* The rest are failures of the subject. */
    ROLLOUT_NO_RESPONSE,
    ROLLOUT_NO_HANDLER,
    ROLLOUT_HANDLER_FAILED,
    ROLLOUT_LOST_IN_TURN,
    ROLLOUT_AGENT_RESTARTED,
    ROLLOUT_NOT_RECOVERED,
    ROLLOUT_NOT_VERIFIED,
    ROLLOUT_FAILED_LATER,
    ROLLOUT_DOWN_LATER,
    ROLLOUT_REBOOTED_LATER,
    ROLLOUT_RESTARTED_LATER,
    ROLLOUT_DEPARTED,
};

/* Set `options`, and zero the rest. A driver may read the fields down to `turns`. */
struct rollout {
    struct rollout_options options;
    struct rollout_instance **instances; /* owned; selected or not, sorted by name */
    size_t count;
    enum rollout_status status;
    const struct rollout_instance *subject; /* of `status`, or NULL */
    size_t turns;                           /* that have begun */

    struct {
        struct rollout_instance *instance; /* NULL between turns */
        struct turn_request request;
        uint64_t sent_at;
    } turn;
    uint64_t rank;
    uint64_t step_began;  /* the turn, or the wait between two turns */
    uint64_t fresh_from;  /* the next step needs reports from this time on */
    uint64_t verified_at; /* the last time that an instance was verified, or 0 */
    uint64_t polled_at;
    const struct rollout_instance *departed; /* the last one that has left after its turn */
};

void rollout_fini(struct rollout *rollout);

/* --- inputs --- */

/* To update the member list, clear it, and then add every instance of the service. The second
 * function returns false if memory runs out. */
void rollout_clear_list(struct rollout *rollout);
bool rollout_list(struct rollout *rollout, struct span name, struct instance_view view);

/* Takes the answer to a poll that was sent at `polled_at`. For an ack, `report` is zeroed. */
void rollout_reported(struct rollout *rollout, struct span name, uint64_t polled_at,
                      const struct turn_report *report);

/* Takes the response or the exit status of the current turn's query. */
void rollout_answered(struct rollout *rollout, bool succeeded);

/* --- decisions --- */

struct rollout_query {
    bool starts_turn;            /* send the user's query; otherwise a SERF_PING_QUERY */
    uint64_t timeout;            /* of the user's query */
    struct turn_request request; /* lacks the service; zeroed for the turn of a legacy agent */
    const struct rollout_instance *targets[ROLLOUT_POLL_TARGETS_MAX];
    size_t target_count;
};

/* Updates `status`, and returns true if there is a query to send. Call it many times a second. */
bool rollout_advance(struct rollout *rollout, uint64_t now, struct rollout_query *query);

static inline bool rollout_has_ended(const struct rollout *rollout)
{
    return rollout->status >= ROLLOUT_SUCCEEDED;
}

enum instance_outcome {
    OUTCOME_DONE,
    OUTCOME_FAILED,
    OUTCOME_UNVERIFIED, /* its turn has begun, but there is no evidence either way */
    OUTCOME_SKIPPED,
    OUTCOME_UNTOUCHED,
    OUTCOME_NONE, /* it is not selected */
};

/* Return what has become of an instance so far, and how many have had that outcome. */
enum instance_outcome rollout_outcome(const struct rollout *rollout,
                                      const struct rollout_instance *instance);
size_t rollout_count(const struct rollout *rollout, enum instance_outcome outcome);

/* Counts the healthy and reachable instances other than `instance`, selected or not. */
size_t rollout_count_healthy(const struct rollout *rollout,
                             const struct rollout_instance *instance);

#endif
