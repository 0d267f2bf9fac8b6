/* The recent records of /v1/watch, numbered consecutively from 0.
 *
 * Each watcher is only a position in the backlog. A record is thus formatted and stored once, a
 * slow watcher costs no memory, and resuming after a disconnect is the same as catching up. A
 * position below `oldest` has missed records. */
#ifndef API_EVENT_BACKLOG_H
#define API_EVENT_BACKLOG_H

#include "span.h"

enum {
    BACKLOG_RECORDS_MAX = 16384,
    BACKLOG_BYTES_MAX = 4 * 1024 * 1024, /* of names and text */
};

struct backlog_record {
    struct span name; /* of the user event or query */
    struct span text; /* as it is sent */
    bool is_reset;    /* it concerns every watcher, whatever its filter */
    uint32_t query;   /* the core's ID for a query, or 0 */
};

/* A zeroed backlog is empty. */
struct event_backlog {
    uint64_t oldest, next; /* it holds the records from `oldest` up to, but not including, `next` */
    struct backlog_record **ring;
    size_t bytes;
};

void event_backlog_fini(struct event_backlog *backlog);

/* Stores a copy of the record under the number `next`, and evicts the oldest ones as needed. If
 * memory runs out, it acts like event_backlog_lose. */
void event_backlog_append(struct event_backlog *backlog, const struct backlog_record *record);

/* Accounts for a record that cannot be stored. Every position is then below `oldest`. */
void event_backlog_lose(struct event_backlog *backlog);

/* Returns a record that the backlog holds. It is valid until the next change. */
const struct backlog_record *event_backlog_at(const struct event_backlog *backlog, uint64_t number);

#endif
