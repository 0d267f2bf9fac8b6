/* The questions about one instance that the parts of a rollout (rollout.h) share. */
#ifndef CLI_ROLLOUT_INSTANCE_H
#define CLI_ROLLOUT_INSTANCE_H

#include "rollout.h"

static inline bool instance_is_alive(const struct rollout_instance *instance)
{
    return instance->view.presence == PRESENCE_ALIVE;
}

/* An instance stays selected once its turn has begun, even if that changes its tags. */
static inline bool instance_is_selected(const struct rollout_instance *instance)
{
    return instance->view.selected || instance->phase != TURN_PENDING;
}

static inline bool instance_is_in_turn(const struct rollout_instance *instance)
{
    return instance->phase == TURN_RUNNING || instance->phase == TURN_RECOVERING;
}

static inline bool instance_is_silent(const struct rollout_instance *instance)
{
    return instance->unanswered_since != 0 &&
           instance->polled_at >= instance->unanswered_since + ROLLOUT_SILENCE_NS;
}

/* Returns whether the agent has accepted this rollout's turn, but is still running other handlers. */
static inline bool instance_is_queued(const struct rollout *rollout,
                                      const struct rollout_instance *instance)
{
    return instance->phase == TURN_RUNNING && instance->report.queued &&
           instance->report.owner == rollout->options.id;
}

static inline bool instance_has_serf_agent(const struct rollout_instance *instance)
{
    return instance->report.agent == 0;
}

/* Returns whether its agent shows this rollout to others as `busy`, which each poll renews. */
static inline bool instance_shows_claim(const struct rollout_instance *instance, uint64_t now)
{
    return now < instance->heard_at + TURN_BUSY_NS;
}

/* Gossip and reports overtake each other, so neither is trusted while they differ. */
static inline bool instance_is_consistent(const struct rollout_instance *instance)
{
    return instance_has_serf_agent(instance) || instance->report.state == instance->view.state;
}

/* Returns when the turn of an instance ends if it stays healthy. */
static inline uint64_t instance_steady_at(const struct rollout *rollout,
                                          const struct rollout_instance *instance)
{
    const struct rollout_options *options = &rollout->options;
    bool is_shorter = options->has_settle && options->settle < ROLLOUT_STEADY_NS;
    return instance->healthy_since + (is_shorter ? options->settle : ROLLOUT_STEADY_NS);
}

/* Only a deploy can make an outdated instance current, so any other rollout asks no more of it than
 * to pass its own checks. */
static inline bool instance_is_recovered(const struct rollout *rollout,
                                         const struct rollout_instance *instance)
{
    enum health_state state = instance->view.state;
    if (instance->report.only_outdated && !rollout->options.is_deploy)
        state = instance->report.standby ? HEALTH_STANDBY : HEALTH_PASSING;
    return instance_is_alive(instance) && instance_is_consistent(instance) &&
           (state == HEALTH_PASSING || (state == HEALTH_STANDBY && instance->may_stand_by));
}

/* Returns whether -min-healthy guards the turn of an instance although it is out of discovery. A
 * single healthy instance needs no guard, because there is one whenever another is outdated. */
static inline bool instance_may_be_a_voter(const struct rollout *rollout,
                                           const struct rollout_instance *instance)
{
    return rollout->options.min_healthy > 1 && instance->report.only_outdated &&
           !instance->report.standby;
}

/* Returns when an instance is verified if it is judged by the clock, and stays healthy. */
static inline uint64_t instance_settled_at(const struct rollout *rollout,
                                           const struct rollout_instance *instance)
{
    const struct rollout_options *options = &rollout->options;
    return instance->healthy_since +
           (options->has_settle ? options->settle : ROLLOUT_SERF_AGENT_TRIAL_NS);
}

/* A drain may belong to the turn of another rollout, which this one has to wait for, and only the
 * instance's agent can tell. If a drained instance stops answering, the rollout goes on without its
 * report. An operator may have drained it because of its network, and it would otherwise block every
 * deploy. */
static inline bool instance_is_written_off(const struct rollout_instance *instance)
{
    return instance->view.state == HEALTH_MAINTENANCE && instance_is_silent(instance);
}

/* Returns whether the next step has to wait for a report from the instance. */
static inline bool instance_needs_report(const struct rollout *rollout,
                                         const struct rollout_instance *instance)
{
    if (!instance_is_alive(instance) || !instance_is_selected(instance) ||
        instance_is_written_off(instance))
        return false;
    if (instance_has_serf_agent(instance))
        return instance->heard_at == 0;
    return instance->heard_at < rollout->fresh_from || !instance_is_consistent(instance) ||
           instance->report.rank != rollout->rank;
}

#endif
