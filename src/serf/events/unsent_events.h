/* Local user events that wait for a peer, because the member was alone when they were sent.
 *
 * They are delivered locally at once, and broadcast with their age when there is a peer. A queued
 * copy would have no age, and would look new to a member that has joined in the meantime.
 *
 * Before its first push/pull, as at boot, a member does not know the cluster's event clock either.
 * An event with a time from the past could fall out of the others' windows, count as superseded, or
 * be dropped by HashiCorp Serf agents. So it waits for that push/pull, and gets a current time. */
#ifndef SERF_UNSENT_EVENTS_H
#define SERF_UNSENT_EVENTS_H

#include "event_window.h"

struct serf;

/* The events are in the window, one at each of `count` times from `first` on. */
struct unsent_events {
    uint64_t first, count;
    bool keep_times; /* they must not get new times, for instance because a peer has seen them */
};

/* Keeps a local event back if there is no live peer. Returns whether it did. */
bool unsent_events_add(struct serf *serf, uint64_t ltime);

/* Returns the event clock without the times that the events may give up. A peer that learned of
 * those times would take them for a gap. */
uint64_t unsent_events_clock(const struct serf *serf);

enum { UNSENT_TOPICS_MAX = 64 };

/* Appends the topics of the coalescible ones as msgpack integers. A first state that cannot carry
 * the whole window then has at least the events that unsent_events_compare needs. */
void unsent_events_write_topics(const struct serf *serf, struct buffer *out);

/* Makes the events keep their times if `event`, from the first state, should supersede one. */
void unsent_events_compare(struct serf *serf, const struct user_event *event);

/* Broadcasts the events, after moving them to the times from `clock` on if they have earlier ones. */
void unsent_events_release(struct serf *serf, uint64_t clock);

/* Broadcasts the events, unless they are waiting for the first push/pull. */
void unsent_events_member_joined(struct serf *serf);

#endif
