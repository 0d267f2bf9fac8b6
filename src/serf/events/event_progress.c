/* The progress record (see event_progress.h). */
#include "event_progress.h"

#include "array.h"

#include <assert.h>
#include <stdlib.h>

/* --- the table --- */

static uint64_t hash_id(const struct event_progress *progress, struct event_id id)
{
    const uint64_t words[] = {id.ltime, id.mark};
    return siphash(&progress->key, span_make((const uint8_t *)words, sizeof words));
}

static uint64_t hash_of(const void *context, uint32_t item)
{
    const struct event_progress *progress = context;
    return hash_id(progress, progress->events[item].id);
}

static bool has_id(const void *context, uint32_t item, const void *key)
{
    const struct event_progress *progress = context;
    const struct event_id *id = &progress->events[item].id, *wanted = key;
    return id->ltime == wanted->ltime && id->mark == wanted->mark;
}

static struct unfinished_event *find(const struct event_progress *progress, struct event_id id)
{
    if (progress->count == 0)
        return NULL;
    uint32_t item = hash_index_find(&progress->index, hash_id(progress, id), &id);
    return item == HASH_INDEX_NONE ? NULL : &progress->events[item];
}

static void set_state(struct event_progress *progress, struct unfinished_event *event,
                      enum unfinished_state state)
{
    progress->interrupted -= event->state == EVENT_INTERRUPTED;
    progress->interrupted += state == EVENT_INTERRUPTED;
    event->state = state;
}

/* Adds an event in state EVENT_DUE. Returns NULL at the limit or when out of memory. */
static struct unfinished_event *add(struct event_progress *progress, struct event_id id)
{
    if (progress->count == UNFINISHED_EVENTS_MAX || !hash_index_reserve(&progress->index))
        return NULL;
    struct unfinished_event *events =
        array_extend(progress->events, progress->count, sizeof *events);
    if (!events)
        return NULL;
    progress->events = events;
    events[progress->count] = (struct unfinished_event){.id = id, .state = EVENT_DUE};
    hash_index_insert(&progress->index, hash_id(progress, id), progress->count);
    return &events[progress->count++];
}

/* The last event takes the position of the removed one. */
static void remove_event(struct event_progress *progress, struct unfinished_event *event)
{
    uint32_t item = (uint32_t)(event - progress->events), last = progress->count - 1;
    assert(item <= last);
    set_state(progress, event, EVENT_DUE);
    free(event->handlers);
    hash_index_remove(&progress->index, hash_of(progress, item), item);
    if (item != last) {
        uint64_t hash = hash_of(progress, last);
        hash_index_remove(&progress->index, hash, last);
        *event = progress->events[last];
        hash_index_insert(&progress->index, hash, item);
    }
    progress->count = last;
}

void event_progress_init(struct event_progress *progress, const struct siphash_key *key)
{
    *progress = (struct event_progress){.key = *key};
    hash_index_init(&progress->index, progress, hash_of, has_id);
}

void event_progress_fini(struct event_progress *progress)
{
    for (uint32_t i = 0; i < progress->count; i++)
        free(progress->events[i].handlers);
    free(progress->events);
    hash_index_fini(&progress->index);
}

/* --- progress --- */

const struct unfinished_event *event_progress_find(const struct event_progress *progress,
                                                   struct event_id id)
{
    return find(progress, id);
}

bool event_progress_is_interrupted(const struct event_progress *progress, struct event_id id)
{
    const struct unfinished_event *event = find(progress, id);
    return event && event->state != EVENT_DUE;
}

bool event_progress_begin(struct event_progress *progress, struct event_id id)
{
    struct unfinished_event *event = find(progress, id);
    if (event)
        set_state(progress, event, EVENT_DUE);
    return event || add(progress, id);
}

void event_progress_finish(struct event_progress *progress, struct event_id id)
{
    struct unfinished_event *event = find(progress, id);
    if (event)
        remove_event(progress, event);
}

bool event_progress_has_handler(const struct event_progress *progress, struct event_id id,
                                uint32_t handler)
{
    const struct unfinished_event *event = find(progress, id);
    for (uint32_t i = 0; event && i < event->handler_count; i++)
        if (event->handlers[i] == handler)
            return true;
    return false;
}

bool event_progress_add_handler(struct event_progress *progress, struct event_id id,
                                uint32_t handler)
{
    struct unfinished_event *event = find(progress, id);
    if (!event || event->handler_count == EVENT_HANDLERS_MAX ||
        event_progress_has_handler(progress, id, handler))
        return false;
    uint32_t *handlers = array_extend(event->handlers, event->handler_count, sizeof *handlers);
    if (!handlers)
        return false;
    event->handlers = handlers;
    handlers[event->handler_count++] = handler;
    return true;
}

/* --- the snapshot --- */

void event_progress_apply(struct event_progress *progress, const struct event_record *record)
{
    struct unfinished_event *event = find(progress, record->id);
    switch (record->kind) {
    case EVENT_RECORD_DUE:
    case EVENT_RECORD_HELD:
        if (!event && (event = add(progress, record->id)))
            set_state(progress, event, EVENT_INTERRUPTED);
        break;
    case EVENT_RECORD_HANDLER:
        event_progress_add_handler(progress, record->id, (uint32_t)record->value);
        break;
    case EVENT_RECORD_MISSED:
        if (event)
            set_state(progress, event, EVENT_REPORTED);
        break;
    case EVENT_RECORD_DONE:
        event_progress_finish(progress, record->id);
        break;
    }
}

void event_progress_write(const struct event_progress *progress, struct buffer *out)
{
    for (uint32_t i = 0; i < progress->count; i++) {
        const struct unfinished_event *event = &progress->events[i];
        snapshot_write_event(out,
                             &(struct event_record){.kind = EVENT_RECORD_DUE, .id = event->id});
        if (event->state == EVENT_REPORTED)
            snapshot_write_event(
                out, &(struct event_record){.kind = EVENT_RECORD_MISSED, .id = event->id});
        for (uint32_t k = 0; k < event->handler_count; k++)
            snapshot_write_event(out, &(struct event_record){.kind = EVENT_RECORD_HANDLER,
                                                             .id = event->id,
                                                             .value = event->handlers[k]});
    }
}
