/* One handler's waiting events, as three doubly linked lists that are merged by arrival order. */
#include "pending_events.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>

/* Links the entry after `previous`, or at the front if that is NULL. For a query, the heap must
 * have a free place. */
static void link_entry(struct pending_events *pending, struct pending_event *entry,
                       struct pending_event *previous)
{
    struct pending_list *list = &pending->lists[entry->event->key.subject];
    entry->previous = previous;
    entry->next = previous ? previous->next : list->first;
    *(entry->previous ? &entry->previous->next : &list->first) = entry;
    *(entry->next ? &entry->next->previous : &list->last) = entry;
    entry->size = handler_event_size(entry->event);
    list->count++;
    pending->count++;
    pending->bytes += entry->size;
    if (entry->event->key.subject == EVENT_QUERY)
        timer_set(&pending->deadlines, &entry->deadline, entry->event->deadline);
}

static void unlink_entry(struct pending_events *pending, struct pending_event *entry)
{
    struct pending_list *list = &pending->lists[entry->event->key.subject];
    *(entry->previous ? &entry->previous->next : &list->first) = entry->next;
    *(entry->next ? &entry->next->previous : &list->last) = entry->previous;
    list->count--;
    pending->count--;
    pending->bytes -= entry->size;
    if (timer_armed(&entry->deadline))
        timer_cancel(&pending->deadlines, &entry->deadline);
}

static void drop(struct pending_events *pending, struct pending_event *entry)
{
    unlink_entry(pending, entry);
    handler_event_release(entry->event);
    free(entry);
}

static struct pending_event *oldest(const struct pending_events *pending)
{
    struct pending_event *found = NULL;
    for (enum event_subject subject = EVENT_MEMBER; subject <= EVENT_QUERY; subject++) {
        struct pending_event *first = pending->lists[subject].first;
        if (first && (!found || first->order < found->order))
            found = first;
    }
    assert(found);
    return found;
}

void pending_events_fini(struct pending_events *pending)
{
    while (pending->count > 0)
        drop(pending, oldest(pending));
    timer_heap_fini(&pending->deadlines);
    free(pending->taken);
    pending->taken = NULL;
}

bool pending_events_append(struct pending_events *pending, struct handler_event *event)
{
    assert(event->key.subject != EVENT_ANY);
    if (event->key.subject == EVENT_QUERY && !timer_heap_reserve(&pending->deadlines, 1))
        return false;
    struct pending_event *entry = malloc(sizeof *entry);
    if (!entry)
        return false;
    *entry =
        (struct pending_event){.event = handler_event_hold(event), .order = pending->next_order++};
    link_entry(pending, entry, pending->lists[event->key.subject].last);
    return true;
}

const struct handler_event *pending_events_first(const struct pending_events *pending)
{
    return oldest(pending)->event;
}

struct handler_event *pending_events_take(struct pending_events *pending)
{
    struct pending_event *entry = oldest(pending);
    unlink_entry(pending, entry);
    free(pending->taken);
    pending->taken = entry;
    return entry->event;
}

void pending_events_put_back(struct pending_events *pending, struct handler_event *event)
{
    assert(pending->taken && pending->taken->event == event);
    link_entry(pending, pending->taken, NULL);
    pending->taken = NULL;
}

bool pending_events_drop_oldest(struct pending_events *pending, enum event_subject subject)
{
    struct pending_event *entry = pending->lists[subject].first;
    if (!entry)
        return false;
    drop(pending, entry);
    return true;
}

size_t pending_events_drop_expired(struct pending_events *pending, uint64_t now)
{
    size_t count = 0;
    for (struct timer *timer; (timer = timer_heap_expire(&pending->deadlines, now)); count++)
        drop(pending,
             (struct pending_event *)((char *)timer - offsetof(struct pending_event, deadline)));
    return count;
}

void pending_events_drop_unstarted(struct pending_events *pending)
{
    for (enum event_subject subject = EVENT_MEMBER; subject <= EVENT_QUERY; subject++)
        for (struct pending_event *entry = pending->lists[subject].first, *next; entry;
             entry = next) {
            next = entry->next;
            if (!entry->event->started)
                drop(pending, entry);
        }
}
