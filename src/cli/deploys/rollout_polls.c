/* The schedule and the contents of a rollout's polls (see rollout_polls.h). */
#include "rollout_polls.h"

#include "rollout_catch_up.h"

#define POLL_INTERVAL_NS    NANOSECONDS_PER_S
#define AWAITED_INTERVAL_NS (200 * NANOSECONDS_PER_MS) /* for an instance that holds things up */
#define POLL_SPACING_NS     (20 * NANOSECONDS_PER_MS)  /* between two polls, whatever the size */

bool polls_include(const struct rollout *rollout, const struct rollout_instance *instance)
{
    bool may_count = instance->view.state == HEALTH_PASSING ||
                     (instance->view.outdated && rollout->options.min_healthy > 1);
    if (rollout->gives_way && instance->view.selected && instance->phase == TURN_PENDING)
        return false;
    return instance_is_alive(instance) &&
           (instance_is_selected(instance) || rollout->claimed_at != 0 ||
            rollout->polls_unhealthy || (rollout->polls_unselected && may_count));
}

/* A query for HashiCorp Serf is gossiped to every member, so it is sent only for a needed ack. */
static uint64_t next_serf_agent_poll_at(const struct rollout *rollout,
                                        const struct rollout_instance *instance)
{
    uint64_t needed_at = UINT64_MAX;
    if (instance->heard_at == 0)
        needed_at = rollout->step_began;
    else if (instance->phase == TURN_RECOVERING && instance->healthy_since != 0)
        needed_at = instance_steady_at(rollout, instance);
    else if (instance->phase == TURN_VERIFYING && instance_is_recovered(rollout, instance))
        needed_at = instance_settled_at(rollout, instance);
    return instance->polled_at < needed_at ? needed_at : instance->polled_at + POLL_INTERVAL_NS;
}

/* Routine polls fall on whole intervals, so that they can share queries. */
static uint64_t next_poll_at(const struct rollout *rollout, const struct rollout_instance *instance)
{
    uint64_t needed_at = 0; /* a report from this time on is awaited */
    if (!instance_is_selected(instance))
        return instance->polled_at + POLL_INTERVAL_NS;
    if (instance_has_serf_agent(instance))
        return next_serf_agent_poll_at(rollout, instance);
    if (instance->phase == TURN_RECOVERING)
        needed_at = instance_steady_at(rollout, instance);
    else if (rollout->status == ROLLOUT_AWAITS_REPORT && instance_needs_report(rollout, instance))
        needed_at = rollout->fresh_from;
    else if (instance != rollout->subject && instance->phase != TURN_RUNNING)
        return (instance->polled_at / POLL_INTERVAL_NS + 1) * POLL_INTERVAL_NS;
    uint64_t usual = instance->polled_at + AWAITED_INTERVAL_NS;
    return needed_at > instance->polled_at && needed_at < usual ? needed_at : usual;
}

/* An unselected instance is polled without a rank, which would stop another rollout there. */
static struct turn_request poll_for(const struct rollout *rollout,
                                    const struct rollout_instance *instance)
{
    if (!instance_is_selected(instance))
        return (struct turn_request){.rollout = rollout->options.id};
    bool needs_trial =
        !instance_has_serf_agent(instance) && instance->report.trial != instance->healthy_since;
    return (struct turn_request){.rollout = rollout->options.id,
                                 .rank = rollout->rank,
                                 .trial = needs_trial ? instance->healthy_since : 0,
                                 .repeat = instance->phase == TURN_RUNNING,
                                 .yields = !rollout_may_take_over(rollout)};
}

/* Polls the instance that is most overdue, and those after it that are due for the same request. */
bool polls_make_next(struct rollout *rollout, uint64_t now, struct rollout_query *query)
{
    size_t first = rollout->count, names_size = 0;
    uint64_t earliest = now + 1;
    if (now < rollout->polled_at + POLL_SPACING_NS)
        return false;
    for (size_t i = 0; i < rollout->count; i++) {
        uint64_t due = next_poll_at(rollout, rollout->instances[i]);
        if (due <= now && rollout->running > 0 && rollout->instances[i] == rollout->subject)
            due = 0; /* The pace must not depend on the number of instances. */
        if (polls_include(rollout, rollout->instances[i]) && due < earliest) {
            first = i;
            earliest = due;
        }
    }
    if (first == rollout->count)
        return false;
    *query = (struct rollout_query){.request = poll_for(rollout, rollout->instances[first])};
    for (size_t i = first; i < rollout->count && query->target_count < ROLLOUT_POLL_TARGETS_MAX &&
                           names_size < ROLLOUT_POLL_NAMES_SIZE;
         i++) {
        struct rollout_instance *instance = rollout->instances[i];
        struct turn_request request = poll_for(rollout, instance);
        if (!polls_include(rollout, instance) || next_poll_at(rollout, instance) > now ||
            request.rank != query->request.rank || request.trial != query->request.trial ||
            request.repeat != query->request.repeat)
            continue;
        query->targets[query->target_count++] = instance;
        names_size += instance->name.size;
        instance->polled_at = now;
        if (instance->unanswered_since == 0)
            instance->unanswered_since = now;
    }
    rollout->polled_at = now;
    return true;
}
