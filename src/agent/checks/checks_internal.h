/* The state behind service_checks.h, shared by its source files. Calls go down this list:
 *
 * - service_checks.c creates, runs, reloads and restarts the checks, and writes their tags;
 * - check_evidence.c tells a rollout what the checks have found;
 * - added_checks.c has the checks that the agent adds to a service;
 * - check_thresholds.c turns each result into a state, and schedules the next run. */
#ifndef CHECKS_CHECKS_INTERNAL_H
#define CHECKS_CHECKS_INTERNAL_H

#include "address_proof.h"
#include "check_trial.h"
#include "command_check.h"
#include "network_check.h"
#include "proxy_report.h"
#include "service_checks.h"

constexpr size_t CHECK_TEXT_SIZE_MAX = 2048;

/* Allocated on its own, because timers and runs point to it and it can outlive a reload. */
struct check {
    struct checks *checks;
    const struct check_spec *spec; /* in the catalog */
    struct check_status *status;   /* in checks->statuses */
    struct loop_timer timer;       /* starts the next run */
    struct network_check *network_run;
    struct command_check *command_run;
    bool has_passed;           /* the success threshold applies only after the first pass */
    bool untagged;             /* a check of the machine that a reload added has no result yet */
    unsigned opposite_results; /* consecutive results that differ from the state */
    bool expects_failure;      /* a listener has disappeared; lasts for one result */
    bool expects_pass;         /* after a new listener, a restart or a stall, until it is passing */
    uint64_t backoff;          /* the next delay between runs while it expects a pass */
    uint64_t stalled_at;       /* the last silence, if a stall is why it expects a pass; or 0 */
    uint64_t run_due;          /* when the next run would begin without a rollout */
    uint64_t run_began;
    uint64_t failed_at; /* see struct check_evidence */
    struct check_trial trial;
    uint64_t watched_until; /* by a rollout */
    bool failed_early_run;  /* the last run failed, and did not count toward the threshold */
    bool owes_warning; /* it began to fail during a deploy's turn, and has not been warned about */
    struct buffer title, reason, output;
    struct proxy_report proxy;
    struct address_proof address_proof;
    struct endpoint last_address; /* see struct http_call_config */
};

struct checks {
    struct checks_config config;
    struct service_catalog catalog;
    struct check **items; /* these two arrays parallel catalog.checks */
    struct check_status *statuses;
    struct command_runner *commands;
    struct port_watch *ports; /* NULL without watch_ports */
    struct loop_timer change_timer;
    uint64_t change_due;    /* of that timer, or TIMER_NEVER */
    uint64_t limiter_clock; /* advances by one interval per change, and never lags behind now */
    bool awaits_release;    /* a release check has found the state unknown */
};

/* --- check_thresholds.c --- */

/* Returns whether the check is one of `service`, or for NULL one of the machine. */
bool check_belongs_to(const struct check_status *status, const char *service);

/* Returns whether the check is only for discovery, or maintenance excuses it. */
bool check_failure_is_normal(const struct check *check);

/* Starts the next run from the loop, without delay. */
void check_run_now(struct check *check);
/* Starts the next run at the loop_now time `usual`, or earlier for a rollout's trial. */
void check_schedule_run(struct check *check, uint64_t usual);

/* Repeats the check with a backoff until it passes, and takes a single pass for enough. */
void check_expect_pass(struct check *check);

/* Ends a run of the check in `context`: applies the thresholds, and schedules the next run. */
check_done check_take_result;

/* The callback of `change_timer`, whose context is the struct checks. */
void checks_report_change(void *context);

/* --- added_checks.c --- */

/* For CHECK_PUBLISHED_ADDRESS and CHECK_LISTENER_PLACE. They return whether the check passes
 * without a connection. */
bool check_address_is_proven(struct check *check);
bool check_listener_is_in_place(struct check *check);
/* Connects to the published address otherwise. Returns NULL with the reason in `error`. */
struct network_check *check_start_address_run(struct check *check, struct buffer *error);

/* Gives a CHECK_CURRENT_RELEASE its result, or has it run again soon while that is unknown. */
void check_run_release(struct check *check);

#endif
