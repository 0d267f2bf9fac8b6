/* Maintains the member's history of user events: it advances the event clock, moves the window
 * (event_window.h) along with it, and carries both across restarts.
 *
 * Before a time leaves the window, a missing event is counted (event_gaps.h) and the ids of the
 * others are kept (evicted_events.h). */
#ifndef SERF_EVENT_HISTORY_H
#define SERF_EVENT_HISTORY_H

#include "event_window.h"
#include "snapshot.h"

struct serf;

/* Advances the event clock past `ltime`, and evicts what falls out of the window. */
void event_history_witness(struct serf *serf, uint64_t ltime);

/* Evicts the times before the floor of a peer's window, whose clock has been witnessed.
 *
 * With large events, the floor depends on which of them a member has received. A time that one
 * member has evicted and another has not is compared neither by its events nor by their ids, so a
 * loss there would go unnoticed. All members therefore move to the highest floor. */
void event_history_follow_floor(struct serf *serf, uint64_t floor);

/* Witnesses an event's time and adds it to the window, evicting the oldest ones if it needs space.
 * An unknown event that is too old or beyond a limit is logged, and counted as missed. */
enum window_result event_history_add(struct serf *serf, const struct user_event *event);

/* Stops passing on the event of an entry, and keeps only its id. */
void event_history_withdraw(struct serf *serf, struct window_entry *entry);

/* Broadcasts a dated event with its age, unless the send queue is half full. */
void event_history_rebroadcast(struct serf *serf, const struct user_event *event);

/* The user_state_sum hook (swim.h): members that can pass on the same events get the same sum. */
uint64_t event_history_sum(void *context);

/* Loads the event clock, the ids in the window and the unfinished events. Call it after
 * event_membership_restore. Returns false when out of memory. */
bool event_history_restore(struct serf *serf, const struct snapshot *restored);

/* Appends the lines of a compact snapshot that event_history_restore needs. Returns the time of the
 * newest finished event, or 0. */
uint64_t event_history_write(const struct serf *serf, struct buffer *out);

#endif
