/* Decides what is appended to the snapshot, and when (Serf specification, 8.1 and 8.2). The lines
 * (snapshot.h) go to the driver as EFFECT_RECORD. Without config.record, nothing is recorded.
 *
 * A membership change is recorded when it happens, before it is coalesced. Departures that the
 * coalescer holds are recorded too, so that a restart does not keep them from the application.
 *
 * User events are recorded one by one (event_delivery.h). A finished event is written urgently,
 * because a crash would otherwise run its handlers again.
 *
 * After the "leave" line no members or queries are recorded, because the next instance forgets them
 * unless rejoin_after_leave is set. */
#ifndef SERF_RECORDER_H
#define SERF_RECORDER_H

#include "event_cutoff.h"
#include "snapshot.h"
#include "timer_heap.h"

struct serf;

struct recorder {
    struct timer timer;                       /* writes the member clock after it has advanced */
    uint64_t clock, event_clock, query_clock; /* the last values that were written */
    bool ended;                               /* record no more queries or deliveries */
    bool newcomer;                            /* record_newcomer has written its line */
    bool departures_held;                     /* the file has departures not marked as delivered */
};

/* Starts from the clocks in `restored`, which may be NULL. */
void recorder_init(struct serf *serf, const struct snapshot *restored);

/* Returns the current Unix time in seconds, extrapolated from the last reading. It is at least 1,
 * because 0 means "never" in the snapshot. */
uint64_t wall_clock_seconds(const struct serf *serf);

/* The same in microseconds, or 0 if the time is unknown. */
uint64_t wall_clock_us(const struct serf *serf);

/* Returns the current time on the core's clock and on the wall clock. */
struct clock_reading read_clocks(const struct serf *serf);

/* Returns the checksum by which a snapshot shows that it is the local member's own. */
uint32_t record_name_checksum(const struct serf *serf);

/* Returns the fields of the "# membership" line, for a member that has joined. */
struct snapshot_membership recorded_membership(const struct serf *serf);

/* Returns whether a name can be written to the snapshot. One with a newline cannot, and is
 * skipped. */
bool record_name_is_valid(struct span name);

/* Records that a member is alive or is not, followed by the member clock. */
void record_member(struct serf *serf, uint32_t member, bool alive);

/* Records, after record_member, that the member has failed and may come back. */
void record_failed(struct serf *serf, uint32_t member);

/* Records which member is at a seed address. */
void record_seed(struct serf *serf, const struct snapshot_seed *seed);

/* Record a peer from the previous instance that is not in the member table: either as it is now, or
 * as one that is no longer worth contacting. */
void record_known_peer(struct serf *serf, const struct snapshot_peer *peer);
void record_not_alive(struct serf *serf, struct span name);

/* Records that the queries up to `ltime` were delivered or deliberately skipped. */
void record_query_time(struct serf *serf, uint64_t ltime);

/* Records a step in the progress of a user event. */
void record_event(struct serf *serf, const struct event_record *record, bool urgent);

/* Records the time before which no user event is missing (event_gaps.h). */
void record_event_cursor(struct serf *serf);

/* Repeats the event clock, which HashiCorp Serf resets at a "leave" line. */
void record_event_clock_again(struct serf *serf);

/* Record when the member joined (event_cutoff.h), or that it has not, whichever peers are listed. */
void record_membership(struct serf *serf);
void record_newcomer(struct serf *serf);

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
