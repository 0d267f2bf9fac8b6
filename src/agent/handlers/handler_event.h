/* An event as handlers get it: the text for their standard input, made when the event comes, and
 * the environment, made when a handler starts (docs/events.md). */
#ifndef AGENT_HANDLER_EVENT_H
#define AGENT_HANDLER_EVENT_H

#include "config.h"
#include "event_filter.h"
#include "effect.h"

enum { HANDLER_INPUT_SIZE_MAX = 256 * 1024 * 1024 }; /* a cluster's worth of members */

/* Shared by the queues it waits in. */
struct handler_event {
    uint32_t references;
    uint64_t sequence;    /* the queue's: older events have smaller numbers */
    bool started;         /* some handler has got it */
    bool folded;          /* made of several; other queues may have the same changes */
    struct event_key key; /* its name is in `name` */
    uint64_t ltime;       /* of EVENT_USER and EVENT_QUERY */
    uint32_t mark;        /* of EVENT_USER: see event_mark */
    uint32_t query;       /* of EVENT_QUERY */
    uint64_t deadline;    /* of EVENT_QUERY, in the loop's time */
    struct buffer name;
    struct buffer input;  /* what the handler reads */
    uint8_t status;       /* of EVENT_QUERY: of the first handler that failed, or 0 */
    struct buffer output; /* likewise */
};

/* The event that the node reports, with one reference. NULL when memory is out. */
struct handler_event *handler_event_new(const struct effect *from);
/* A membership event whose lines are appended to `input` by the caller. */
struct handler_event *handler_event_empty(enum member_event_type type);

/* Reads the next line of a membership event's input: false at its end. The name is escaped as in the input. */
bool handler_event_next_member(struct span *rest, struct span *name, struct span *line);

struct handler_event *handler_event_hold(struct handler_event *event);
void handler_event_release(struct handler_event *event);

/* The memory it takes. */
size_t handler_event_size(const struct handler_event *event);

/* "member-join", "user" or "query": SERF_EVENT, and what the log calls the event. */
const char *handler_event_type_name(const struct handler_event *event);

#endif
