/* One queue for each handler, rather than one for all, so that a stuck handler fills its own only
 * and loses only its own events. What waits in several queues is one event with several references. */
#include "handler_queue.h"

#include "array.h"
#include "msgpack.h"
#include "pending_events.h"

#include <assert.h>
#include <stdlib.h>

struct handler {
    struct handler_spec spec;
    struct pending_events events;
    size_t folded_members; /* how many the last fold left in the queue */
    bool running;
    bool retired;  /* replaced: gets no more events */
    bool given_up; /* its script does not end in time for what waits */
};

struct handler_queue {
    struct handler **handlers; /* owned; retired ones first */
    size_t count;
    uint64_t next_sequence;
    struct handler_queue_counts counts;
};

/* --- a handler's events --- */

static bool is_late(const struct handler_event *event, uint64_t now)
{
    return event->key.subject == EVENT_QUERY && now >= event->deadline;
}

static bool is_full(const struct handler *handler)
{
    return handler->events.count > HANDLER_QUEUE_EVENTS_MAX ||
           handler->events.bytes > HANDLER_QUEUE_BYTES_MAX;
}

static void handler_free(struct handler *handler)
{
    pending_events_fini(&handler->events);
    handler_spec_fini(&handler->spec);
    free(handler);
}

/* --- folding ---
 *
 * Many membership events become one for each type of change, with the latest change of each member. A
 * member that joined and was then updated has joined. Changes that some handler has got already
 * become events of their own, since a reload must not give them to new handlers.
 *
 * Only the text counts: a line begins with a member's name, with its tabs escaped, and a tab. */

struct member_change {
    struct span name, line;
    size_t age; /* larger is later */
    enum member_event_type type;
    bool started; /* some handler has got it */
};

struct member_changes {
    struct member_change *items; /* owned */
    size_t count;
    size_t members; /* distinct ones, after member_changes_fold */
};

static int compare_changes(const void *x, const void *y)
{
    const struct member_change *a = x, *b = y;
    int order = span_compare(a->name, b->name);
    return order != 0 ? order : a->age < b->age ? -1 : 1;
}

static bool add_change(struct member_changes *changes, struct member_change change)
{
    change.age = changes->count;
    return array_append(&changes->items, &changes->count, &change, sizeof change);
}

/* Adds a membership event and borrows its text. Older ones come first. False: no memory. */
static bool member_changes_add(struct member_changes *changes, const struct handler_event *event)
{
    struct span rest = buffer_span(&event->input);
    struct member_change change = {.type = event->key.type, .started = event->started};
    while (handler_event_next_member(&rest, &change.name, &change.line))
        if (!add_change(changes, change))
            return false;
    return true;
}

/* Makes the events, each with one reference, or NULL where none has changed so; those that no
 * handler has got last. False when memory is out: then some may be there. */
static bool member_changes_fold(struct member_changes *changes,
                                struct handler_event *events[FOLDED_EVENTS_MAX])
{
    if (changes->count > 0)
        qsort(changes->items, changes->count, sizeof(*changes->items), compare_changes);
    for (size_t i = 0; i < changes->count; i++) {
        struct member_change *change = &changes->items[i];
        struct member_change *next = i + 1 < changes->count ? change + 1 : NULL;
        if (next && span_equal(change->name, next->name)) {
            if (change->type == MEMBER_EVENT_JOIN && next->type == MEMBER_EVENT_UPDATE) {
                next->type = MEMBER_EVENT_JOIN;
                next->started = change->started;
            }
            continue;
        }
        struct handler_event **event =
            &events[change->started ? change->type : MEMBER_EVENT_TYPES + change->type];
        if (!*event)
            *event = handler_event_empty(change->type);
        if (!*event || !buffer_append_span(&(*event)->input, change->line))
            return false;
        (*event)->started = change->started;
        (*event)->folded = true;
        changes->members++;
    }
    return true;
}

/* --- room for more --- */

static bool collect_changes(struct member_changes *changes, const struct handler *handler)
{
    const struct handler_event *before = NULL;
    bool good = true;
    for (const struct pending_event *entry = handler->events.lists[EVENT_MEMBER].first;
         good && entry; entry = entry->next) {
        const struct handler_event *event = entry->event;
        if (event == before) /* it may wait twice in a row */
            continue;
        good = member_changes_add(changes, event);
        before = event;
    }
    return good;
}

