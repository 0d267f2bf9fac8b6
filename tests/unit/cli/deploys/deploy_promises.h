/* Checks what the manual promises about deploys and catch-ups. rollout.h, rollout_catch_up.h and
 * deploy_stamp.h have the exact rules.
 *
 * It sees what a user could: the output and the status of each command, the scripts that have run,
 * and the version and the health that each agent publishes. It never reads a stamp, a mark or a rank.
 * Each deploy has a version of its own, so a version tells which deploy a release came from. Only
 * the parts of a joint deploy (joint_deploy.h) share one, and count as one deploy. */
#ifndef TESTS_DEPLOY_PROMISES_H
#define TESTS_DEPLOY_PROMISES_H

#include "world_command.h"

enum { FLEET_MAX = 8, RUNS_MAX = 256 };

/* The releases that exist when a scenario begins. The last two come from complete deploys. */
#define IMAGE_VERSION    "image"
#define OBSOLETE_VERSION "obsolete"
#define INITIAL_VERSION  "initial"

enum promise {
    PROMISE_RAN_ONCE,
    PROMISE_VERIFIED,
    PROMISE_SETTLED,
    PROMISE_NO_FAILURE_SINCE,
    PROMISE_NOT_OVERWRITTEN,
    PROMISE_SKIPS_ONLY_UNAVAILABLE,
    PROMISE_NO_SKIP,
    PROMISE_NEEDS_HANDLER,
    PROMISE_UNTOUCHED,
    PROMISE_QUEUED_TURN_IS_DROPPED,
    PROMISE_ONE_SCRIPT,
    PROMISE_DRAINED,
    PROMISE_TRUE_VERSION,
    PROMISE_ROUTINE_SUCCEEDS,
    PROMISE_SCALE_IN,
    PROMISE_AGENT_RESTART,
    PROMISE_WAITS_FOR_CATCH_UP,
    PROMISE_DEPLOY_GOES_FIRST,
    PROMISE_ONLY_COMPLETE,
    PROMISE_PARTS_ADD_UP,
    PROMISE_TOO_FEW_PARTS,
    PROMISE_NOT_OBSOLETE,
    PROMISE_NO_DOWNGRADE,
    PROMISE_ONE_DRAIN,
    PROMISE_CURRENT,
    PROMISE_OUTDATED,
    PROMISE_STRICT,
    PROMISE_NOT_OUTDATED,
    PROMISE_LAST_HEALTHY,
    PROMISE_RECOVERS,
    PROMISES
};

extern const char *const promise_texts[PROMISES];

/* One run of `serf deploy`. */
struct run {
    struct world_command command; /* first, so that a hook can get from its pipeline to the run */
    /* What the user has asked for. */
    enum world_service service;
    char version[VERSION_SIZE]; /* empty for a catch-up */
    const struct machine *node; /* or NULL */
    bool no_skip, has_settle;
    uint64_t settle, timeout;

    /* Set by the scenario. */
    bool is_routine;     /* nothing happens that may stop it */
    bool is_undisturbed; /* only routine changes happen, but its machine may be away */
    bool is_final;       /* it has begun after the last fault */
    bool has_met_scale_in, has_met_restart;
    uint64_t stalled_until;
    struct run *first_part; /* an earlier deploy of the same version, or NULL */

    /* These are private. */
    unsigned order; /* among the deploys, by their first script; 0 before that */
    uint64_t stalled_for, summary_at;
    bool has_covered;   /* for a first part: it and the later ones have reached the whole service */
    bool has_completed; /* a later part has said so */
    const struct machine *awaited; /* whose earlier turn it has last waited for, or NULL */
    bool was_alone, has_stopped, is_incomplete, has_warned, has_met_catch_up;
    bool is_done[FLEET_MAX], is_untouched[FLEET_MAX];
    bool
        has_stale_start[FLEET_MAX]; /* it has stalled between deciding on the turn and sending it */
    bool took_from_discovery[FLEET_MAX];
};

/* A time is 0 while its condition is false. */
struct instance_history {
    uint64_t listed_at, joined_since, available_since, behind_since;
    uint64_t serving_version_since; /* it is in discovery, and its version is known */
    uint64_t script_began_at;
    /* The order of the last complete deploy that it has had, unless a later one may have erased that. */
    unsigned witnessed;
    uint64_t witness_since;
    bool has_claimed; /* its agent has published the version that is installed */
};

/* The circumstances of a broken promise, for deploy_limits.h. Each is set only for the promises that
 * need it. */
struct violation {
    enum promise promise;      /* PROMISES for anything else */
    size_t machine;            /* that it is about */
    uint64_t since;            /* when that failed, was overwritten, or began its script */
    uint64_t stalled_for;      /* how long the command has been stalled in all */
    bool lacks_current;        /* no instance of the last complete deploy was serving */
    bool waits_without_script; /* the command has waited there for a turn that runs no script */
};

/* Zero it, and call audit_begin. */
struct audit {
    struct world_shell shell;
    struct run *runs[RUNS_MAX]; /* the caller adds and frees them */
    size_t run_count;
    FILE *trace; /* gets the output of the commands, unless it is NULL */

    struct run *speaker;      /* a command that has printed a line in the last step, or NULL */
    bool is_tested[PROMISES]; /* a situation has come up in which it could have been broken */
    const char *violation;    /* the first one */
    struct violation details; /* of that one */

    /* These are private. */
    struct instance_history histories[FLEET_MAX];
    unsigned last_order;
    uint64_t outage_since;
};

/* Sets the hooks of a world whose machines have their initial releases. */
void audit_begin(struct audit *audit, struct world *world);

/* Advances the world and the commands by one tick, and checks the promises. */
void audit_step(struct audit *audit);

/* Adds a line with the time to the trace. */
__attribute__((format(printf, 2, 3))) void audit_trace(const struct audit *audit,
                                                       const char *format, ...);

#endif
