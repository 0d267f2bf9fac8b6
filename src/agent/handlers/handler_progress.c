/* Reports the progress of user events to the core (see handler_progress.h). */
#include "handler_progress.h"

#include "array.h"
#include "handler_event.h"
#include "loop.h"
#include "packet.h"

static struct event_id id_of(const struct handler_event *event)
{
    return (struct event_id){event->ltime, event->mark};
}

static uint32_t run_id(const char *script, size_t earlier_runs)
{
    return crc32_ieee(span_text(script)) + (uint32_t)earlier_runs;
}

void handler_progress_track(struct handler_progress *progress, struct handler_event *event)
{
    if (event && event->key.subject == EVENT_USER && progress->callbacks.finished)
        event->progress = progress;
}

void handler_progress_skip(struct handler_progress *progress, const struct effect *event,
                           enum event_result result)
{
    const struct handler_progress_callbacks *to = &progress->callbacks;
    if (event->kind == EFFECT_USER_EVENT && to->finished)
        to->finished(to->context, (struct event_id){event->user.ltime, event->user.mark}, result,
                     0);
}

size_t handler_progress_runs(const struct handler_event *event, const char *script)
{
    if (!event->progress)
        return 0;
    const struct handler_progress_callbacks *to = &event->progress->callbacks;
    size_t runs = 0;
    while (to->has_run(to->context, id_of(event), run_id(script, runs)))
        runs++;
    return runs;
}

/* The stride keeps these IDs apart from those of the script's further runs. */
static uint32_t attempt_id(uint32_t run, uint32_t attempt)
{
    return run + attempt * UINT32_C(0x9e3779b9);
}

/* A start that failed for lack of resources is retried, and is still the same attempt. */
static bool was_attempted_here(const struct handler_event *event, uint32_t run)
{
    for (size_t i = 0; i < event->attempted_count; i++)
        if (event->attempted[i] == run)
            return true;
    return false;
}

/* A script that resets the machine may have wiped out the record of its previous attempt. That can
 * only be so for an event from before this start, so no other waits for the disk. */
static bool may_be_repetition(const struct handler_event *event)
{
    return handler_event_age(event) > loop_now() - event->progress->started_at;
}

bool handler_progress_attempt(struct handler_event *event, const char *script)
{
    if (!event->progress)
        return true;
    const struct handler_progress_callbacks *to = &event->progress->callbacks;
    uint32_t run = run_id(script, handler_progress_runs(event, script));
    if (was_attempted_here(event, run))
        return true;
    if (to->has_run(to->context, id_of(event), attempt_id(run, HANDLER_ATTEMPTS_MAX)))
        return false;
    uint32_t attempt = 1;
    while (to->has_run(to->context, id_of(event), attempt_id(run, attempt)))
        attempt++;
    array_append(&event->attempted, &event->attempted_count, &run, sizeof run);
    to->run_finished(to->context, id_of(event), attempt_id(run, attempt));
    event->progress->unsaved = false;
    to->save(to->context, may_be_repetition(event));
    return true;
}

void handler_progress_abandon(struct handler_event *event, const char *script)
{
    if (!event->progress)
        return;
    const struct handler_progress_callbacks *to = &event->progress->callbacks;
    uint32_t run = run_id(script, handler_progress_runs(event, script));
    to->run_finished(to->context, id_of(event), attempt_id(run, HANDLER_ATTEMPTS_MAX));
}

void handler_progress_run_ended(struct handler_event *event, const char *script, uint8_t status)
{
    if (!event->progress)
        return;
    const struct handler_progress_callbacks *to = &event->progress->callbacks;
    event->progress->unsaved = true;
    if (event->status == 0)
        event->status = status;
    if (event->references > 1) /* the last run finishes the whole event instead */
        to->run_finished(to->context, id_of(event),
                         run_id(script, handler_progress_runs(event, script)));
}

static enum event_result result_of(const struct handler_event *event)
{
    if (event->status != 0)
        return EVENT_RESULT_FAILED;
    if (event->dropped)
        return EVENT_RESULT_DROPPED;
    if (event->resumed) /* exit statuses do not survive a restart */
        return EVENT_RESULT_SKIPPED;
    return event->started ? EVENT_RESULT_OK : EVENT_RESULT_NO_HANDLER;
}

void handler_progress_released(const struct handler_event *event)
{
    if (!event->progress || event->progress->suspended)
        return;
    const struct handler_progress_callbacks *to = &event->progress->callbacks;
    to->finished(to->context, id_of(event), result_of(event), event->status);
}

void handler_progress_save(struct handler_progress *progress)
{
    if (!progress->unsaved)
        return;
    progress->unsaved = false;
    progress->callbacks.save(progress->callbacks.context, false);
}