static size_t matches(const struct handler *handler, const struct handler_event *event)
{
    return event_filters_match(&handler->spec.filters, &event->key);
}

/* Folds the membership events. False when memory is out: then they stay as they are. */
static bool fold(struct handler_queue *queue, struct handler *handler)
{
    struct member_changes changes = {0};
    struct handler_event *events[FOLDED_EVENTS_MAX] = {NULL};
    bool good = collect_changes(&changes, handler) && member_changes_fold(&changes, events);
    if (good) {
        while (pending_events_drop_oldest(&handler->events, EVENT_MEMBER)) {
        }
        handler->folded_members = changes.members;
        queue->counts.coalesced++;
    }
    for (size_t k = 0; k < FOLDED_EVENTS_MAX; k++) {
        if (!events[k])
            continue;
        events[k]->sequence = queue->next_sequence++;
        for (size_t i = good ? matches(handler, events[k]) : 0; i > 0; i--)
            if (!pending_events_append(&handler->events, events[k]))
                queue->counts.lost++;
        handler_event_release(events[k]);
    }
    free(changes.items);
    return good;
}

/* A fold sorts every member in the queue again. It therefore waits until it frees a number of
 * places in proportion to that work; otherwise a queue that stays full would take quadratic time. */
static bool is_worth_folding(const struct handler *handler)
{
    enum { MEMBERS_PER_FREED_PLACE = 64 };
    return handler->events.lists[EVENT_MEMBER].count >
           FOLDED_EVENTS_MAX * handler->spec.filters.count +
               handler->folded_members / MEMBERS_PER_FREED_PLACE;
}

static void make_room(struct handler_queue *queue, struct handler *handler, uint64_t now)
{
    if (is_worth_folding(handler))
        fold(queue, handler);
    if (is_full(handler))
        queue->counts.late_queries += pending_events_drop_expired(&handler->events, now);
    while (is_full(handler) && handler->events.lists[EVENT_USER].first) {
        handler->events.lists[EVENT_USER].first->event->dropped = true;
        pending_events_drop_oldest(&handler->events, EVENT_USER);
        queue->counts.dropped_user_events++;
    }
    while (is_full(handler) && pending_events_drop_oldest(&handler->events, EVENT_QUERY))
        queue->counts.dropped_queries++;
}

/* --- the list of handlers --- */

struct handler_queue *handler_queue_new(void)
{
    return calloc(1, sizeof(struct handler_queue));
}

static void free_list(struct handler **handlers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        handler_free(handlers[i]);
    free(handlers);
}

void handler_queue_free(struct handler_queue *queue)
{
    if (!queue)
        return;
    free_list(queue->handlers, queue->count);
    free(queue);
}

static struct handler *handler_new(const char *text, struct buffer *error)
{
    struct handler *handler = allocate_or_refuse(sizeof *handler, error);
    if (!handler || handler_spec_parse(&handler->spec, text, error))
        return handler;
    free(handler);
    return NULL;
}

static int compare_sequences(const void *x, const void *y)
{
    const struct handler_event *a = *(struct handler_event *const *)x;
    const struct handler_event *b = *(struct handler_event *const *)y;
    return a->sequence < b->sequence ? -1 : a->sequence > b->sequence;
}

struct handler_event **handler_queue_take_unstarted(struct handler_queue *queue, size_t *count)
{
    struct handler_event **events =
        calloc(handler_queue_waiting(queue) + 1, sizeof(struct handler_event *));
    if (!events)
        return NULL;
    size_t taken = 0;
    for (size_t i = 0; i < queue->count; i++)
        for (enum event_subject subject = EVENT_MEMBER; subject <= EVENT_QUERY; subject++)
            for (const struct pending_event *entry =
                     queue->handlers[i]->events.lists[subject].first;
                 entry; entry = entry->next)
                if (!entry->event->started)
                    events[taken++] = entry->event;
    if (taken > 0)
        qsort(events, taken, sizeof(struct handler_event *), compare_sequences);
    *count = 0;
    for (size_t i = 0; i < taken; i++)
        if (*count == 0 || events[*count - 1] != events[i])
            events[(*count)++] = handler_event_hold(events[i]);
    for (size_t i = 0; i < queue->count; i++)
        pending_events_drop_unstarted(&queue->handlers[i]->events);
    return events;
}

/* Returns how often the handler at `index` has yet to run for the event. Runs from before a restart
 * are attributed to the first handlers that have the same script. */
