/* Tracks the user events that are due here but not finished, and keeps that across restarts.
 *
 * An event in the window (event_window.h) is finished unless it is listed here. The snapshot gets a
 * line when an event becomes due, when one of its handlers has run and when it is finished. It gets
 * no payloads, which may be secret. So after a restart an unfinished event is awaited: it is
 * delivered when a peer sends it again, or reported as missed if none does (event_gaps.h).
 *
 * This is separate from the window because a slow handler can outlast an event's time there. */
#ifndef SERF_EVENT_PROGRESS_H
#define SERF_EVENT_PROGRESS_H

#include "event_window.h"
#include "snapshot.h"

struct serf;

enum {
    UNFINISHED_EVENTS_MAX = 65536, /* further events count as finished when they become due */
    EVENT_HANDLERS_MAX = 1024,     /* handlers recorded for one event */
};

enum unfinished_state {
    EVENT_DUE,              /* held or delivered by this instance */
    EVENT_AWAITED,          /* left by a previous instance */
    EVENT_AWAITED_REPORTED, /* and reported as missed, although it may still arrive */
};

struct unfinished_event {
    struct event_id id;
    enum unfinished_state state;
    uint32_t handler_count;
    uint32_t *handlers; /* those that have run; owned */
};

struct event_progress {
    struct unfinished_event *events; /* owned */
    uint32_t count;
    uint32_t awaited; /* how many are in state EVENT_AWAITED */
    struct hash_index index;
    /* Every event with an earlier time is finished, unless it is listed. That is all that a
     * snapshot from HashiCorp Serf or an earlier release says. */
    uint64_t done_below;
};

void event_progress_init(struct serf *serf);
void event_progress_fini(struct serf *serf);

/* Loads the event clock, the ids in the window and the unfinished events. Call it after
 * event_cutoff_restore. Returns false when out of memory. */
bool event_progress_restore(struct serf *serf, const struct snapshot *restored);

/* Appends the lines of a compact snapshot that event_progress_restore needs. Returns the time of the
 * newest finished event, or 0. */
uint64_t event_progress_write(const struct serf *serf, struct buffer *out);

/* Returns whether an event is due or awaited. */
bool event_is_unfinished(const struct serf *serf, struct event_id id);

/* Returns whether a previous instance left the event unfinished, and it has not come again yet. */
bool event_is_awaited(const struct serf *serf, struct event_id id);

/* Lists a new or awaited event as due. */
void event_progress_begin(struct serf *serf, struct event_id id);

/* Records that an event is finished, whether it was listed or not. `delivered` makes the record
 * urgent, because losing it in a crash would run handlers twice. */
void event_progress_finish(struct serf *serf, struct event_id id, bool delivered);

/* Passes the awaited events with a time before `ltime` to event_gaps_add_missed, once each. */
void event_progress_give_up(struct serf *serf, uint64_t ltime);

#endif
