/* Every exception that catch-ups make to the rules of a rollout (rollout.h).
 *
 * An operator starts a deploy and watches it. A catch-up starts by itself whenever a machine boots,
 * so it meets deploys and other catch-ups at any moment. Two principles follow: a catch-up never
 * disturbs another rollout, and no rollout fails because it had to wait for a catch-up.
 *
 * All functions accept any rollout, and have no effect unless a catch-up is involved.
 *
 * Two catch-ups never drain serving instances at the same time, unless an agent is restarting, an
 * instance recovers, or a command is suspended just as a turn begins. A script that has outlived a
 * crash of its agent also goes unnoticed once its instance is put into maintenance.
 *
 * On a machine with several services, a deploy's turn goes ahead of the queued catch-ups. If one of
 * them is already running its script, up to ROLLOUT_CATCH_UP_TURN_NS of that wait do not count
 * toward the timeout. The wait and the deploy's own script together are limited to one hour. */
#ifndef CLI_ROLLOUT_CATCH_UP_H
#define CLI_ROLLOUT_CATCH_UP_H

#include "rollout_instance.h"

/* --- when this rollout is a catch-up --- */

/* Returns false for a catch-up. A poll with a higher rank stops the rollout that is at work on an
 * instance, and restarts the trial of its checks. A catch-up therefore begins with a rank below all
 * others, and tells the agents to ignore its rank while they are busy. */
bool rollout_may_take_over(const struct rollout *rollout);

/* Returns whether a catch-up must end, because of this report from an instance that has not had its
 * turn. If another rollout is polling the instance, that one goes first. If another has updated it
 * since the plan was made, a turn would repeat the script, or replace a later release. Call
 * it when `earlier` has the release of that report. */
bool catch_up_must_yield(const struct rollout *rollout, const struct rollout_instance *instance,
                         const struct turn_report *report);

/* A catch-up repeats a complete deploy, so its turns give that deploy's stamp and mark. With a new
 * stamp, the instance would pass for a canary. Returns false for any other rollout. */
bool catch_up_stamp_turn(struct rollout *rollout, struct turn_request *start);

/* Returns whether `next` gets its turn however few others are healthy. That applies to a new
 * instance, unless the user has given -min-healthy. It serves only what its image has, and would
 * otherwise keep doing so for as long as its peers are overloaded. */
bool catch_up_waives_min_healthy(const struct rollout *rollout,
                                 const struct rollout_instance *next);

/* --- mutual exclusion ---
 *
 * Catch-ups on different machines select different instances, so ranks do not keep them apart. If
 * each counted the other's instance toward -min-healthy, they could drain a whole service. Before a
 * catch-up drains an instance that is serving, it therefore *claims* that instance, and makes sure
 * that no other rollout is at work anywhere. A failing instance needs no claim, so that many new
 * instances can catch up at once, unless it may be a voter of a quorum. */

/* Drops the claim if `next`, which may be NULL, needs none. It also does so if that agent has not
 * been polled for so long that it no longer reports the claim to others. */
void catch_up_review_claim(struct rollout *rollout, const struct rollout_instance *next,
                           uint64_t now);

/* Claims `next` if that is necessary, and returns NULL once its turn may begin. Otherwise returns the
 * instance that is in the way, and sets `*status` to ROLLOUT_AWAITS_REPORT,
 * ROLLOUT_AWAITS_OTHER_TURN or ROLLOUT_SUPERSEDED. */
struct rollout_instance *catch_up_claim(struct rollout *rollout, struct rollout_instance *next,
                                        uint64_t now, enum rollout_status *status);

/* Returns whether `next` needs a claim, but its batch has begun without one, or has lost it because
 * the polls have paused. */
bool catch_up_lacks_claim(const struct rollout *rollout, const struct rollout_instance *next);

/* Returns whether an instance was failing when its turn began, and has since returned to discovery.
 * If that turn is still queued, the catch-up must start over, or it would drain a serving instance
 * without a claim. */
bool catch_up_lacks_exclusion(const struct rollout *rollout,
                              const struct rollout_instance *instance);

/* --- when this rollout meets a catch-up --- */

/* Returns whether this rollout raises its rank above `rank`, instead of ending as superseded. A
 * catch-up may begin while a deploy is stalled, and must not be the end of that deploy. */
bool catch_up_is_displaced(const struct rollout *rollout, uint64_t rank);

/* Adjusts the time limits and the pending start for a catch-up that the instance's new report shows,
 * and drops a claim that has lapsed. Call it while `heard_at` is still the time of the report `before`. */
void catch_up_note_report(struct rollout *rollout, struct rollout_instance *instance,
                          const struct turn_report *before, uint64_t polled_at);

/* Returns how many nanoseconds to add to the limit of a wait. The user has chosen -timeout for this
 * rollout's own handlers, and could not know that a catch-up's script would run first. */
uint64_t catch_up_allowance(enum rollout_status status, const struct rollout_instance *subject);

/* Returns whether the turn of a catch-up has begun while this rollout's start was lost. The agent
 * refuses every start until that turn has ended, so there is no point in sending one. */
bool catch_up_has_overtaken(const struct rollout *rollout, const struct rollout_instance *instance);

/* Returns whether the turn is queued behind the catch-up of another service, with a query whose
 * timeout does not allow for that. The query would expire in the queue, so the start has to be sent
 * again with a longer one. */
bool catch_up_may_outlast_start(const struct rollout_instance *instance);

/* Marks the start as extended if its turn has waited for a catch-up, and returns how many
 * nanoseconds to add to the timeout of its query. */
uint64_t catch_up_extend_start(struct rollout_instance *instance);

/* Returns whether an instance may be failing only because it was outdated a moment ago. Its agent
 * stops reporting it as outdated during a catch-up, but its checks need longer to pass, and until
 * then its state does not show whether it is on standby. */
bool catch_up_hides_role(const struct rollout *rollout, const struct turn_report *report);

#endif
