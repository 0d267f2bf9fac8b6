/* The progress record: the user events that are due here but not finished, each with the handlers
 * that have run for it.
 *
 * An event in the window (event_window.h) is finished unless it is listed here. The two are separate
 * because a slow handler can outlast an event's time in the window.
 *
 * The snapshot keeps this record but no payloads. So after a restart an unfinished event is
 * interrupted: it is delivered when a peer sends it again, or reported as missed if none does
 * (event_gaps.h). */
#ifndef SERF_EVENT_PROGRESS_H
#define SERF_EVENT_PROGRESS_H

#include "hash_index.h"
#include "siphash.h"
#include "snapshot_events.h"

enum {
    UNFINISHED_EVENTS_MAX = 65536, /* further events count as finished when they become due */
    EVENT_HANDLERS_MAX = 1024,     /* handlers recorded for one event */
};

enum unfinished_state {
    EVENT_DUE,         /* being coalesced or delivered by this instance */
    EVENT_INTERRUPTED, /* left by a previous instance */
    EVENT_REPORTED,    /* interrupted and reported as missed, although it may still arrive */
};

struct unfinished_event {
    struct event_id id;
    enum unfinished_state state;
    uint32_t handler_count;
    uint32_t *handlers; /* those that have run; owned */
};

struct event_progress {
    struct siphash_key key;
    struct unfinished_event *events; /* owned; the last one takes the place of a finished one */
    uint32_t count;
    uint32_t interrupted; /* how many are in state EVENT_INTERRUPTED */
    struct hash_index index;
    /* Every event with an earlier time is finished, unless it is listed. That is all that a
     * snapshot of HashiCorp Serf or in format 1 says. */
    uint64_t done_below;
    bool has_clock_restarted; /* the first peer's event clock was behind `done_below` */
};

/* `key` must be secret from peers. The record must not be moved afterward. */
void event_progress_init(struct event_progress *progress, const struct siphash_key *key);
void event_progress_fini(struct event_progress *progress);

/* Returns an unfinished event, valid until the record changes, or NULL. */
const struct unfinished_event *event_progress_find(const struct event_progress *progress,
                                                   struct event_id id);

/* Returns whether a previous instance left the event unfinished, and it has not come again yet. */
bool event_progress_is_interrupted(const struct event_progress *progress, struct event_id id);

/* Lists a new or interrupted event as due. Returns false at the limit or when out of memory. */
bool event_progress_begin(struct event_progress *progress, struct event_id id);

/* Removes an event, if it is listed. */
void event_progress_finish(struct event_progress *progress, struct event_id id);

/* Notes that a handler has run. Returns false if the event is not listed, or if the handler is
 * listed already or cannot be. */
bool event_progress_add_handler(struct event_progress *progress, struct event_id id,
                                uint32_t handler);
bool event_progress_has_handler(const struct event_progress *progress, struct event_id id,
                                uint32_t handler);

/* Applies a line of the snapshot. An event that the line calls due becomes interrupted. */
void event_progress_apply(struct event_progress *progress, const struct event_record *record);

/* Appends the lines from which event_progress_apply rebuilds the unfinished events. */
void event_progress_write(const struct event_progress *progress, struct buffer *out);

#endif
