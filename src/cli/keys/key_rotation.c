/* The key rotation state machine.
 *
 * It does no I/O and depends only on the Secret, the time and the results of the steps, so a test
 * can interrupt it at every point. The rounds of a wait and the retries after a failure are the
 * same mechanism: whenever the membership may have changed, the steps restart with an install,
 * which costs only one query. */
#include "key_rotation.h"

#include <assert.h>

static void begin_round(struct rotation *rotation)
{
    rotation->installed = rotation->used = rotation->removed = false;
}

void rotation_secret(struct rotation *rotation, enum rotation_position position, int64_t since,
                     int64_t now)
{
    since = since < now ? since : now; /* the writer's clock may be ahead of ours */
    if (position != rotation->position || since != rotation->since) {
        rotation->rolled_out = false;
        rotation->failures = 0;
        rotation->wake = now;
    }
    rotation->position = position;
    rotation->since = since;
    rotation->in_progress = rotation->in_progress || position != ROTATION_NONE;
    begin_round(rotation);
}

/* Schedules the next round of a wait that lasts until `end`. Returns false if the wait is over. */
static bool schedule_next_round(struct rotation *rotation, int64_t now, int64_t end)
{
    if (now >= end)
        return false;
    rotation->wake = end - now < rotation->times.repeat ? end : now + rotation->times.repeat;
    rotation->failures = 0;
    begin_round(rotation);
    return true;
}

static enum rotation_step next_step_when_last(struct rotation *rotation, int64_t now)
{
    if (!rotation->installed)
        return ROTATION_INSTALL;
    if (schedule_next_round(rotation, now, rotation->since + rotation->times.settle))
        return ROTATION_SLEEP;
    return rotation->used ? ROTATION_PROMOTE : ROTATION_USE;
}

static enum rotation_step next_step_when_first(struct rotation *rotation, int64_t now)
{
    if (!rotation->installed)
        return ROTATION_INSTALL;
    if (!rotation->used)
        return ROTATION_USE;
    if (!rotation->rolled_out &&
        schedule_next_round(rotation, now, rotation->since + rotation->times.wait))
        return ROTATION_SLEEP;
    return rotation->removed ? ROTATION_FINISH : ROTATION_REMOVE;
}

enum rotation_step rotation_next(struct rotation *rotation, int64_t now)
{
    if (rotation->failures > 0 && rotation->failures >= rotation->times.attempts)
        return ROTATION_GIVE_UP;
    if (now < rotation->wake)
        return ROTATION_SLEEP;
    switch (rotation->position) {
    case ROTATION_LAST:
        return next_step_when_last(rotation, now);
    case ROTATION_FIRST:
        return next_step_when_first(rotation, now);
    default:
        return rotation->in_progress ? ROTATION_DONE : ROTATION_BEGIN;
    }
}

void rotation_succeeded(struct rotation *rotation, enum rotation_step step)
{
    assert(step == ROTATION_INSTALL || step == ROTATION_USE || step == ROTATION_REMOVE);
    if (step == ROTATION_INSTALL)
        rotation->installed = true;
    else if (step == ROTATION_USE)
        rotation->used = true;
    else
        rotation->removed = true;
}

void rotation_failed(struct rotation *rotation, int64_t now)
{
    rotation->failures++;
    rotation->wake = now + rotation->times.pause;
    begin_round(rotation);
}
