/* Which events an event handler or an RPC client wants: a comma list of "*", "member-join" and its
 * like, "user", "user:NAME", "query" and "query:NAME" (docs/events.md; agent specification, 4.6). */
#ifndef NODE_EVENT_FILTER_H
#define NODE_EVENT_FILTER_H

#include "effect.h"

enum event_subject { EVENT_ANY, EVENT_MEMBER, EVENT_USER, EVENT_QUERY };

/* What an event is, or what a filter wants. */
struct event_key {
    enum event_subject subject;  /* EVENT_ANY: only of a filter */
    enum member_event_type type; /* of EVENT_MEMBER */
    struct span name;            /* of EVENT_USER and EVENT_QUERY; empty in a filter: any */
};

/* The key of EFFECT_MEMBER_EVENT, _USER_EVENT or _QUERY. */
struct event_key event_key_of(const struct effect *event);

struct event_filters {
    struct event_key *items; /* owned, to be freed */
    size_t count;
};

enum event_filters_status {
    EVENT_FILTERS_OK,
    EVENT_FILTERS_UNKNOWN,  /* a word is no event */
    EVENT_FILTERS_TOO_MANY, /* `count` is right all the same */
    EVENT_FILTERS_NO_MEMORY,
};

/* False when the word is no event. The name is borrowed from it. */
bool event_filter_read(struct event_key *filter, struct span word);

/* Reads a list, from which the names are borrowed. An empty list is "*". Unless the status is good,
 * there is nothing to free, and `*unknown` is the word that is no event. */
enum event_filters_status event_filters_read(struct event_filters *filters, struct span list,
                                             size_t maximum, struct span *unknown);

/* How many of the filters want the event. */
size_t event_filters_match(const struct event_filters *filters, const struct event_key *event);

#endif
