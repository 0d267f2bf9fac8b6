/* Parses and matches event filters. */
#include "event_filter.h"

#include <assert.h>
#include <stdlib.h>

struct event_key event_key_of(const struct effect *event)
{
    if (event->kind == EFFECT_MEMBER_EVENT)
        return (struct event_key){.subject = EVENT_MEMBER, .type = event->members.type};
    if (event->kind == EFFECT_USER_EVENT)
        return (struct event_key){.subject = EVENT_USER, .name = event->user.name};
    return (struct event_key){.subject = EVENT_QUERY, .name = event->query.name};
}

/* Parses "KIND" or "KIND:NAME". */
static bool read_named(struct event_key *filter, struct span word, const char *kind,
                       enum event_subject subject)
{
    size_t size = strlen(kind);
    bool named = word.size > size && word.data[size] == ':';
    if (!span_starts_with(word, kind) || (word.size > size && !named))
        return false;
    *filter = (struct event_key){.subject = subject, .name = span_from(word, size + 1)};
    return true;
}

bool event_filter_read(struct event_key *filter, struct span word)
{
    *filter = (struct event_key){.subject = EVENT_ANY};
    if (span_equal_text(word, "*") || read_named(filter, word, "user", EVENT_USER) ||
        read_named(filter, word, "query", EVENT_QUERY))
        return true;
    for (enum member_event_type type = MEMBER_EVENT_JOIN; type <= MEMBER_EVENT_REAP; type++)
        if (span_equal_text(word, member_event_name(type))) {
            *filter = (struct event_key){.subject = EVENT_MEMBER, .type = type};
            return true;
        }
    return false;
}

enum event_filters_status event_filters_read(struct event_filters *filters, struct span list,
                                             size_t maximum, struct span *unknown)
{
    if (list.size == 0)
        list = span_text("*");
    *filters = (struct event_filters){.count = 1};
    for (size_t i = 0; i < list.size; i++)
        filters->count += list.data[i] == ',';
    if (filters->count > maximum)
        return EVENT_FILTERS_TOO_MANY;
    filters->items = calloc(filters->count, sizeof *filters->items);
    if (!filters->items)
        return EVENT_FILTERS_NO_MEMORY;
    for (size_t i = 0, start = 0; i < filters->count; i++) {
        size_t end = start;
        while (end < list.size && list.data[end] != ',')
            end++;
        *unknown = span_make(list.data + start, end - start);
        if (!event_filter_read(&filters->items[i], *unknown)) {
            free(filters->items);
            *filters = (struct event_filters){};
            return EVENT_FILTERS_UNKNOWN;
        }
        start = end + 1;
    }
    return EVENT_FILTERS_OK;
}

static bool matches(const struct event_key *filter, const struct event_key *event)
{
    if (filter->subject == EVENT_ANY)
        return true;
    if (filter->subject != event->subject)
        return false;
    if (filter->subject == EVENT_MEMBER)
        return filter->type == event->type;
    return filter->name.size == 0 || span_equal(filter->name, event->name);
}

size_t event_filters_match(const struct event_filters *filters, const struct event_key *event)
{
    assert(event->subject != EVENT_ANY);
    size_t count = 0;
    for (size_t i = 0; i < filters->count; i++)
        count += matches(&filters->items[i], event);
    return count;
}

enum event_interest event_filters_interest(const struct event_filters *filters,
                                           const struct event_key *event)
{
    for (size_t i = 0; i < filters->count; i++)
        if (filters->items[i].name.size > 0 && matches(&filters->items[i], event))
            return INTEREST_BY_NAME;
    return event_filters_match(filters, event) > 0 ? INTEREST_GENERAL : INTEREST_NONE;
}