static size_t runs_owed(const struct handler_queue *queue, size_t index,
                        struct handler_event *event)
{
    const struct handler *handler = queue->handlers[index];
    size_t times = handler->retired ? 0 : matches(handler, event);
    size_t done = times > 0 ? handler_progress_runs(event, handler->spec.script) : 0;
    event->resumed |= done > 0;
    for (size_t i = 0; i < index && done > 0; i++) {
        const struct handler *earlier = queue->handlers[i];
        bool is_same = !earlier->retired && strcmp(earlier->spec.script, handler->spec.script) == 0;
        size_t taken = is_same ? matches(earlier, event) : 0;
        done -= taken < done ? taken : done;
    }
    return times > done ? times - done : 0;
}

static void deliver(struct handler_queue *queue, struct handler_event *event, uint64_t now)
{
    event->deciding_runs = 0;
    for (size_t i = 0; i < queue->count; i++) {
        struct handler *handler = queue->handlers[i];
        size_t times = runs_owed(queue, i, event);
        event->deciding_runs += handler_decides(handler, event) ? times : 0;
        if (handler->events.lists[EVENT_MEMBER].count == 0)
            handler->folded_members = 0;
        for (size_t k = 0; k < times; k++)
            if (!pending_events_append(&handler->events, event)) {
                event->dropped = true;
                queue->counts.lost++;
            }
        if (is_full(handler))
            make_room(queue, handler, now);
    }
}

/* Frees the retired handlers that have nothing left to do. */
static void sweep(struct handler_queue *queue)
{
    size_t kept = 0;
    for (size_t i = 0; i < queue->count; i++) {
        struct handler *handler = queue->handlers[i];
        if (handler->retired && !handler->running && handler->events.count == 0)
            handler_free(handler);
        else
            queue->handlers[kept++] = handler;
    }
    queue->count = kept;
}

/* NULL when memory is out or a text is wrong. */
static struct handler **make_list(const struct text_list *texts, struct buffer *error)
{
    struct handler **handlers = allocate_or_refuse((texts->count + 1) * sizeof *handlers, error);
    for (size_t i = 0; handlers && i < texts->count; i++)
        if (!(handlers[i] = handler_new(texts->values[i], error))) {
            free_list(handlers, i);
            return NULL;
        }
    return handlers;
}

bool handler_queue_set(struct handler_queue *queue, const struct text_list *texts,
                       struct buffer *error)
{
    size_t waiting = 0;
    struct handler **added = make_list(texts, error);
    if (!added)
        return false;
    struct handler **handlers =
        realloc(queue->handlers, (queue->count + texts->count + 1) * sizeof(struct handler *));
    queue->handlers = handlers ? handlers : queue->handlers;
    struct handler_event **events = handlers ? handler_queue_take_unstarted(queue, &waiting) : NULL;
    if (!events) {
        free_list(added, texts->count);
        return buffer_refuse(error, "out of memory");
    }
    for (size_t i = 0; i < queue->count; i++)
        queue->handlers[i]->retired = true;
    for (size_t i = 0; i < texts->count; i++)
        queue->handlers[queue->count++] = added[i];
    free(added);
    bool folded = false;
    for (size_t i = 0; i < waiting; i++) {
        folded = folded || events[i]->folded;
        deliver(queue, events[i], 0);
        handler_event_release(events[i]);
    }
    /* Several queues may have folded the same changes, each for itself. */
    for (size_t i = 0; folded && i < queue->count; i++)
        if (!queue->handlers[i]->retired &&
            queue->handlers[i]->events.lists[EVENT_MEMBER].count > 0)
            fold(queue, queue->handlers[i]);
    free(events);
    sweep(queue);
    return true;
}

/* --- events in, runs out --- */

void handler_queue_push(struct handler_queue *queue, struct handler_event *event, uint64_t now)
{
    if (!event) {
        queue->counts.lost++;
        return;
    }
    event->sequence = queue->next_sequence++;
    deliver(queue, event, now);
    handler_event_release(event);
}

/* A handler with the same text, from an earlier list, is not done yet. */
static bool waits_for_predecessor(const struct handler_queue *queue, const struct handler *handler)
{
    for (size_t i = 0; queue->handlers[i] != handler && queue->handlers[i]->retired; i++) {
        const struct handler *earlier = queue->handlers[i];
        if ((earlier->running || earlier->events.count > 0) &&
            strcmp(earlier->spec.text, handler->spec.text) == 0)
            return true;
    }
    return false;
}

