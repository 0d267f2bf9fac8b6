/* The known limits of deploys and catch-ups (see deploy_limits.h). Each has scenarios in
 * known_limits_still_apply (test_deploy_promises.c). */
#include "deploy_limits.h"

/* The longest that a scenario keeps a machine drained, and an agent away. */
#define DRAIN_MAX_NS   SECONDS(30)
#define RESTART_MAX_NS SECONDS(8)

/* A rollout ignores the failures of an instance in maintenance, and cannot see those of one whose agent
 * is restarting. Either also hides a failure, or another deploy's turn, that no poll has seen yet
 * (rollout.h). */
static bool hides_a_change(const struct case_history *history,
                           const struct incident_record *incident)
{
    const struct violation *violation = &history->violation;
    if ((violation->promise != PROMISE_NO_FAILURE_SINCE &&
         violation->promise != PROMISE_NOT_OVERWRITTEN) ||
        (incident->effect != INCIDENT_DRAIN && incident->effect != INCIDENT_AGENT_RESTART))
        return false;
    uint64_t lasts = incident->effect == INCIDENT_DRAIN ? DRAIN_MAX_NS : RESTART_MAX_NS;
    return incident->machine == violation->machine && violation->since < incident->at + lasts &&
           incident->at < violation->since + DETECTION_NS + violation->stalled_for;
}

/* A script that has outlived a crash of its agent goes unnoticed once its instance is put into
 * maintenance, so a catch-up may drain another instance meanwhile (rollout_catch_up.h). */
static bool hides_a_script(const struct case_history *history,
                           const struct incident_record *incident)
{
    const struct violation *violation = &history->violation;
    if (violation->promise != PROMISE_ONE_DRAIN || incident->effect != INCIDENT_DRAIN ||
        incident->machine != violation->machine)
        return false;
    for (const struct incident_record *crash = history->incidents; crash < incident; crash++)
        if (crash->effect == INCIDENT_AGENT_CRASH && crash->machine == incident->machine &&
            crash->at >= violation->since)
            return true;
    return false;
}

/* If the current instances fail or are drained, the outdated ones serve again. That includes the
 * oldest, even if another outdated one is newer (deploy_stamp.h). */
static bool takes_a_current_instance(const struct case_history *history,
                                     const struct incident_record *incident)
{
    const struct violation *violation = &history->violation;
    return (violation->promise == PROMISE_STRICT || violation->promise == PROMISE_OUTDATED) &&
           violation->lacks_current && incident->machine != violation->machine &&
           incident->effect != INCIDENT_OTHER && incident->effect != INCIDENT_APPLICATION_HANDLER;
}

/* An application that never responds holds its turn until the query expires (rollout.h). */
static bool holds_a_turn(const struct case_history *history, const struct incident_record *incident)
{
    const struct violation *violation = &history->violation;
    return violation->promise == PROMISE_RECOVERS && violation->waits_without_script &&
           incident->effect == INCIDENT_APPLICATION_HANDLER &&
           incident->machine == violation->machine;
}

static const struct known_limit limits[] = {
    {"hidden-change", 10000, hides_a_change},
    {"hidden-script", 40000, hides_a_script},
    {"no-current-instance", 40000, takes_a_current_instance},
    {"mute-application", 40000, holds_a_turn},
};

const struct known_limit *find_known_limit(const struct case_history *history, size_t incident)
{
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        if (limits[i].is_cause(history, &history->incidents[incident]))
            return &limits[i];
    return NULL;
}
