/* Decides what is appended to the snapshot, and when (Serf specification, 8.1 and 8.2). The lines
 * (snapshot.h) go to the driver as EFFECT_RECORD. Without config.record, nothing is recorded.
 *
 * A membership change is recorded when it happens, before it is coalesced. Departures that the
 * coalescer holds are recorded too, so that a restart does not keep them from the application.
 *
 * The event clock says which user events have been received. It is written urgently after a
 * delivery, because a crash would otherwise deliver the event again. Held events are recorded one
 * by one, and the next instance accepts them whatever the clock says.
 *
 * After the "leave" line only the member clock is recorded, because the next instance starts afresh
 * unless rejoin_after_leave is set. */
#ifndef SERF_RECORDER_H
#define SERF_RECORDER_H

#include "snapshot.h"
#include "timer_heap.h"

struct serf;

struct recorder {
    struct timer timer;                       /* writes the member clock after it has advanced */
    uint64_t clock, event_clock, query_clock; /* the last values that were written */
    uint64_t wall_clock_read;                 /* the core's clock at config.time_of_day */
    bool ended;                               /* record no more events or queries as seen */
    bool departures_held;                     /* the file has departures not marked as delivered */
};

/* Starts from the clocks in `restored`, which may be NULL. */
void recorder_init(struct serf *serf, uint64_t now, const struct snapshot *restored);

/* Returns the current Unix time in seconds, extrapolated from config.time_of_day. It is at least 1,
 * because 0 means "never" in the snapshot. */
uint64_t wall_clock_seconds(const struct serf *serf);

/* Returns whether a name can be written to the snapshot. One with a newline cannot, and is
 * skipped. */
bool record_name_is_valid(struct span name);

/* Records that a member is alive or is not, followed by the member clock. */
void record_member(struct serf *serf, uint32_t member, bool alive);

/* Records, after record_member, that the member has failed and may come back. */
void record_failed(struct serf *serf, uint32_t member);

/* Record a peer from the previous instance that is not in the member table: either as it is now, or
 * as one that is no longer worth contacting. */
void record_known_peer(struct serf *serf, const struct snapshot_peer *peer);
void record_not_alive(struct serf *serf, struct span name);

/* Record that the events or queries up to `ltime` were delivered or deliberately skipped. */
void record_event_time(struct serf *serf, uint64_t ltime);
void record_query_time(struct serf *serf, uint64_t ltime);

/* Records that a user event is being held for coalescing. */
void record_event_held(struct serf *serf, const struct snapshot_event *event);

/* Records that all held user events were delivered. That line clears the whole list, so the events
 * still awaited from the previous instance are written again after it. */
void record_events_delivered(struct serf *serf, const struct snapshot_event *undelivered,
                             uint32_t count);

/* Record that a leave or failure event is being held, and that all of them were delivered. */
void record_departure_held(struct serf *serf, enum member_event_type type,
                           const struct atom *identity);
void record_members_delivered(struct serf *serf);

/* Records that the local member is leaving gracefully. */
void record_leave(struct serf *serf);

/* Write the member clock if it has advanced: now, or half a second from now. */
void record_clock(struct serf *serf);
void record_clock_soon(struct serf *serf);

#endif
