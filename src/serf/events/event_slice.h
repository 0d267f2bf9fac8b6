/* A slice: the events and evicted ids that one push/pull state carries. This module selects, writes
 * and reads them. Slices go from the oldest event to the newest, so that handlers run in order. */
#ifndef SERF_EVENT_SLICE_H
#define SERF_EVENT_SLICE_H

#include "event_message.h"

struct serf;

struct event_slice {
    struct slice_cursor from, to; /* `to` is excluded, and is where the next slice continues */
    size_t bytes;                 /* an estimate of the encoded size; 0 if the slice is empty */
    bool more;                    /* the limit has cut it short */
    bool undated;                 /* omit the ages, for a peer that sends no summary */
    /* If not empty, the newest event of each of these topics is sent instead of a range. */
    struct span topics;
};

/* As either time of a cursor, this is beyond all events or ids, and so asks for none of them. */
#define SLICE_CURSOR_END UINT64_MAX

/* The most that an ordinary push/pull carries between members that can fetch (event_fetch.h). */
enum { EVENT_SLICE_BYTES_INLINE = 16384 };

/* Selects what the peer may lack from `cursor` on, up to the item that reaches `limit` bytes. */
struct event_slice event_slice_select(struct serf *serf, const struct event_summary *summary,
                                      struct slice_cursor cursor, size_t limit);

/* Selects all events of some times, none of which may be after the event clock. */
struct event_slice event_slice_of_times(const struct serf *serf, struct ltime_range times);

enum { EVENT_SLICE_KEYS = 3 };

/* Appends "EventLTime", "EventSummary" and "Events" to a state, with their keys. `summary` is as for
 * event_summary_write. */
void event_slice_write(struct serf *serf, const struct event_slice *slice, uint64_t clock,
                       const struct event_summary *summary, struct buffer *out);

typedef void event_visitor(struct serf *serf, const struct user_event *event);

/* Calls `visit` for each of the "Events" of a state. Returns false if the list is malformed. With
 * `visit` NULL, it only checks that. */
bool event_slice_visit(struct serf *serf, struct span encoded, event_visitor *visit);

/* Advances the event clock to that of a well-formed state, and passes its events to `accept`.
 * `floor` is that of the sender's window, or 0 if it has sent no summary. */
void event_slice_merge(struct serf *serf, const struct serf_push_pull *state, uint64_t floor,
                       event_visitor *accept);

/* Accepts an event of a state. If it is new here and `rebroadcast` is set, it is also broadcast,
 * because this member's side of a partition lacks it too. */
void event_slice_accept(struct serf *serf, const struct user_event *event, bool rebroadcast);

#endif
