/* Filters that select events for a handler or an RPC stream. A filter list is comma-separated, and
 * each item is "*", a membership event such as "member-join", "user", "user:NAME", "query" or
 * "query:NAME" (docs/events.md; agent specification, 4.6). */
#ifndef NODE_EVENT_FILTER_H
#define NODE_EVENT_FILTER_H

#include "effect.h"

enum event_subject { EVENT_ANY, EVENT_MEMBER, EVENT_USER, EVENT_QUERY };

/* Identifies an event, or the events that a filter selects. */
struct event_key {
    enum event_subject subject;  /* EVENT_ANY occurs only in filters */
    enum member_event_type type; /* for EVENT_MEMBER */
    struct span name;            /* for user events and queries; in a filter, empty matches all */
};

/* Returns the key of an EFFECT_MEMBER_EVENT, EFFECT_USER_EVENT or EFFECT_QUERY. The name is
 * borrowed from the effect. */
struct event_key event_key_of(const struct effect *event);

struct event_filters {
    struct event_key *items; /* owned; the caller frees it */
    size_t count;
};

enum event_filters_status {
    EVENT_FILTERS_OK,
    EVENT_FILTERS_UNKNOWN,  /* an item is not an event type */
    EVENT_FILTERS_TOO_MANY, /* `count` still says how many there are */
    EVENT_FILTERS_NO_MEMORY,
};

/* Parses one item, and borrows the name from it. Returns false if it is not an event type. */
bool event_filter_read(struct event_key *filter, struct span word);

/* Parses a list of at most `maximum` items, and borrows the names from it. An empty list means "*".
 * On failure there is nothing to free. With EVENT_FILTERS_UNKNOWN, `*unknown` is the invalid
 * item. */
enum event_filters_status event_filters_read(struct event_filters *filters, struct span list,
                                             size_t maximum, struct span *unknown);

/* Returns how many of the filters match the event. */
size_t event_filters_match(const struct event_filters *filters, const struct event_key *event);

/* How specifically a user event or query is selected. */
enum event_interest { INTEREST_NONE, INTEREST_GENERAL, INTEREST_BY_NAME };

enum event_interest event_filters_interest(const struct event_filters *filters,
                                           const struct event_key *event);

static inline enum event_interest event_interest_max(enum event_interest a, enum event_interest b)
{
    return a > b ? a : b;
}

#endif
