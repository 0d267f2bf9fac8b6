/* The decisions of `serf deploy` and `serf query -rolling`, as a pure state machine.
 *
 * A rollout gives each instance of a service a *turn*: its handlers run, and it is then healthy for
 * two seconds. The instance is *verified* once its checks have passed a trial (check_trial.h).
 * Nothing is concluded from silence. The rollout polls the agent of every selected instance, and
 * takes a step only when all of them have just answered.
 *
 * Turns are given in *batches*, of one instance by default. A batch begins when all turns of the
 * previous one have finished. With any batch size and any -min-healthy, a rollout promises the
 * following, which test_rollout_promises.c checks under random faults:
 *
 * 1. A turn succeeds only when the query's handlers have finished and succeeded. If a handler names
 *    the query, one for all events can neither pass nor fail the turn (turn_starts.c).
 * 2. The second turn begins only after the first instance has passed as many further runs of its
 *    checks as would reveal a failure. The last one begins after 2 to 28 seconds, and after 20 with
 *    default checks. Later turns do not wait for this, but success needs the same evidence from
 *    every instance.
 * 3. Once an instance has finished its turn, any failure of it or of its machine stops the rollout.
 *    Within its turn, it may restart or reboot. One finished instance may leave, as in a scale-in. A
 *    second cannot be told from a bad release, and stops the rollout. But once a deploy has verified
 *    an instance, any number may drain and then leave, even within their turns.
 * 4. No turn starts while one of an earlier rollout is running on a selected instance. Of two
 *    overlapping rollouts, the later one takes over, and neither succeeds once the other has
 *    overwritten its work. Rollouts over disjoint selections run side by side, unless
 *    promise 8 makes them depend on each other's instances (rollout_rivals.h).
 * 5. Lost packets cost seconds, no handler runs twice, and an agent that restarts while its
 *    handlers run is reported as soon as it answers again.
 * 6. The first instance goes alone and is verified, so a release that is broken everywhere reaches
 *    one.
 * 7. No more than a batch is in its turn at once. A percentage is of the selected instances on live
 *    members, rounded down, and at least one.
 * 8. A healthy instance gets its turn only if -min-healthy others are healthy. One whose turn has
 *    begun does not count, because its tags lag, and nor does one that has just failed a run of a
 *    check. A batch shrinks where that is enough. With -min-healthy above 1, that also applies among
 *    instances that are only outdated: they are out of discovery, but may be the voters of a quorum.
 * 9. After a failure, no further turn begins. The rollout ends at once, and a turn that was still
 *    running is unverified, unless it is known to have failed too.
 *
 * Two more rules limit the damage of a batch. Broken instances share none with healthy ones, and
 * none begins while an instance that has had its turn has just failed a run of a check.
 *
 * There is one exception to the rule about silence. An instance that gets no turn, because it is in
 * maintenance or not selected, is judged by its tags once it has not answered for 15 seconds.
 *
 * A *catch-up* (catch_up.h) is the exception to promise 4: it never takes over. It ends as superseded
 * if another rollout is at work on an instance that it has selected, or has already updated one.
 * Any other rollout outranks it again, even one that had stalled. It drains a serving instance only
 * while no other rollout is at work on any instance. rollout_catch_up.h has the details.
 *
 * A HashiCorp Serf agent answers a poll with a mere ack. Its instance is judged by its tags and the
 * clock, and is queried only once.
 *
 * All of this is learned by polling, which has these limits:
 *
 * - What happens to an instance that leaves the cluster before the next poll stays unknown. That
 *   matters most if the command was suspended.
 * - A verified instance may be put into maintenance. Its failures are then ignored, and so is one
 *   just before that, which no poll has seen yet.
 * - An agent may restart with a graceful leave, and its instance is then verified again. Its
 *   failures go unnoticed until it has rejoined, and the restart erases one that no poll has seen
 *   yet. If it interrupts another deploy's turn, this one cannot see that rival, and only warns
 *   that the version is unconfirmed.
 * - A machine that drains and leaves during its turn is skipped, unless earlier turns have rebooted
 *   their machines. If it returns during the deploy, its handlers run a second time. Only the drain
 *   that `serf setup` installs tells a reboot from a scale-in.
 * - An application that handles turns itself and never responds holds its turn until the query
 *   expires: after the timeout, or ROLLOUT_CATCH_UP_TURN_NS later if it has waited for a catch-up. */
#ifndef CLI_ROLLOUT_H
#define CLI_ROLLOUT_H

#include "installed_release.h"
#include "time_units.h"
#include "turn_message.h"

/* How long an instance must be healthy to finish its turn. */
#define ROLLOUT_STEADY_NS (2 * NANOSECONDS_PER_S)
/* How long a Serf agent's instance must be healthy to be verified: two default check intervals, and a
 * second for gossip. */
#define ROLLOUT_SERF_AGENT_TRIAL_NS (21 * NANOSECONDS_PER_S)
/* How much longer than the timeout a rollout waits for evidence. A short timeout is meant for the
 * handlers, and does not cover a trial or the detection of a failed machine. */