static void skip_late(struct handler_queue *queue, struct handler *handler, uint64_t now)
{
    while (handler->events.count > 0 && is_late(pending_events_first(&handler->events), now)) {
        handler_event_release(pending_events_take(&handler->events));
        queue->counts.late_queries++;
    }
}

bool handler_queue_next(struct handler_queue *queue, uint64_t now, struct handler_run *run)
{
    struct handler *next = NULL;
    for (size_t i = 0; i < queue->count; i++) {
        struct handler *handler = queue->handlers[i];
        skip_late(queue, handler, now);
        if (handler->running || handler->events.count == 0 || waits_for_predecessor(queue, handler))
            continue;
        if (!next || pending_events_first(&handler->events)->sequence <
                         pending_events_first(&next->events)->sequence)
            next = handler;
    }
    if (!next) {
        sweep(queue);
        return false;
    }
    next->running = true;
    struct handler_event *event = pending_events_take(&next->events);
    *run = (struct handler_run){next, next->spec.script, event, !event->started};
    run->event->started = true;
    return true;
}

void handler_queue_finished(struct handler_queue *queue, struct handler *handler)
{
    handler->running = false;
    sweep(queue);
}

void handler_queue_put_back(const struct handler_run *run)
{
    struct handler *handler = run->handler;
    assert(handler->running);
    handler->running = false;
    run->event->started = !run->is_first;
    pending_events_put_back(&handler->events, run->event);
}

void handler_queue_give_up(struct handler *handler)
{
    handler->given_up = true;
}

size_t handler_queue_waiting(const struct handler_queue *queue)
{
    size_t waiting = 0;
    for (size_t i = 0; i < queue->count; i++)
        waiting += queue->handlers[i]->events.count;
    return waiting;
}

size_t handler_queue_waiting_user_events(const struct handler_queue *queue)
{
    size_t waiting = 0;
    for (size_t i = 0; i < queue->count; i++)
        waiting += queue->handlers[i]->events.lists[EVENT_USER].count;
    return waiting;
}

bool handler_queue_empty(const struct handler_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++)
        if (queue->handlers[i]->events.count > 0 && !queue->handlers[i]->given_up)
            return false;
    return true;
}

struct handler_queue_counts handler_queue_counts(const struct handler_queue *queue)
{
    return queue->counts;
}

enum event_interest handler_queue_interest(const struct handler_queue *queue,
                                           const struct event_key *event)
{
    enum event_interest interest = INTEREST_NONE;
    for (size_t i = 0; i < queue->count; i++)
        if (!queue->handlers[i]->retired)
            interest = event_interest_max(
                interest, event_filters_interest(&queue->handlers[i]->spec.filters, event));
    return interest;
}

bool handler_decides(const struct handler *handler, const struct handler_event *event)
{
    return event->deciders != INTEREST_NONE &&
           event_filters_interest(&handler->spec.filters, &event->key) >= event->deciders;
}

/* --- for `serf info` --- */

/* "*:", "user:deploy", "member-join:". */
static void append_filter(struct buffer *out, const struct event_key *filter)
{
    static const char *const words[] = {
        [EVENT_ANY] = "*", [EVENT_USER] = "user", [EVENT_QUERY] = "query"};
    buffer_append_text(out, filter->subject == EVENT_MEMBER ? member_event_name(filter->type)
                                                            : words[filter->subject]);
    buffer_append_u8(out, ':');
    buffer_append_span(out, filter->name);
}

void handler_queue_describe(const struct handler_queue *queue, struct buffer *out)
{
    struct text_map scripts = {0};
    BUFFER(filter, CONFIG_FILE_SIZE_MAX);
    for (size_t i = 0; i < queue->count; i++) {
        const struct handler_spec *spec = &queue->handlers[i]->spec;
        for (size_t k = 0; k < spec->filters.count && !queue->handlers[i]->retired; k++) {
            buffer_reset(&filter);
            append_filter(&filter, &spec->filters.items[k]);
            out->failed |= !text_map_set(&scripts, buffer_span(&filter), span_text(spec->script));
        }
    }
    msgpack_write_map(out, (uint32_t)scripts.count);
    for (size_t i = 0; i < scripts.count; i++) {
        msgpack_write_string_text(out, scripts.pairs[i].key);
        msgpack_write_string_text(out, scripts.pairs[i].value);
    }
    text_map_fini(&scripts);
}
