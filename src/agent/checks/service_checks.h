/* Runs the health checks of this machine and its services (docs/services.md), and turns their
 * results into tags (service_tags.h), so that they reach the cluster by ordinary gossip. */
#ifndef CHECKS_SERVICE_CHECKS_H
#define CHECKS_SERVICE_CHECKS_H

#include "check_status.h"
#include "log.h"
#include "port_watch.h"
#include "reaper.h"
#include "service_catalog.h"
#include "service_tags.h"
#include "time_units.h"

/* The rate limit for `changed`, so that a flapping service cannot flood the cluster with tag
 * updates: a burst, and then one call per interval. The first result of a check, and its first
 * pass, are exempt. A result that changes no tag does not count. */
#define CHECK_CHANGE_INTERVAL_NS (5 * NANOSECONDS_PER_S)
enum { CHECK_CHANGE_BURST = 6 };

/* Whether an instance has missed a deploy. That is unknown while the agent looks for its cluster. */
enum release_state { RELEASE_CURRENT, RELEASE_OUTDATED, RELEASE_UNKNOWN };

struct checks_config {
    struct loop *loop;
    struct reaper *reaper;
    struct agent_log *log;
    void *context;
    /* Called from the loop after results have changed. Use checks_add_tags to read them. */
    void (*changed)(void *context);
    /* Returns whether maintenance excuses the checks of `service`, or for NULL those of the machine.
     * Optional. */
    bool (*is_excused)(void *context, const char *service);
    /* Returns whether a deploy is installing a release of `service` here. Optional. */
    bool (*is_installing)(void *context, const char *service);
    /* Runs a service's checks as soon as one of its listeners appears or disappears. */
    bool watch_ports;
    bool has_fast_failover; /* so noticing a crash sooner is worth more CPU */
    /* Required with watch_ports, or with a service that has a port. */
    struct member_addresses (*addresses)(void *context);
    /* Required with a service that has the check CURRENT_RELEASE_CHECK. */
    enum release_state (*release_state)(void *context, const char *service);
};

struct checks;

/* Schedules the first run of each check; until it passes, a check is failing. Takes the contents of
 * `catalog` and leaves it empty. Returns NULL if memory runs out. */
struct checks *checks_new(const struct checks_config *config, struct service_catalog *catalog);
/* Kills the commands that are still running. Accepts NULL. */
void checks_free(struct checks *checks);

/* Completes a reload: `fresh`, which must not have run yet, takes over the state of `old`, which is
 * freed. An unchanged check continues where it was. A changed or added check runs at once, and
 * until that result nothing that was in rotation is taken out. */
void checks_take_over(struct checks *fresh, struct checks *old);

/* Discards the results of a service's checks, or of all checks if `service` is empty, and runs them
 * now. As after a start, each is failing until it passes once, and meanwhile it is repeated with a
 * backoff. Does not call `changed` for that. */
void checks_restart(struct checks *checks, struct span service);

/* Tells the checks the current result of `release_state`, so that a change takes effect at once.
 * Does nothing unless the service has that check. */
void checks_notice_release(struct checks *checks, struct span service, enum release_state state);

/* Returns whether a check has found `release_state` unknown. It asks again from time to time. */
bool checks_await_release(const struct checks *checks);
/* Makes those checks ask now, and calls `changed` for their results before it returns. */
void checks_notice_join(struct checks *checks);

const struct service_catalog *checks_catalog(const struct checks *checks);

/* Returns the status of each check, in the order of the catalog. */
const struct check_status *checks_status(const struct checks *checks, size_t *count);

/* Returns the state that a service's checks give it, which is never HEALTH_MAINTENANCE. */
enum health_state checks_service_state(const struct checks *checks, const char *service);

/* What the checks of a service, and the machine's `health` check, tell a rollout. A check that is
 * only for discovery never counts as a failure, but must pass the trial unless the service was on
 * standby at its start. */
struct check_evidence {
    enum health_state state;
    uint64_t failed_at; /* loop_now time of the last run that left a check failing, or 0 */
    bool is_pending;    /* a check has no result yet, or one that the tags do not show yet */
    bool passed;        /* each has passed its trial */
    bool doubtful;      /* the last run of one has failed */
    bool redirected;    /* the last run of one of the service's own has passed on a redirect */
    /* Nothing but a missed deploy makes `state` failing. The fields above ignore that one check. */
    bool only_outdated;
    bool standby; /* a check that is only for discovery is failing */
    /* None could reveal a failure: the service's own checks are all only for discovery, or neither it
     * nor the machine has one. */
    bool unchecked;
};

/* Starts a trial (check_trial.h) of each of those checks. */
void checks_start_trial(struct checks *checks, const char *service);

/* Returns the evidence so far. While this keeps being called, a failing check that keeps the
 * service out of discovery is repeated every second, and with `in_trial` a check runs early for its
 * trial. A rollout that has ended therefore changes no schedule. */
struct check_evidence checks_watch(struct checks *checks, const char *service, bool in_trial);

/* Appends which of those checks has failed and why, without its output, or nothing if none has. It
 * prefers a check that is failing, then one that has been failing after the loop_now time `since`,
 * then one whose last run has failed, and last one that keeps the service on standby. */
void checks_explain(const struct checks *checks, const char *service, uint64_t since,
                    struct buffer *out);

/* Sets the tag of each service and of each check of the machine. With `all`, this includes checks
 * that a reload has added and that have no result yet, to reserve their space. Returns false if
 * memory runs out. */
bool checks_add_tags(const struct checks *checks, bool all, struct text_map *tags);

#endif