#define ROLLOUT_EVIDENCE_NS NANOSECONDS_PER_MINUTE
/* How long a rollout waits for an answer from an instance that gets no turn. */
#define ROLLOUT_SILENCE_NS (15 * NANOSECONDS_PER_S)
/* How much longer than the timeout a rollout waits for the turn of a catch-up, which nobody has
 * started with that timeout in mind. */
#define ROLLOUT_CATCH_UP_TURN_NS (5 * NANOSECONDS_PER_MINUTE)

enum { ROLLOUT_POLL_TARGETS_MAX = 16, ROLLOUT_POLL_NAMES_SIZE = 400 }; /* for one query */

/* Each turn has a query that stays open, and another for each lost copy. An agent allows a client
 * 256 of them, so a larger batch is reduced to this size. */
enum { ROLLOUT_BATCH_MAX = 100 };

/* Times are in nanoseconds, on a monotonic clock that is past 0. */
struct rollout_options {
    uint64_t id;      /* from rollout_make_id */
    uint64_t timeout; /* for the handlers and the recovery of one instance together */
    uint64_t settle;  /* with `has_settle`, replaces the trial, and applies to every turn */
    uint64_t min_healthy;
    uint64_t batch; /* a number of instances, or with `batch_is_percent` up to 100; 0 means 1 */
    bool batch_is_percent, has_settle, has_min_healthy, no_skip;
    bool is_deploy;           /* its turns carry a stamp */
    bool has_filters;         /* -node or -tag; see rollout_is_restricted */
    uint64_t unix_ms;         /* for a deploy: the time of its start */
    uint64_t inherited_stamp; /* for a catch-up: that of the complete deploy; otherwise 0 */
};

/* An instance is gone if its member is not listed, or no longer has the service. */
enum presence { PRESENCE_GONE, PRESENCE_LEFT, PRESENCE_DOWN, PRESENCE_ALIVE };

/* An instance as the local member list shows it. */
struct instance_view {
    enum presence presence;
    enum health_state state;
    bool selected, unreachable, outdated;
    bool machine_is_failing; /* by its `health` tag, whatever the tag of the service says */
    uint64_t stamp, mark;
    char version[RELEASE_VERSION_SIZE_MAX + 1];      /* empty if it is unknown */
    char mark_version[RELEASE_VERSION_SIZE_MAX + 1]; /* see struct stamp_tag */
};

enum turn_phase {
    TURN_PENDING,
    TURN_RUNNING,    /* the query has been sent */
    TURN_RECOVERING, /* the handlers have succeeded */
    TURN_VERIFYING,  /* the turn has finished */
    TURN_VERIFIED,
};

/* What the rollout is waiting for, or from ROLLOUT_SUCCEEDED on, how it has ended. */
enum rollout_status {
    ROLLOUT_AWAITS_REPORT,
    ROLLOUT_AWAITS_OTHER_TURN,
    ROLLOUT_AWAITS_QUEUE, /* other handlers run before those of the turn */
    ROLLOUT_AWAITS_HANDLERS,
    ROLLOUT_AWAITS_HEALTH,
    ROLLOUT_AWAITS_STEADINESS,
    ROLLOUT_AWAITS_CHECKS,
    ROLLOUT_AWAITS_DOUBTED, /* on which -min-healthy depends */
    ROLLOUT_AWAITS_RIVAL,   /* which holds such an instance */
    ROLLOUT_SUCCEEDED,
    ROLLOUT_NO_INSTANCE,
    ROLLOUT_WOULD_SKIP,
    ROLLOUT_TOO_FEW_HEALTHY,
    ROLLOUT_SUPERSEDED,
    ROLLOUT_SERVES_AGAIN, /* the subject has returned to discovery while its catch-up was queued */
    ROLLOUT_OTHER_TURN_HANGS,
    ROLLOUT_STILL_QUEUED,
    ROLLOUT_SILENT,
    ROLLOUT_STILL_DOUBTED,
    ROLLOUT_STILL_HELD,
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

struct rollout_instance {
    struct span name; /* owned */
    struct instance_view view;
    struct instance_view before; /* when its turn began */
    struct turn_report report;   /* the latest, without its texts; zeroed for a Serf agent */
    char reason[TURN_REASON_SIZE_MAX + 1]; /* why a check has failed, or empty; untrusted text */
    struct installed_release earlier;      /* what it had before its turn */
    bool was_outdated;                     /* likewise */
    enum turn_phase phase;
    enum rollout_status failure;  /* how it has failed, or 0 */
    struct turn_request request;  /* that starts its turn */
    struct deploy_mark kept_mark; /* which that points into */
    uint64_t began_at, sent_at;   /* the first and the last time that this was sent */
    uint64_t excused;             /* the time that this turn has waited for catch-ups */
    uint64_t polled_at;
    uint64_t unanswered_since; /* the first poll after its last answer, or 0 */
    uint64_t answered_at;      /* when the last poll that it has answered was sent, or 0 */
    uint64_t heard_at;         /* likewise, for `report`, which only a selected instance has */
    uint64_t cleared_at;       /* likewise, for the last report without a failed run of a check */
    uint64_t healthy_since;    /* after the handlers, or 0; also numbers the trial */
    uint64_t left_at;          /* after its turn, or 0 */
    uint64_t claimed_at;       /* since when other rollouts can see this one on it, or 0 */
    uint64_t rival_rank;       /* of another rollout that is polling it, or 0 */
    bool runs_a_turn;          /* by its last answer, even if it is not selected */
    bool awaits_rival;         /* likewise: that rollout has yet to give it a turn */
    bool is_held;              /* likewise; see rollout_rivals.h */
    bool says_passing;         /* likewise */
    uint8_t exit_status;       /* of its handlers */
    bool holds_next_turn;      /* until it is verified */
    bool is_doubted;           /* its last answer was not one of a perfectly healthy instance */
    bool is_only_outdated;     /* that answer would have been, but for a missed deploy */
    bool is_newcomer;          /* it has not been available all along, and may still be booting */
    bool may_stand_by;         /* after its turn, because it is a replica */
    bool is_retiring;          /* it is drained after its turn, so that it may leave */
    bool has_lost_turn;        /* a turn was canceled after the handlers may have started */
    bool has_acked;            /* the query of its turn; set by the driver */
};

/* Only instances of one group share a batch. */
enum batch_group { BATCH_REGULAR, BATCH_BROKEN, BATCH_NEWCOMERS };

/* Set `options`, and zero the rest. A driver may read the fields down to `rank`. */
struct rollout {
    struct rollout_options options;
    struct rollout_instance **instances; /* owned; selected or not, sorted by name */
    size_t count;
    enum rollout_status status;
    const struct rollout_instance *subject; /* of `status`, or NULL */
    size_t turns;                           /* that have begun */
    size_t running;                         /* turns that have not finished */
    uint64_t stamp;                         /* of a deploy, from its first turn on */
    uint64_t rank;

