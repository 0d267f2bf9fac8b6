/* What a rollout concludes from the reports of unselected instances (see rollout_rivals.h). */
#include "rollout_rivals.h"

#include "rollout_catch_up.h"

/* The lower half of a rank is that of its rollout's ID. */
void rivals_note_report(struct rollout_instance *instance, const struct turn_report *report)
{
    instance->rival_rank = report->busy ? report->rank : 0;
    instance->runs_a_turn = report->running;
    instance->awaits_rival = report->busy && (uint32_t)report->owner != (uint32_t)report->rank;
    instance->is_held =
        report->running || instance->awaits_rival || (report->busy && !report->passed);
    instance->says_passing = report->agent != 0 && report->state == HEALTH_PASSING;
}

void rivals_review_claim(const struct rollout *rollout, struct rollout_instance *instance,
                         uint64_t now)
{
    bool is_claimed =
        instance_has_serf_agent(instance)
            ? instance->heard_at != 0
            : instance_shows_claim(instance, now) && instance->report.rank == rollout->rank;
    if (!is_claimed)
        instance->claimed_at = 0;
    else if (instance->claimed_at == 0)
        instance->claimed_at = now;
}

bool rivals_can_see(const struct rollout *rollout, const struct rollout_instance *next)
{
    return !rollout_may_take_over(rollout) || next->claimed_at != 0;
}

bool rivals_have_answered(const struct rollout *rollout, const struct rollout_instance *other,
                          const struct rollout_instance *next)
{
    if (other->answered_at < rollout->fresh_from)
        return false;
    return !rollout_may_take_over(rollout) ||
           (next->claimed_at != 0 && other->answered_at >= next->claimed_at);
}

static bool is_watched(const struct rollout *rollout, const struct rollout_instance *other)
{
    return rollout_may_take_over(rollout) && instance_is_alive(other) &&
           !instance_is_selected(other) && !instance_is_silent(other);
}

bool rivals_hold(const struct rollout *rollout, const struct rollout_instance *other)
{
    return is_watched(rollout, other) && other->is_held;
}

/* Once it gives way, a rollout keeps doing so even if it is no longer short. Otherwise two of them would
 * count what the other has released, claim their instances again, and starve the highest rank. */
struct rollout_instance *rivals_find_awaited(struct rollout *rollout, bool is_short)
{
    struct rollout_instance *held = NULL, *senior = NULL;
    for (size_t i = 0; i < rollout->count; i++) {
        struct rollout_instance *other = rollout->instances[i];
        if (!rivals_hold(rollout, other))
            continue;
        if (!held || (other->runs_a_turn && !held->runs_a_turn))
            held = other;
        if (!senior && other->awaits_rival && other->rival_rank > rollout->rank &&
            !turn_is_of_catch_up(other->rival_rank))
            senior = other;
    }
    rollout->gives_way = senior && (is_short || rollout->gives_way);
    if (rollout->gives_way)
        return senior;
    return is_short ? held : NULL;
}

struct rollout_instance *rivals_find_unexplained(const struct rollout *rollout)
{
    for (size_t i = 0; i < rollout->count; i++) {
        struct rollout_instance *other = rollout->instances[i];
        if (is_watched(rollout, other) && other->view.state != HEALTH_PASSING &&
            (other->answered_at < rollout->fresh_from || other->says_passing))
            return other;
    }
    return NULL;
}
