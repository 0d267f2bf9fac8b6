/* Hands user events to the driver, and records each step of their progress (event_progress.h) in the
 * snapshot.
 *
 * The snapshot gets a line when an event becomes due, when one of its handlers has run and when it
 * is finished. It gets no payloads, which may be secret. */
#ifndef SERF_EVENT_DELIVERY_H
#define SERF_EVENT_DELIVERY_H

#include "event_window.h"
#include "snapshot_events.h"

struct serf;

/* Returns whether a newer coalescible event with the same name makes this one obsolete. */
bool event_is_superseded(const struct serf *serf, const struct user_event *event);

/* Delivers an event that is due, unless it has been superseded meanwhile. */
void event_deliver(struct serf *serf, const struct user_event *event);

/* Finishes an event without delivering it, because there is a newer one with its name. */
void event_supersede(struct serf *serf, struct event_id id);

/* Returns the snapshot record that introduces an event as due or done, with all that a later
 * instance needs to know about it. */
struct event_record event_first_record(const struct serf *serf, enum event_record_kind kind,
                                       struct event_id id);

/* Lists a new or interrupted event as due. */
void event_begin(struct serf *serf, struct event_id id);

/* Records that an event is finished, whether it was listed or not. `delivered` makes the record
 * urgent, because losing it in a crash would run handlers twice. */
void event_finish(struct serf *serf, struct event_id id, bool delivered);

#endif