    struct rollout_batch {
        size_t vacancies; /* turns that may still join it */
        enum batch_group group;
    } batch;
    bool polls_unselected;     /* because -min-healthy depends on them */
    bool polls_unhealthy;      /* those too, because too few are healthy */
    bool gives_way;            /* see rollout_rivals.h */
    bool turns_restart_agents; /* as when the release reboots its machine */
    uint64_t
        claimed_at; /* since when other catch-ups can see this one on its next instance, or 0 */
    uint64_t step_began;  /* the wait between two batches */
    uint64_t fresh_from;  /* the next step needs reports from this time on */
    uint64_t verified_at; /* the last time that an instance was verified, or 0 */
    uint64_t polled_at;
    struct rollout_instance *departed; /* the last one that has left after its turn */
};

/* Returns the ID for a rollout whose other options are set. */
uint64_t rollout_make_id(const struct rollout *rollout, uint64_t random);

void rollout_fini(struct rollout *rollout);

/* --- inputs --- */

/* To update the member list, clear it, and then add every instance of the service. The second
 * function returns false if memory runs out. */
void rollout_clear_list(struct rollout *rollout);
bool rollout_list(struct rollout *rollout, struct span name, struct instance_view view);

/* Takes the answer to a poll that was sent at `polled_at`. For an ack, `report` is zeroed. */
void rollout_reported(struct rollout *rollout, struct span name, uint64_t polled_at,
                      const struct turn_report *report);

/* Returns the instance of that name if its handlers have yet to answer, and otherwise NULL. */
struct rollout_instance *rollout_awaited(const struct rollout *rollout, struct span name);

/* Takes the exit status of the handlers of such an instance. A response counts as 0. */
void rollout_answered(struct rollout *rollout, struct rollout_instance *instance, uint8_t status);

/* --- decisions --- */

struct rollout_query {
    bool starts_turn;            /* send the user's query; otherwise a SERF_PING_QUERY */
    uint64_t timeout;            /* of the user's query */
    struct turn_request request; /* lacks the service; zeroed for the turn of a Serf agent */
    const struct rollout_instance *targets[ROLLOUT_POLL_TARGETS_MAX];
    size_t target_count;
};

/* Updates `status`, and returns true if there is a query to send. Call it many times a second. */
bool rollout_advance(struct rollout *rollout, uint64_t now, struct rollout_query *query);

/* After the last rollout_advance, makes the instances untouched whose turns are still queued, since
 * their agents will drop those. Returns false while one of them has yet to answer its last poll,
 * or if its start was sent again after that poll. */
bool rollout_abandon_queued(struct rollout *rollout);

/* After that, makes the instances unverified whose turns were canceled, as by a shutdown, and that
 * are available but have had no second turn. They may no longer have their old release. */
void rollout_recall_lost_turns(struct rollout *rollout);

/* Returns whether -node or -tag leaves out an instance, even one that is down. The turns of such a
 * deploy erase the mark, and it is not complete. */
bool rollout_is_restricted(const struct rollout *rollout);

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

/* Adds the turns of `earlier` to a rollout that will not advance again. An instance that was done
 * there stays done, unless it has had another turn since. Returns false if memory runs out. */
bool rollout_add_results(struct rollout *rollout, const struct rollout *earlier);

#endif
